"""The starters words, camera and machine: their controls, and each from `new` to `fetch`."""

from __future__ import annotations

import io
import json
import re
import shlex
import subprocess
from contextlib import chdir, redirect_stdout
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.esp_idf.board_files import pins_folder
from gossamer.native import FIRMWARE, executable
from gossamer.record import read_run
from tests.fleet.trial.test_commands import needs_emulator

pytestmark = pytest.mark.long

STARTS = Path(__file__).parents[3] / "examples/start"
ROOM_BYTES = {"words": 184_096, "camera": 139_104, "machine": 204_800}  # measured under ESP-IDF 5.5.4


def use_controls(doing: str) -> str:
    sources = [Path(__file__).with_name("controls_owner.c"), STARTS / "xiao/main/controls.c"]
    folders = [FIRMWARE / "port/pc/include", FIRMWARE / "fleet/include", pins_folder()]
    program = executable("controls", sources, ["-O1", *(f"-I{folder}" for folder in folders), "-Wno-unused-parameter"])
    return subprocess.run([program], input=doing.encode(), capture_output=True, check=True, timeout=60).stdout.decode()


@pytest.mark.parametrize(
    ("doing", "done"),
    [
        ("###" + "." * 40 + "##.....##.....####" + "." * 40, "1,3"),
        ("#" * 90 + "." * 20, ""),
        ("." + "#" * 99 + "." * 40, "1"),
        ("." + "#" * 300 + "." * 5 + "#" * 100 + "." * 40 + "##" + "." * 40, "undoes,I,undoes,I,1"),
        ("12\r\n" + "5\x7f2\n", "12,2"),
        ("forget 3\nforget\nforget -1\n", "forgets 3,I,W,W"),
        ("living room\n7\nliving\n", "1,4,W"),
        ("undo\nundo 2\n", "undoes,I,W"),
        ("0\n256\n1x\n" + "9" * 99 + "\n", "W,W,W,W"),
    ],
)
def test_presses_and_typed_lines_become_numbers(doing: str, done: str) -> None:
    assert ",".join(re.findall(r"\[(.*?)\]", use_controls(doing))) == done


@pytest.fixture(scope="module", params=["words", "camera", pytest.param("machine", marks=pytest.mark.slow)])
def starter(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> tuple[str, Path, list[str]]:
    """Return the kind, the folder in which `new` ran, and the commands that it printed."""
    folder = tmp_path_factory.mktemp(request.param)
    with chdir(folder), redirect_stdout(printed := io.StringIO()):
        assert main(["new", "mine", "--from", request.param]) == 0
    return request.param, folder, printed.getvalue().partition("next:\n")[2].splitlines()


def test_a_starter_learns_and_its_commands_work(
    starter: tuple[str, Path, list[str]], monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    kind, folder, commands = starter
    monkeypatch.chdir(folder)
    try_, replay, flash = (shlex.split(command)[1:] for command in commands)
    build = [
        "fleet",
        "build",
        *flash[2:],
        "--boards=4",
        "--out=mine/out",
    ]  # tests/fleet/hardware/test_flash.py has the rest
    assert main([*try_, "--json"]) == 0
    printed = capfd.readouterr()
    last = json.loads(printed.out)["boards"][-1]
    assert last["told"] == 0 and "warning" not in printed.err
    if kind == "machine":
        # The weight stays on the blade at both speeds, so the two recordings are one fault.
        assert [last["faults"][name] for name in ("faults", "faults_found", "false_windows")] == [1, 1, 0]
        assert printed.err.count("machine: anomaly:") == 2, "once per board, and not when the speed changes"
    else:
        assert last["found"] >= 12 and last["alarms"] <= 2 if kind == "words" else last["right"] >= 32
    assert {"words": "heard 'open the blinds'", "camera": "sees 'ball'", "machine": "anomaly:"}[kind] in printed.err
    colours = set(
        re.findall(r"board_light: #(\w+)", "".join(map(Path.read_text, Path("runs/mine-try/nodes").iterdir())))
    )
    assert colours >= ({"ff0000"} if kind == "machine" else {"00ff00", "0000ff", "ffffff"})
    assert "board_light" not in printed.err and "gpio:" not in printed.err
    assert main(replay) == main(["fleet", "fetch", "runs/mine-try", "-o", "fetched"]) == main(build) == 0
    assert read_run(Path("fetched")).rounds > 0
    inside = "the backbone takes" if kind == "camera" else "a board needs"  # a camera's examples are in PSRAM
    (needs,) = re.findall(rf"{inside} ([\d,]+) bytes of (?:that )?RAM", capfd.readouterr().out)
    assert int(needs.replace(",", "")) < ROOM_BYTES[kind]
    listed = re.findall(r'"(\w+\.c)"', Path("mine/main/CMakeLists.txt").read_text())
    assert sorted(listed) == sorted(path.name for path in Path("mine/main").glob("*.c"))
    assert f"$ gossamer fleet flash {kind}.toml" in Path("mine/README.md").read_text()
    assert Path("mine/sdkconfig.defaults").read_text().count("CONFIG_GOSSAMER_RADIO=y") == 1


@pytest.mark.slow(after=1)
@needs_emulator
def test_a_starter_runs_on_emulated_processors(starter: tuple[str, Path, list[str]]) -> None:
    kind, folder, _ = starter
    short = {
        "words": ["--seconds=1", "--set=fleet.traces.files=0-*"],
        # The vector unit takes seconds per picture there, and as long for each copy. These examples need the PSRAM.
        "camera": [
            "--seconds=1",
            "--set=fleet.traces.files=0-*",
            "--set=fleet.front.low_light=false",
            "--set=fleet.keep=400",
        ],
        "machine": ["--seconds=15", "--set=fleet.learn_normal_s=8", "--set=fleet.front.mean_of=2"],
    }
    file = folder / f"mine/{kind}.toml"
    assert main(["fleet", "try", str(file), "--on=emu", "-o", str(folder / "emu"), *short[kind]]) == 0
