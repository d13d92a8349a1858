"""The workers of `study` and `worst` end with their parent, and their temporary folder goes with them."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

# The workers inherit standard output, so it ends only when the last of them has.
PARENT = """
import os, tempfile, time
from gossamer.runs.cores import on_cores

def work():
    tempfile.mkdtemp()
    os.write(1, b"working\\n")
    time.sleep(100)

if __name__ == "__main__":
    with on_cores(2) as workers:
        list(workers.map(work, [()] * 4))
"""


@pytest.mark.parametrize(
    ("number", "group"), [(signal.SIGTERM, False), (signal.SIGKILL, False), (signal.SIGKILL, True)]
)
def test_nothing_is_left_of_a_killed_parent(number: int, group: bool, tmp_path: Path) -> None:
    (tmp_path / "parent.py").write_text(PARENT)
    (temporary := tmp_path / "temporary").mkdir()
    environment = {**os.environ, "TMPDIR": str(temporary)}
    with subprocess.Popen(
        [sys.executable, tmp_path / "parent.py"], stdout=subprocess.PIPE, env=environment, start_new_session=True
    ) as parent:
        assert [parent.stdout.readline() for _ in range(2)] == [b"working\n"] * 2
        assert len(list(temporary.glob("*/*"))) == 2
        (os.killpg if group else os.kill)(parent.pid, number)
        parent.communicate(timeout=60)
    deadline_s = time.monotonic() + 60
    while any(temporary.iterdir()) and time.monotonic() < deadline_s:
        time.sleep(0.02)
    assert not any(temporary.iterdir())
