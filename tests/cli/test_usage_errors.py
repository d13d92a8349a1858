"""The command line where people meet it first: what is missing, mistyped or already there is said in a line."""

from __future__ import annotations

import errno
import os
import sys
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.hil import usb
from gossamer.trials import load_study
from tests.fakes import record_run
from tests.messages import mentions

EXAMPLE = Path(__file__).parents[2] / "examples" / "digits_gist.toml"


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run() -> Path:
    record_run(Path("a run"), load_experiment(EXAMPLE, ["experiment.rounds=3"]))
    return Path("a run")


def test_a_missing_extra_is_named_before_a_folder_is_made(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("gossamer.toolchain.find", lambda: None)
    monkeypatch.setattr("gossamer.toolchain.find_emulator", lambda: None)
    monkeypatch.setitem(sys.modules, "paho", None)
    assert main(["run", str(EXAMPLE), "--on", "emu", "--set", "emu.broker=auto"]) == 2
    assert mentions(capsys.readouterr().err, "paho-mqtt", "extra 'emu'")
    assert not Path("runs").exists()


@pytest.mark.long
def test_another_report_is_not_replaced_in_silence(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["report", str(run)]) == 0
    assert main(["report", str(run)]) == 0
    assert capsys.readouterr().out == "report: a run/report.html\n" * 2, "it is the same"
    assert main(["report", str(run), str(run), "-o", str(run / "report.html")]) == 0
    assert mentions(capsys.readouterr().out, "report: a run/report.html", "replacing")
    Path("notes.txt").write_text("mine")
    assert main(["report", str(run), "-o", "notes.txt"]) == 2
    assert mentions(capsys.readouterr().err, "notes.txt", "did not generate")
    assert Path("notes.txt").read_text() == "mine"


@pytest.mark.long
@pytest.mark.parametrize(
    ("number", "words"),
    [(errno.EROFS, "make it writable, or continue in a copy"), (errno.ENOSPC, "make room and continue")],
)
def test_a_record_that_cannot_be_written_says_what_helps(
    run: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], number: int, words: str
) -> None:
    real = Path.open

    def refuse(path: Path, mode: str = "r", *rest: object, **more: object) -> object:
        if "a" in mode and path.parent == run:
            raise OSError(number, os.strerror(number), str(path))
        return real(path, mode, *rest, **more)  # type: ignore[arg-type]

    monkeypatch.setattr(Path, "open", refuse)
    sets = ["--set", "experiment.rounds=3", "--engine", "numpy"]
    assert main(["run", str(EXAMPLE), *sets, "-o", str(run), "--resume"]) == 2
    assert words in capsys.readouterr().err


@pytest.mark.long
def test_a_decimal_comma_is_seen(capsys: pytest.CaptureFixture[str]) -> None:
    Path("e.toml").write_text(EXAMPLE.read_text().replace("lr = 0.5", "lr = 0,5  # rate"))
    line = 1 + Path("e.toml").read_text().splitlines().index("lr = 0,5  # rate")
    assert main(["experiment", "check", "e.toml"]) == 2
    assert mentions(capsys.readouterr().err, f"error: e.toml:{line}", "comma", "0.5")
    assert main(["experiment", "check", str(EXAMPLE), "--set", "train.lr=0,5"]) == 2
    assert mentions(capsys.readouterr().err, "train.lr", "0,5", "0.5")


def test_monitor_without_a_board_ends(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr(usb.UsbBench, "ports", lambda bench: [])
    assert main(["board", "monitor"]) == 2
    assert mentions(capsys.readouterr().err, "no board", "port")


@pytest.mark.parametrize(
    ("typed", "suggested"),
    [
        ("selftest", ["'gossamer board selftest'"]),
        ("flash", ["'gossamer fleet flash'", "'gossamer board flash'"]),
        ("boards", ["'board'"]),
        ("RUN", ["'run'"]),
        ("Selftest", ["'gossamer board selftest'"]),
        ("quantize-run", []),
    ],
)
def test_a_command_without_its_group_is_refused_with_a_suggestion(
    typed: str, suggested: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([typed, "--help"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert mentions(line, f"error: No such command '{typed}'", *suggested, "--help")
    assert ("did you mean" in line) == bool(suggested)


@pytest.mark.long
def test_help_is_not_cut_off(capsys: pytest.CaptureFixture[str]) -> None:
    for group in ([], ["emu"], ["toolchain"]):
        assert main([*group, "--help"]) == 0
        assert "..." not in capsys.readouterr().out.partition("Commands:")[2]


@pytest.mark.long(after=3)
@pytest.mark.parametrize("command", ["run", "board build", "board calibrate", "report", "study", "codegen"])
def test_out_is_short_or_long(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*command.split(), "--help"]) == 0
    assert "--out, -o" in capsys.readouterr().out.replace("-o, --out", "--out, -o")


@pytest.mark.long
def test_examples_come_with_the_package(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["experiment", "examples"]) == 0
    assert Path("examples/digits_gist.toml").read_text() == EXAMPLE.read_text()
    assert load_study(Path("studies/policies.toml")).trials, "a study finds its experiment"
    Path("examples/digits_gist.toml").write_text("mine")
    assert main(["experiment", "examples"]) == 0
    assert Path("examples/digits_gist.toml").read_text() == "mine"
    assert "examples: 0 files, " in capsys.readouterr().out
