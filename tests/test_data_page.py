"""docs/experiments/data.md: its files are made, and each of its [data] sections prepares as it stands."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path

import pytest

from gossamer import models
from gossamer.experiment import load_experiment
from gossamer.experiment._dump import dump

ROOT = Path(__file__).parents[1]
PAGE = (ROOT / "docs" / "experiments" / "data.md").read_text("utf-8")
SECTIONS = re.findall(r"^```toml\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)
PROGRAMS = re.findall(r"^```python\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return where the page's programs have written their files."""
    folder = tmp_path_factory.mktemp("page")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        for program in PROGRAMS:
            exec(program, {})
    return folder


@pytest.mark.parametrize("section", SECTIONS, ids=[str(number) for number in range(len(SECTIONS))])
def test_the_page_prepares(section: str, folder: Path) -> None:
    base = tomllib.loads((ROOT / "examples" / "digits_gist.toml").read_text("utf-8"))
    file = folder / "experiment.toml"
    file.write_text(dump({**base, **tomllib.loads(section)}), "utf-8")
    job = models.prepare(load_experiment(file))
    assert len(job.shards) == 16 and not job.warnings


def test_the_page_shows_every_partition_and_set() -> None:
    shown = [tomllib.loads(section)["data"] for section in SECTIONS]
    from gossamer.experiment._data import FORMAT_OPTIONS, PARTITION_OPTIONS

    assert {data.get("partition", "iid") for data in shown} == set(PARTITION_OPTIONS)
    assert all(f"`{name}`" in PAGE for name in models.DATA_SETS)
    assert all(name in PAGE for name in FORMAT_OPTIONS)
