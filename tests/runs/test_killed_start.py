"""A process that is killed while it begins a record leaves a folder in which the run can start again."""

import pytest

from gossamer.errors import RunError
from gossamer.record import check_free


def test_only_unfinished_files_of_a_record_leave_a_folder_free(tmp_path):
    (tmp_path / "state").mkdir()
    for name in "experiment.toml", "lock", "metrics.jsonl", ".24280-1-run.json":
        (tmp_path / name).touch()
    check_free(tmp_path)
    (tmp_path / ".24280-2-notes.txt").touch()
    with pytest.raises(RunError, match="is not empty"):
        check_free(tmp_path)
