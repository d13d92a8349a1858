"""The tutorials work as printed.

A block after "Save it as `NAME`:" is written to that file, and one after "Append this to `NAME`:" is added to it. The
commands of all `console` blocks run in one shell, and must print the lines that follow them; `...` stands for other
lines, or for the beginning of a line. `sh` blocks install programs, or need a browser or a board.
"""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest

from tests.docs.tutorials import AS_FLEET, ON_HARDWARE, TUTORIALS, follow, gain_over_silence
from tests.emu.conftest import chain  # noqa: F401

pytestmark = [pytest.mark.long, pytest.mark.skipif(not shutil.which("cc"), reason="no C compiler")]


def test_teach_boards(tmp_path: Path) -> None:
    follow("teach-boards.md", tmp_path)


def test_own_sensor(tmp_path: Path) -> None:
    follow("own-sensor.md", tmp_path)


@pytest.mark.usefixtures("chain")
def test_deploy_a_model(tmp_path: Path) -> None:
    pytest.importorskip("tflite_micro")
    follow("deploy-a-model.md", tmp_path)


def test_test_an_algorithm(tmp_path: Path) -> None:
    pytest.importorskip("matplotlib")
    pytest.importorskip("torch")
    output = follow("test-an-algorithm.md", tmp_path, until=ON_HARDWARE, again_from=AS_FLEET)
    project, page = tmp_path / "digits", (TUTORIALS / "test-an-algorithm.md").read_text("utf-8")
    assert gain_over_silence(project / "reader/fleet.toml", output) > 0.1
    included = re.findall(r"\{(runs/\S+)\}", page)
    assert len(included) == 2 and all((project / path).is_file() for path in included)
    _, _, tables = (project / "experiment.toml").read_text("utf-8").partition("\n\n")
    assert f"```toml\n{tables}```" in page
