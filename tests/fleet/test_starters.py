"""The starters words, camera and machine: their drivers against mocks, and each from `new` to `fetch`."""

from __future__ import annotations

import io
import json
import re
import shlex
import subprocess
from contextlib import chdir, redirect_stdout
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.experiment import named_boards
from gossamer.fleet._building.board_files import pins_folder
from gossamer.native import FIRMWARE, executable
from gossamer.record import read_run
from tests.fleet.test_commands import needs_emulator

pytestmark = pytest.mark.long

STARTS = Path(__file__).parents[2] / "examples/start"
DRIVERS = ("words/main/microphone.c", "camera/main/camera.c", "machine/main/mpu6050.c", "xiao/main/controls.c")
ROOM_BYTES = {"words": 184_096, "camera": 139_104, "machine": 204_800}  # measured under ESP-IDF 5.5.4


def drive(what: str, given: bytes = b"", is_pdm: bool = True) -> bytes:
    kind = named_boards()["xiao-esp32s3-sense"]
    if not is_pdm:
        kind = kind.model_copy(update={"microphone": named_boards()["xiao-esp32s3"].microphone})
    sources = [STARTS / name for name in DRIVERS]
    folders = [FIRMWARE / "port/pc/include", FIRMWARE / "fleet/include", *(path.parent for path in sources)]
    folders.append(pins_folder(kind))
    flags = ["-O1", *(f"-I{folder}" for folder in folders), "-Wno-unused-parameter"]
    program = executable("starter_drivers", [Path(__file__).with_name("starter_drivers.c"), *sources], flags)
    return subprocess.run([program, what], input=given, stdout=subprocess.PIPE, check=True, timeout=60).stdout


@pytest.mark.parametrize(("is_pdm", "form", "unit"), [(True, "<i2", 1), (False, "<i4", 65536)])
def test_the_microphone_halves_its_rate_without_aliases_or_offset(is_pdm: bool, form: str, unit: int) -> None:
    time_s = np.arange(16640) / 16000
    raw = 1400 + sum(600 * np.sin(2 * np.pi * hz * time_s) for hz in (500, 3400, 4700, 7000))
    samples = np.frombuffer(drive("microphone", np.rint(raw * unit).astype(form).tobytes(), is_pdm), "<i2")
    assert len(samples) == 8000  # the last block follows an overflow, and is refused
    levels = np.abs(np.fft.rfft(samples[4000:])) / 2000  # lines 2 Hz apart
    assert levels[[250, 1700]] == pytest.approx([16 * 600] * 2, rel=0.01)
    assert np.delete(levels, [250, 1700]).max() < 5  # 4,700 and 7,000 Hz would appear at 3,300 and 1,000 Hz


def test_a_loud_microphone_saturates_and_does_not_wrap_around() -> None:
    samples = np.frombuffer(
        drive("microphone", np.tile(np.repeat([20000, -20000], 20), 64).astype("<i2").tobytes()), "<i2"
    )
    assert set(samples[640:][(np.arange(len(samples) - 640) - 16) % 20 == 4].tolist()) == {32767}


def test_the_camera_gives_the_newest_frame_as_small_rgb() -> None:
    frame = np.zeros((240, 240), ">u2")
    frame[:120, :120], frame[:120, 120:], frame[120:, :120] = 0xF800, 0x07E0, 0x001F
    frame[120::2, 120:] = 0xFFFF  # stripes, which must not alias
    stale, cut = bytes(frame.nbytes), frame.tobytes()[:1000]
    pixels = np.frombuffer(drive("camera", stale + frame.tobytes() + stale + cut), np.uint8).reshape(96, 96, 3)
    assert (pixels[:48, :48] == (255, 0, 0)).all() and (pixels[:48, 48:] == (0, 255, 0)).all()
    assert (pixels[48:, :48] == (0, 0, 255)).all() and np.abs(pixels[48:, 48:] - 127.5).max() < 45


def test_the_camera_gives_only_the_region(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("REGION", "100 30 48 120")
    frame = np.zeros((240, 240), ">u2")
    frame[30:90, 100:148] = 0xF800
    frame[90:150, 100:148] = 0x001F
    pixels = np.frombuffer(drive("camera", 3 * frame.tobytes() + bytes(1000)), np.uint8).reshape(96, 96, 3)
    assert (pixels[:48] == (255, 0, 0)).all() and (pixels[48:] == (0, 0, 255)).all()


def test_the_accelerometer_fills_its_fifo_and_recovers_from_an_overflow_or_a_power_cut() -> None:
    drive("accelerometer")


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
    assert ",".join(re.findall(r"\[(.*?)\]", drive("owner", doing.encode()).decode())) == done


@pytest.fixture(scope="module", params=["words", "camera", "machine"])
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
    build = ["fleet", "build", *flash[2:], "--boards=4", "--out=mine/out"]  # tests/fleet/test_flash.py has the rest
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
