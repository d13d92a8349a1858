"""`gossamer new`: each beginning is a whole experiment, and its three commands work."""

from __future__ import annotations

import shlex
import shutil
from pathlib import Path

import pytest

import gossamer as gs
from gossamer import starters as starts
from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.record import read_run
from gossamer.starters import STARTS

# The other starters are tested in tests/fleet/esp_idf/test_starters.py and test_tables.py.
PLAIN = [kind for kind, start in STARTS.items() if not (start.board or start.takes_tables)]


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("kind", PLAIN)
def test_the_commands_that_are_printed_work(kind: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["new", "my.first", "--from", kind, "--verbose"]) == 0
    before, _, after = capsys.readouterr().out.partition("next:\n")
    assert ("gossamer.cmake" in before) == (kind == "sensor")
    commands = after.splitlines()
    assert len(commands) == 3
    text = Path("my.first", STARTS[kind].file).read_text("utf-8")
    assert '\nname = "my.first"\n' in text and text.count("#") > 5
    for command in commands:
        program, *arguments = shlex.split(command)
        if "flash" in arguments:  # it needs boards, so only its first step is taken here
            arguments = ["fleet", "build", *arguments[2:], "--boards=4", "--out=my.first/out"]
        short = {"run": ["--set", "experiment.rounds=2"], "fleet": ["--seconds", "70"] if "try" in arguments else []}
        assert program == "gossamer" and main([*arguments, *short.get(arguments[0], [])]) == 0
    if kind == "sensor":
        assert len(list(Path("my.first/out").glob("identity-*.bin"))) == len(list(Path("my.first/traces").iterdir()))
    else:
        assert read_run(Path("runs/my.first-sim")).rounds == 2


def test_the_default_starter_has_at_most_30_lines_and_points_to_gist(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["new", "mine"]) == 0
    first, second = Path("mine/experiment.toml"), Path("mine/gist.toml")
    assert len([line for line in first.read_text("utf-8").splitlines() if line.strip()]) <= 30
    assert [load_experiment(file).policy.name for file in (first, second)] == ["dpsgd", "gist"]
    assert str(second) in capsys.readouterr().out


@pytest.mark.long
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_the_default_starter_learns_far_better_than_nodes_alone(seed: int) -> None:
    starts.begin(Path("mine"), "digits")
    together, alone = (
        gs.run("mine/experiment.toml", set={"experiment.seed": seed, **changes}, show=False, threads=1).final_accuracy
        for changes in ({}, {"policy.name": "local", "policy.bits": 32})
    )
    assert together.mean() > 0.93 and together.min() > alone.mean() + 0.2


def test_help_names_all_kinds(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["new", "--help"]) == 0
    assert "|".join(STARTS) in capsys.readouterr().out.replace("\n", "")


def test_what_pip_compiled_stays_behind(tmp_path: Path) -> None:
    """Pip compiles the examples of an installed gossamer, too."""
    examples = tmp_path / "examples"
    shutil.copytree(starts._EXAMPLES / "start", examples / "start")
    (examples / "start" / "rules" / "__pycache__").mkdir(exist_ok=True)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(starts, "_EXAMPLES", examples)
        starts.begin(Path("mine"), "rules")
    assert Path("mine/few_peers.py").is_file() and not list(Path("mine").rglob("__pycache__"))


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (["new", "taken"], "taken: already exists; delete it if it is not needed, or choose another name"),
        (["new", "my first"], "my first: is not a valid experiment name; use up to 64 letters"),
        (["new", "x", "--from", "ardiuno"], "--from: there is no starter 'ardiuno'; did you mean 'arduino'? Choose"),
        (
            ["new", "x", "--from", "banana"],
            "--from: there is no starter 'banana'; choose one of: digits, csv, rules, sensor",
        ),
    ],
)
def test_what_cannot_begin_is_refused(arguments: list[str], says: str, capsys: pytest.CaptureFixture[str]) -> None:
    Path("taken").mkdir()
    Path("taken/mine").write_text("kept")
    assert main(arguments) == 2
    assert says in capsys.readouterr().err
    assert sorted(path.name for path in Path().rglob("*")) == ["mine", "taken"]
