"""`fleet.board`: named and described boards, their pins, and new projects for them."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.config.named_boards import named_boards
from gossamer.fleet.esp_idf.board_files import board_files, board_variables, pins_folder
from gossamer.fleet.esp_idf.board_notes import check_application
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.new.boards import write_boards
from gossamer.native import FIRMWARE, find_compiler
from tests.messages import mentions

STARTS = Path(__file__).parents[3] / "examples/start"
FRONTS = {
    "microphone": 'front = { kind = "words", file = "english_2" }',
    "sensor": 'front = { kind = "raw", channels = 1, rate_hz = 10, window = 4, step = 4 }',
}
XIAO, BOX, CORE = "xiao-esp32s3-sense", "esp32-s3-box-3", "m5stack-cores3"
EYE = "esp32-s3-eye"


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def fleet_of(board: str | None, sense: str = "sensor") -> Fleet:
    lines = ['name = "a"', "[model]", 'kind = "examples"', "[fleet]", 'classes = ["on", "off"]', FRONTS[sense]]
    Path("a.toml").write_text("\n".join([*lines, f"board = {board}" if board else ""]))
    return load_fleet("a.toml")


def macros(fleet: Fleet) -> dict[str, str]:
    header = board_files(fleet)[f"board.{fleet.own.board[0].name}.h"].decode()
    return dict(re.findall(r"#define BOARD_(\w+) (.*)", header))


@pytest.mark.parametrize("name", named_boards())
def test_a_named_board_cites_its_maker_and_has_no_problem(name: str) -> None:
    kind = named_boards()[name]
    assert kind.title and kind.sources and not list(kind.problems())
    assert all(re.fullmatch(r"[\w.-]+/[\w.-]+/blob/[0-9a-f]{8}/\S+", source) for source in kind.sources)
    assert not list(fleet_of(f'"{name}"').own.check_board_pins())
    assert f"`{name}`" in (STARTS.parents[1] / "docs/fleets/starters.md").read_text("utf-8")


def test_the_cameras_have_the_pins_of_their_makers() -> None:
    eye = macros(fleet_of('"esp32-s3-eye"'))
    assert [eye[f"CAMERA_D{bit}"] for bit in range(8)] == "11 9 8 10 12 18 17 16".split()
    assert [eye[f"CAMERA_{pin}"] for pin in ("CLOCK", "SDA", "SCL", "VSYNC", "HREF", "PCLK")] == "15 4 5 6 7 13".split()
    core = macros(fleet_of(f'"{CORE}"'))
    assert (core["CAMERA_CLOCK"], core["CAMERA_SDA"], core["BUS_SDA"]) == ("(-1)", "(-1)", "12")
    assert (eye["PSRAM_IS_OCTAL"], core["PSRAM_IS_OCTAL"]) == ("1", "0")


def test_a_board_is_described_in_full_or_by_its_differences() -> None:
    microphone = 'microphone = { kind = "i2s", clock = 5, word_select = 6, data = 7, channel = "right" }'
    whole = macros(fleet_of(f'{{ name = "mine", {microphone} }}', "microphone"))
    assert (whole["MICROPHONE_WORD_SELECT"], whole["MICROPHONE_IS_RIGHT"]) == ("6", "1")
    assert whole["LIGHT"] == "BOARD_LIGHT_NONE"
    quieter = macros(fleet_of(f'{{ like = "{XIAO}", microphone = {{ gain = 4 }}, camera = false }}'))
    assert (quieter["MICROPHONE_GAIN"], quieter["MICROPHONE_CLOCK"]) == ("4.0f", "42") and "CAMERA_D0" not in quieter


def test_only_the_components_that_some_kind_needs_are_downloaded() -> None:
    def components(board: str, sense: str) -> list[str]:
        return board_variables(fleet_of(board, sense))["GOSSAMER_BOARD_COMPONENTS"]

    assert components(f'"{XIAO}"', "microphone") == components(f'"{BOX}"', "sensor") == []
    assert components(f'["esp32-s3-devkitc-1", "{BOX}"]', "microphone") == ["gossamer_strip", "gossamer_codec"]


@pytest.mark.parametrize(
    ("board", "words"),
    [
        ('"box3"', ["a.toml:7", "fleet.board", "no board 'box3'", f"did you mean {BOX}"]),
        (f'["{XIAO}", "CoreS3"]', ["fleet.board[1]", f"did you mean {CORE}"]),
        ('{ like = "eye" }', ["fleet.board.like", "esp32-s3-eye"]),
        (f'["{XIAO}", "{XIAO}"]', ["twice"]),
        ("7", ["is 7", "name"]),
        ("{ button = { pin = 0 } }", ["fleet.board.name", "is missing"]),
        ('{ name = "../up" }', ["fleet.board.name", "letters"]),
        ('"freenove-esp32-s3-cam"', ["has no microphone", BOX]),
        (f'{{ like = "{XIAO}", light = {{ pinn = 4 }} }}', ["fleet.board.light.pinn", "did you mean 'pin'"]),
        (f'{{ like = "{XIAO}", light = {{ kind = "ws2812" }} }}', ["fleet.board.light.pin", "is missing"]),
        (f'{{ like = "{XIAO}", light = {{ count = 3 }} }}', ["fleet.board.light.count", "does not apply"]),
        (f'{{ like = "{CORE}", light = {{ off = [] }} }}', ["fleet.board.light.off", "is empty"]),
        (f'{{ like = "{BOX}", bus = false }}', ["fleet.board.bus", "microphone needs it"]),
        (f'{{ like = "{XIAO}", light = {{ pin = 42 }} }}', ["pin 42", "microphone.clock", "light.pin"]),
        (f'{{ like = "{XIAO}", light = {{ pin = 19 }} }}', ["pin 19", "USB"]),
        (f'{{ like = "{XIAO}", light = {{ pin = 30 }} }}', ["pin 30", "flash"]),
        (f'{{ like = "{XIAO}", light = {{ pin = 35 }} }}', ["pin 35", "PSRAM"]),
        (f'{{ like = "{XIAO}", light = {{ pin = 23 }} }}', ["pin 23", "does not exist"]),
        (f'{{ like = "{CORE}", module = "n16r8" }}', ["pin 34", "PSRAM"]),
    ],
)
def test_a_wrong_board_is_refused_with_the_fix(board: str, words: list[str]) -> None:
    with pytest.raises(ExperimentError) as caught:
        fleet_of(board, "microphone")
    assert mentions(str(caught.value), *words)


def test_a_strapping_pin_gets_a_warning_unless_the_maker_chose_it() -> None:
    fleet = fleet_of(
        f'{{ like = "{BOX}", light = {{ kind = "plain", pin = 46 }}, reserved = {{ speaker = [15] }} }}', "microphone"
    )
    (warning,) = [line for line in cautions(fleet, build_fleet_image(fleet), 1) if "pin" in line]
    assert mentions(warning, "warning", "pin 46", "strapping")  # The microphone's pin 45 is one too.


@pytest.mark.parametrize(
    ("board", "sense", "pin", "found"),
    [
        (f'"{XIAO}"', "microphone", 5, None),
        (f'"{XIAO}"', "sensor", 5, f"sensor of {XIAO}"),
        (f'["{XIAO}", "{BOX}"]', "sensor", 4, f"display of {BOX}"),
        ('"esp32-s3-devkitc-1"', "sensor", 15, None),
        ('"esp32-s3-devkitc-1"', "microphone", 15, "microphone of esp32-s3-devkitc-1"),
        (f'"{XIAO}"', "sensor", 36, "PSRAM"),
        (None, "sensor", 20, "USB"),
    ],
)
def test_a_further_pin_must_be_free_on_every_kind(board: str | None, sense: str, pin: int, found: str | None) -> None:
    problems = list(fleet_of(board, sense).own.check_pins([(pin, "a relay")]))
    assert len(problems) == (found is not None)
    assert found is None or (found in problems[0].what and not problems[0].is_warning)


def test_the_fix_names_pins_that_are_free() -> None:
    twice, strapping = fleet_of(f'"{XIAO}"').own.check_pins([(1, "a lamp"), (1, "a fan"), (3, "a bell")])
    assert mentions(twice.what, "a fan", "a lamp") and "2, 4, 7, 8, 9" in twice.fix and not twice.is_warning
    assert strapping.is_warning


@pytest.mark.parametrize(("memory", "warns"), [("", True), (', module = "n8"', False), (', psram = "2M"', False)])
def test_a_pin_of_an_octal_psram_gets_a_warning_if_the_memory_is_not_given(memory: str, warns: bool) -> None:
    problems = fleet_of(f'{{ name = "mine"{memory} }}').own.check_pins([(35, "a relay")])
    assert [problem.is_warning and "module" in problem.fix for problem in problems] == ([True] if warns else [])


def test_a_board_without_a_free_pin_is_told_how_to_free_one() -> None:
    (problem,) = fleet_of('"esp32-s3-eye"', "microphone").own.check_pins([(4, "a relay")])
    assert mentions(problem.fix, "no pin is free", "like", "false")


@pytest.mark.parametrize(
    ("boards", "pin"), [([XIAO], 4), (["xiao-esp32s3"], 1), ([BOX], 9), ([CORE], 1), ([XIAO, BOX], 9)]
)
def test_the_action_that_a_new_project_suggests_has_a_free_pin(boards: list[str], pin: int) -> None:
    assert main(["new", "mine", "--from", "words", *(f"--board={name}" for name in boards)]) == 0
    file = Path("mine/words.toml")
    head, table, lines = file.read_text("utf-8").partition("[[fleet.actions]]")
    file.write_text(head.removesuffix("# ") + table + lines.replace("\n# ", "\n"), "utf-8")
    assert [action.pin for action in load_fleet(file).own.actions] == [pin]
    assert ("D3" in lines) == (pin == 4)


@pytest.mark.parametrize(
    ("starter", "board", "pin"),
    [("machine", XIAO, "4"), ("machine", BOX, "9"), ("camera", "freenove-esp32-s3-cam", "1"), ("camera", EYE, "N")],
)
def test_the_readme_of_a_new_project_suggests_a_free_pin(starter: str, board: str, pin: str) -> None:
    for name in ("README.md", f"{starter}.toml"):
        Path(name).write_bytes((STARTS / starter / name).read_bytes())
    write_boards(Path(f"{starter}.toml"), starter, [named_boards()[board]])
    readme = Path("README.md").read_text("utf-8")
    assert re.findall(r"`pin = (\w+)`", readme) == [pin]
    assert ("No pin is free" in readme) == (pin == "N")


def test_a_new_project_says_if_no_pin_is_free_for_its_lamp() -> None:
    assert main(["new", "mine", "--from", "words", f"--board={EYE}"]) == 0
    fleet_file = Path("mine/words.toml").read_text("utf-8")
    assert "no pin is free" in fleet_file and "D3" not in fleet_file


def test_an_application_and_the_fleets_boards_must_fit() -> None:
    machine = STARTS / "machine/main"
    assert not list(check_application(fleet_of(f'"{BOX}"'), machine))
    with pytest.raises(RunError, match="names no board.*board ="):
        list(check_application(fleet_of(None), machine))
    with pytest.raises(RunError, match="esp32-s3-eye has no pins for a sensor"):
        list(check_application(fleet_of('"esp32-s3-eye"'), machine))
    Path("old.c").write_text("#define SDA GPIO_NUM_5\n")
    assert not list(check_application(fleet_of(None), Path("old.c")))
    assert mentions("".join(check_application(fleet_of(f'"{BOX}"'), Path("old.c"))), "warning", "pins of its own")


def test_a_new_project_names_its_boards_and_their_wiring(capsys: pytest.CaptureFixture[str]) -> None:
    names = ["esp32-s3-devkitc-1", "m5stack-atom-echos3r"]
    assert main(["new", "mine", "--from", "words", *(f"--board={name}" for name in names)]) == 0
    assert [kind.name for kind in load_fleet("mine/words.toml").own.board] == names
    readme = Path("mine/README.md").read_text("utf-8")
    for text in readme, capsys.readouterr().out:
        assert mentions(text, "SCK to GPIO 15", "the button on top", "has no light", "board monitor")
    assert "XIAO" not in readme and "<!--" not in readme


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (["--from=words", "--board=xiao"], ["no board 'xiao'", XIAO]),
        (["--from=words", "--board=qq"], [XIAO, BOX, "describe"]),
        (["--from=camera", f"--board={BOX}"], ["has no camera", "esp32-s3-eye"]),
        (["--from=meter", "--board=esp32-s3-eye"], ["no pins for a sensor"]),
        ([f"--board={BOX}"], ["does not apply", "--from"]),
    ],
)
def test_no_project_is_made_for_a_wrong_board(
    options: list[str], words: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["new", "mine", *options]) == 2
    assert mentions(capsys.readouterr().err, *words) and not Path("mine").exists()


@pytest.mark.long
@pytest.mark.parametrize("name", named_boards())
def test_the_drivers_of_every_board_compile_on_the_pc(name: str) -> None:
    kind = named_boards()[name]
    drivers = {
        "words/main/microphone.c": kind.microphone,
        "camera/main/camera.c": kind.camera,
        "machine/main/mpu6050.c": kind.sensor,
        "xiao/main/controls.c": kind,
    }
    folders = [FIRMWARE / "port/pc/include", FIRMWARE / "fleet/include", pins_folder(kind)]
    sources = [str(STARTS / source) for source, part in drivers.items() if part is not None]
    flags = ["-fsyntax-only", "-Wall", "-Wundef", "-Werror", *(f"-I{folder}" for folder in folders)]
    subprocess.run([*find_compiler().command, *flags, *sources], check=True, timeout=120)
