"""A fleet whose policy is a rule file: the rules are built into every board, and no stored folder runs the file."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.fleet.broker.watch import watching
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.spec.constants import Note
from gossamer.spec.messages import Metrics
from tests.fleet.sensors import notes_of, write_fleet
from tests.fleet.trial.test_commands import needs_emulator

Said = pytest.CaptureFixture[str]
RULES = """from gossamer.rules import Rules, option, u32


class Sometimes(Rules):
    every = option(u32, 2, low=1)

    def share(self):
        if self.round % self.every == 0:
            self.pack(1.0)
            self.send(0)
"""
POLICY = '[policy]\nname = "mine/sometimes.py:Sometimes"\n'


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """The current folder is not the fleet's."""
    file = write_fleet(tmp_path / "fleet", 60, labelled=(0,))
    (file.parent / "mine").mkdir()
    (file.parent / "mine/sometimes.py").write_text(RULES)
    file.write_text(file.read_text() + POLICY)
    return file


@pytest.mark.long
@pytest.mark.parametrize("on", ["here", pytest.param("emu", marks=needs_emulator)])
def test_boards_follow_the_rules_and_replay_does_too(on: str, file: Path, tmp_path: Path, capfd: Said) -> None:
    out, sets = tmp_path / "boards", ["--set=policy.every=3", "--set=fleet.round_every_s=4", f"--on={on}"]
    assert main(["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(out), *sets]) == 0
    reports = [Metrics.parse(data).words for data in notes_of(out / "0", Note.REPORT)]
    trained = [words for words in reports if words["train_loss"]]
    assert len(trained) > 5 and all(bool(words["frames_sent"]) == (words["round"] % 3 == 0) for words in trained)
    shutil.rmtree(file.parent)
    assert main(["fleet", "replay", str(out), "--set=policy.every=1", "--seeds=1"]) == 0
    told = capfd.readouterr().out
    same, other = (float(line.split()[-1]) for line in told.splitlines()[-3:-1])
    assert "of 2 of 2 nodes: the same bits" in told and other > 2 * same > 0  # kB sent


@pytest.mark.long
def test_build_writes_the_rules_for_the_program(file: Path, tmp_path: Path, capfd: Said) -> None:
    words = ["fleet", "build", str(file), "-o", str(tmp_path / "out")]
    assert main(words) == 0 and main([*words, "--set=policy.every=5"]) == 0
    told = capfd.readouterr().out
    assert "/rules.c" in (tmp_path / "out/program.cmake").read_text("utf-8") and "changed: policy.every\n" in told
    assert "const gs_rules_t gs_rules" in (tmp_path / "out/rules.c").read_text()
    (file.parent / "mine/sometimes.py").write_text(RULES.replace("== 0", "== 1"))
    assert main(words) == 2 and "the rules are part of the program" in capfd.readouterr().err


def test_mistakes_in_the_rules_are_told_when_the_file_is_read(file: Path) -> None:
    with pytest.raises(ExperimentError, match="policy.evry.*unknown.*'every'"):
        load_fleet(file, ["policy.evry=3"])
    with pytest.raises(ExperimentError, match="fleet/gone.py: No such file"):
        load_fleet(file, ["policy.name=gone.py:Sometimes"])


@pytest.mark.long
def test_a_stored_folder_opens_whole_and_never_runs_its_python(tmp_path: Path, capfd: Said) -> None:
    stored = Path(__file__).parents[2] / "stored/fleet-rules.tar.gz"
    subprocess.run(["tar", "-xf", stored, "-C", tmp_path], check=True)
    folder, mark = tmp_path / "flash", tmp_path / "it ran"
    rules = folder / "sometimes.py"
    rules.write_text(f"{rules.read_text()}\nopen({str(mark)!r}, 'w').close()\n")
    built = FleetFolder.read(folder)
    with watching(built, bytes(32), tmp_path / "watched", "watch"):
        pass
    assert main(["fleet", "replay", str(folder), "--seeds=1", "--set=train.lr=0.1"]) == 0
    assert "of 2 of 2 nodes: the same bits" in capfd.readouterr().out
    assert main(["fleet", "fetch", str(folder), "-o", str(tmp_path / "fetched")]) == 0
    load_fleet(folder / "fleet-file.toml")
    assert not mark.exists()
