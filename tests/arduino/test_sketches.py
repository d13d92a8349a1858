"""Sketches with a fleet's library, on a stand-in core in virtual time: they learn, and name every fix."""

from __future__ import annotations

import gzip
import re
import shutil
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray

from gossamer.cli import main
from tests.arduino.boards import CLASSIC_RAM, DEFAULT_SCHEME, FILE_SYSTEMS, FILES, Board
from tests.arduino.building import HERE, build, build_with_arduino, example, needs_core
from tests.arduino.fleets import LESSONS, PLANTS, write_library, write_light_library
from tests.arduino.room import Room
from tests.docs.tutorials import BLOCK, follow
from tests.new.signals import gesture, lines, write, write_blocks
from tests.pages import DOCS

pytestmark = [pytest.mark.long, needs_core]

QUESTIONS = ["11,22", "51,22", "91,22"]
NUMBER = 2882171086 % 65534  # ESPHome's fnv1a_32bit_hash("f412fa000001")


def classes(board: Board) -> list[str]:
    return [answer.split()[0] for answer in board.send(QUESTIONS)]


def await_result(board: Board, call: str, result: int) -> None:
    board.room.until(lambda: board.send([call]) == [str(result)])


@pytest.mark.skipif(not shutil.which("arduino-builder"), reason="arduino-builder is not installed")
def test_an_untaught_board_learns_from_another_and_lessons_survive_an_upload(plants: Path, room: Room) -> None:
    learn = build_with_arduino(plants, room.folder)
    teacher, pupil = room.plug(learn), room.plug(learn)
    assert classes(pupil) == ["unknown"] * 3
    assert teacher.send(LESSONS) == [f"taught {line.split(',')[2]}" for line in LESSONS]
    room.until(lambda: classes(pupil) == classes(teacher) == ["dry", "fine", "wet"])
    assert pupil.send(QUESTIONS)[0].endswith("peers: 1")

    teacher.upload(learn)
    teacher.wait_for("with 18 stored samples")
    for board in teacher, pupil:
        flash = board.flash.read_bytes()
        assert set(flash[: FILES.start] + flash[FILES.stop :]) == {0xFF}


def blocks_of_tutorial(language: str) -> list[str]:
    blocks = BLOCK.findall((DOCS / "start/arduino.md").read_text("utf-8"))
    return [text for *_, kind, text in blocks if kind == language]


def six_channels(name: str, take: int, length: int = 119) -> NDArray[np.float64]:
    """Return a gesture of the tutorial, or rest, from an accelerometer and a gyroscope."""
    readings = gesture({"punch": "poke", "flex": "wave"}.get(name, ""), take, length)
    return np.hstack([readings, 100 * (readings - [0, 0, 1])]).round(3)


@pytest.fixture(scope="module")
def tutorial(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Run the tutorial's commands, and return their folder."""
    folder = tmp_path_factory.mktemp("tutorial")
    for name in "punch", "flex":
        rows = (row for take in range(6) for row in [*lines(six_channels(name, take)), ""])
        write(folder / f"{name}.csv", rows, "aX,aY,aZ,gX,gY,gZ")
    follow("arduino.md", folder)
    return folder


def test_the_tutorial(room: Room, tutorial: Path) -> None:
    (question, answer), lessons = (text.splitlines() for text in blocks_of_tutorial("text"))
    library = tutorial / "libraries/flowers_fleet"
    program = build(library, example(library))
    teacher, pupil = room.plug(program), room.plug(program)
    _, *table = (tutorial / "flowers/data/board_0.csv").read_text("utf-8").splitlines()
    assert pupil.send([question])[0].split()[0] == answer.split()[0]
    nonsense = [",".join(map(str, row)) for row in np.random.default_rng(0).uniform(0, 20, (200, 4))]
    assert sum(not line.startswith("unknown") for line in pupil.send(nonsense)) <= 10
    assert not any(line.startswith("unknown") for line in pupil.send([row.rpartition(",")[0] for row in table]))
    assert set(lessons) <= set(table) and len(teacher.send([*lessons, "19,19,19,19,setosa"])) == 3
    room.until(lambda: not pupil.send(["19,18.5,19,19"])[0].startswith("unknown"))


@pytest.mark.parametrize("chip", ["ESP32S3", "ESP32", "ESP32C3"])
def test_the_tutorials_sensors_and_button_teach(room: Room, tutorial: Path, chip: str) -> None:
    program = build(tutorial / "libraries/flowers_fleet", blocks_of_tutorial("cpp")[0], chip)
    board = room.plug(program, level=2000, is_pressed=True)
    room.until(lambda: len(board.said.splitlines()) > 3)
    board.upload(program)
    board.wait_for("stored sample")
    assert "with 0 stored" not in board.said


def test_the_front_pages_loop_names_gestures_and_teaches_one_per_press(room: Room, tutorial: Path) -> None:
    signal = np.concatenate([six_channels(name, 50, 119 if name else 400) for name in ("", "flex", "", "punch", "")])
    sketch = f"""
    const float readings[][6] = {str(signal.tolist()).replace("[", "{").replace("]", "}")};
    bool readSensor(float *channels) {{
      static int at;
      for (int i = 0; i < 6; i++) channels[i] = readings[at][i];
      if (++at == {len(signal)}) at -= 400;
      return true;
    }}
    #define teachLast(...) teachLast(__VA_ARGS__) && Serial.println("taught")
    {blocks_of_tutorial("cpp")[1]}"""
    board = room.plug(build(tutorial / "libraries/wand_fleet", sketch, "ESP32C3"), cores=1)
    board.wait_for("\npunch")
    board.chip.is_pressed = True
    board.wait_for("\ntaught")
    room.run(1)
    assert [line for line in board.said.splitlines() if ":" not in line] == ["flex", "punch", "taught"]


def gestures(*names: str) -> NDArray[np.float64]:
    """Return some gestures, with rest before and after each."""
    parts = [part for name in names for part in (six_channels("", 50, 400), six_channels(name, 50))]
    return np.concatenate([*parts, six_channels("", 50, 1200)])


def wand_rate_hz(tutorial: Path) -> int:
    return int(re.findall(r"rate_hz = (\d+)", (tutorial / "wand/fleet.toml").read_text("utf-8"))[0])


@pytest.mark.parametrize(
    ("chip", "sda", "scl"), [("ESP32S3", 8, 9), ("ESP32", 21, 22), ("ESP32C3", 6, 7), ("ESP32C6", 23, 22)]
)
def test_the_gesture_example_names_gestures_and_teaches_one_per_press(
    room: Room, tutorial: Path, chip: str, sda: int, scl: int
) -> None:
    library = tutorial / "libraries/wand_fleet"
    program = build(library, example(library), "ESP32C3", pins=chip)
    board = room.plug(program, cores=1, mpu_rate_hz=wand_rate_hz(tutorial), is_pressed=True)
    board.play(gestures("flex", "punch"))
    board.wait_for("\npunch")
    for is_pressed in False, True, False:
        board.chip.is_pressed = is_pressed
        room.run(1.5)
    wiring, *answers = board.answers
    assert f"SDA belongs on pin {sda}, and its SCL on pin {scl}" in wiring
    assert [line.split(" (")[0] for line in answers] == ["flex", "punch", "taught circle"]
    assert board.said.count("Gossamer: ") == 1 and "with AD0 low" in (library / "README.md").read_text()


@pytest.fixture(scope="module")
def own_sketch(tutorial: Path) -> Path:
    return build(tutorial / "libraries/wand_fleet", HERE / "Button.ino", "ESP32C3")


@pytest.fixture
def wand(room: Room, tutorial: Path, own_sketch: Path) -> Board:
    """A board with Button.ino, which has sensed rest for some seconds."""
    board = room.plug(own_sketch, cores=1)
    board.play(six_channels("", 50, 400))
    room.run(4)
    return board


@pytest.mark.parametrize(
    ("presses", "lessons", "warning"),
    [
        pytest.param(["teach 100 100 3000 circle"], [1], "called again", id="chattering"),
        pytest.param(["teach 8 900 3000 circle"], [1], "called again", id="stuck"),
        pytest.param(
            5 * ["teach 1 50 3000 circle", "teach 1 50 3000 flex"], [1, 1] + 8 * [0], "called again", id="two"
        ),
        pytest.param(["teach 10 500 3000 circle", "teach 3 1500 3000 circle"], [1, 0], "called again", id="faltering"),
        pytest.param(["teach 2 50 3000 flex", "teach 3 1100 3000 flex"], [1, 2], "called again", id="bouncing"),
        pytest.param(["teach 33 2000 3000 circle"], [33], "in a row", id="stuck in a slow loop"),
        pytest.param(["teach 6 1100 3000 circle"], [6], None, id="deliberate"),
        pytest.param(["teach 6 500 400 circle"], [6], None, id="short events"),
        pytest.param(["teach 6 500 3000 rest"], [6], None, id="background"),
        pytest.param(["teach 1 0 3000 flex", "undo", "teach 1 0 3000 flex"], [1, 1, 1], None, id="undone"),
        pytest.param(["teach 1 0 3000 flex", "forget", "teach 1 0 3000 flex"], [1, 1, 1], None, id="forgotten"),
    ],
)
def test_a_faulty_button_in_any_sketch_teaches_once_or_is_reported(
    wand: Board, presses: list[str], lessons: list[int], warning: str | None
) -> None:
    assert wand.send(presses) == [*map(str, lessons)]
    assert re.findall("called again|in a row", wand.said)[:1] == ([warning] if warning else [])
    wand.room.run(4)
    assert wand.send(["teach 1 0 3000 circle"]) == ["1"]


@pytest.mark.parametrize(("asleep_s", "awake_s", "sleeps"), [(300, 2.5, 1), (2, 2.5, 30), (100, 0.5, 3)])
def test_sensing_goes_on_at_once_after_a_light_sleep(
    wand: Board, tutorial: Path, asleep_s: int, awake_s: float, sleeps: int
) -> None:
    before = wand.ask("readings")
    wand.send(sleeps * [f"doze {asleep_s} {round(1000 * awake_s)}"])
    assert wand.ask("readings") - before == pytest.approx(sleeps * awake_s * wand_rate_hz(tutorial), rel=0.03)
    wand.play(gestures("punch"))
    wand.wait_for("\npunch", 7)
    wand.room.run(25)
    assert wand.said.count("Gossamer: ") == 1


def test_no_window_spans_a_light_sleep(wand: Board) -> None:
    assert wand.send(["doze 5 500", "teach 1 1500 3000 circle", "teach 1 0 3000 circle"]) == ["1", "0", "1"]
    assert "no complete window" in wand.said


def test_a_reading_function_that_takes_seconds_is_no_sleep(wand: Board) -> None:
    wand.do("slow 1500")
    wand.room.skim(4000)
    assert "read too late" in wand.said


def test_gestures_start_in_a_classic_chips_memory_with_psram_or_narrow_or_blank(
    room: Room, tutorial: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    def example_of(option: str) -> Path:
        project = tmp_path / re.sub(r"\W", "", option)
        files = map(str, tutorial.glob("*.csv"))
        assert main(["new", str(project), "--from=arduino", "--spare=circle", option, *files]) == 0
        capsys.readouterr()
        library = tmp_path / f"{project.name}_fleet"
        assert main(["fleet", "build", str(project / "fleet.toml"), "--package=arduino", "-o", str(library)]) == 0
        return build(library, example(library), "ESP32")

    board, classic = room.plug(level=1), CLASSIC_RAM
    program = example_of("--network=wide")
    (noted,) = re.findall(r"needs ([\d,]+) bytes of RAM.*classic.*PSRAM.*--network narrow", capsys.readouterr().out)
    board.upload(program, classic)
    board.wait_for("not enough free RAM")
    assert f"{noted.replace(',', '')} bytes are needed in pieces" in board.said and "PSRAM" in board.said
    board.upload(program, classic | {"STUB_PSRAM": "4000000"})
    board.wait_for("stored samples")

    for option in "--network=narrow", "--blank":
        board.upload(example_of(option), classic)
        board.wait_for("stored samples")
        assert "classic" not in capsys.readouterr().out


def test_a_row_is_in_flash_when_teach_returns(plants: Path, learn: Path, room: Room) -> None:
    sketch = """
    void setup() {
      const float row[] = {20, 30};
      Gossamer.begin();
      if (Gossamer.teach(row, "dry")) esp_deep_sleep_start();
    }
    void loop() {}"""
    board = room.plug(build(plants, sketch))
    board.wait_for("stored samples")
    room.until(lambda: not board.is_awake)
    board.upload(learn)
    board.wait_for("with 1 stored sample")


def test_the_stored_lessons_of_a_release_are_found(learn: Path, room: Room) -> None:
    board = room.plug()
    board.put(FILES.start, gzip.decompress((HERE.parent / "stored/arduino-lessons-1.bin.gz").read_bytes()))
    board.upload(learn)
    board.wait_for("with 18 stored samples")
    room.until(lambda: classes(board) == ["dry", "fine", "wet"])


def test_a_line_that_is_no_row_is_skipped(learn: Path, room: Room) -> None:
    board = room.plug(learn)
    wrong = ["moisture,celsius,class", "1", "1,,dry", "1,2,3,dry", "1 2", "1,2x,dry"]
    assert board.send(["\n".join([*wrong, "", " 1e1 , 2 , dry "]), '9,2,"wet"']) == ["taught dry", "taught wet"]
    assert board.said.count("send 2 numbers") == len(wrong)
    board.type(["1,2,damp", '1,2,"5"", dry"'])
    board.wait_for('no class "5", dry"')


def test_the_ide_pastes_a_table_as_one_line(learn: Path, room: Room) -> None:
    board = room.plug(learn)
    board.type([" ".join(["moisture,celsius,class", *LESSONS, '1, 2, "wet"', "3,4,room 1", "5,6,'=a", *QUESTIONS])])
    room.until(lambda: board.said.count("peers:") == len(QUESTIONS))
    assert re.findall(r"taught (\w+)", board.said) == [*(line.split(",")[2] for line in LESSONS), "wet"]
    assert re.findall(r'no class "(.*?)"', board.said) == ["room 1", "=a"] and board.said.count("is skipped") == 1


def long_table(rows: int) -> list[str]:
    return [f"{row % 97}.125,{row % 37}.25,{('dry', 'fine', 'wet')[row % 3]}" for row in range(rows)]


def test_a_uart_loses_no_row_of_a_long_table_while_flash_is_erased(learn: Path, room: Room) -> None:
    board = room.plug(learn, baud=115200)
    board.wait_for("stored samples")
    assert board.send(long_table(600)) == [f"taught {line.split(',')[2]}" for line in long_table(600)]
    assert board.chip.erases > 0 and board.chip.lost_bytes == 0


def test_a_table_that_does_not_fit_the_memory_is_cut_at_a_stated_row(learn: Path, room: Room) -> None:
    board = room.plug(wifi_bytes=0)
    board.upload(learn, {"STUB_RAM": "100000"})
    board.type(long_table(3000))
    board.wait_for("fit the memory")
    (count,) = map(int, re.findall(r"first (\d+) rows", board.said))
    room.until(lambda: len(re.findall("^taught", board.said, re.MULTILINE)) == count)
    assert 100 < count < 3000 and "is skipped" not in board.said


@pytest.mark.parametrize(
    ("call", "result", "fix"),
    [
        ("teach-nan", 0, "2nd value is NaN"),
        ("predict-nan", 0, "2nd value is NaN"),
        ("teach-wide", 0, "the row has 3 values, but the fleet has 2"),
        ("teach-far", 1, "far outside the scaling"),
        ("teach damp", 0, 'no class "damp"'),
        ("teach-number 3", 0, "from 0 to 2"),
        ("teach-number 256", 0, "no class 256"),
        ("feed", 0, "use begin() without a function"),
        ("number 7", 1, "before Gossamer.begin()"),
        ("undo", 1, "no lesson"),
        ("off", 1, "WIFI_STA"),
    ],
)
def test_a_mistake_prints_its_fix(calls: Path, room: Room, call: str, result: int, fix: str) -> None:
    board = room.plug(calls)
    assert board.send(["begin", call]) == ["1", str(result)]
    board.wait_for(fix)


def test_calls_before_begin_do_nothing(calls: Path, room: Room) -> None:
    board = room.plug(calls)
    assert board.send(["teach dry", "predict", "undo", "peers", "feed"]) == ["0", "-1", "0", "0", "0"]
    assert "call Gossamer.begin() in setup()" in board.said
    assert board.send(["begin", "begin", "samples"]) == ["1", "1", "0"]


def test_a_board_without_memory_for_its_fleet_is_not_called_busy(calls: Path, room: Room) -> None:
    board = room.plug(wifi_bytes=0)
    board.upload(calls, {"STUB_RAM": "17000,5000"})  # Only the inbox fits.
    assert board.send(["begin", "teach dry"]) == ["0", "0"]
    assert "not enough free RAM; enable Tools > PSRAM" in board.said
    assert "the board could not start" in board.said and "busy" not in board.said


def test_a_lesson_is_taken_back(calls: Path, room: Room) -> None:
    board = room.plug(calls)
    assert board.send(["begin", "teach dry", "teach-number 2"]) == ["1"] * 3
    await_result(board, "samples", 2)
    assert board.send(["undo"]) == ["1"]
    await_result(board, "samples", 1)


def test_a_board_forgets_its_own_lessons_and_those_of_another(room: Room, tmp_path: Path) -> None:
    """A board withdraws only the lessons that it has heard of. With means, its answers show at once that it has."""
    library = write_library(tmp_path, PLANTS + "[model]\nlayers = [2, 3]\nmeans = true\n")
    calls = build(library)
    board, other = room.plug(calls), room.plug(calls)
    assert board.send(["begin", "teach dry", "teach-other 2"]) == ["1"] * 3
    assert other.send(["begin", "teach fine", "teach-other 1"]) == ["1"] * 3
    for one in board, other:
        await_result(one, "samples", 2)
    assert other.send(["forget"]) == ["1"]
    await_result(other, "samples", 0)
    await_result(other, "predict-other", 2)
    await_result(other, "predict", 0)
    assert board.send(["samples"]) == ["2"]
    assert other.send([f"forget-board {NUMBER}"]) == ["1"]
    other.wait_for(f"board {NUMBER} is forgotten; samples withdrawn: 2")
    await_result(board, "samples", 0)


def test_classes_that_are_named_by_numbers_have_those_numbers(room: Room, tmp_path: Path) -> None:
    text = PLANTS.replace('"dry", "fine", "wet"', '"1", "2", "5"') + '[model]\nkind = "examples"\n'
    board = room.plug(build(write_library(tmp_path, text)))
    assert board.send(["begin", "teach-number 0", "teach-number 5", "teach-far"]) == ["1", "0", "1", "0"]
    assert "from 1 to 5" in board.said
    assert board.send(["teach-other 1"]) == ["1"]
    await_result(board, "predict", 5)


@pytest.mark.parametrize("files", ["spiffs, data, spiffs, 0x3d0000, 0x8000,", ""])
def test_a_scheme_without_room_is_refused(calls: Path, room: Room, files: str) -> None:
    board = room.plug(calls, scheme=f"app0, app, ota_0, 0x10000, 0x1e0000,\n{files}\n")
    assert board.send(["begin", "teach dry"]) == ["0", "0"]
    assert "Tools > Partition Scheme" in board.said and set(board.flash.read_bytes()) == {0xFF}


@pytest.mark.parametrize("system", FILE_SYSTEMS)
def test_files_are_left_alone_and_the_offered_table_has_room_for_both(
    plants: Path, calls: Path, room: Room, system: str
) -> None:
    offset, data = FILE_SYSTEMS[system]
    scheme = DEFAULT_SCHEME.replace("data, spiffs", "data, fat") if system == "FAT" else DEFAULT_SCHEME
    refusing = room.plug(None, scheme=scheme)
    working = room.plug(None, (plants / "extras/partitions.csv").read_text())
    working.put(0x150000, b"\xe9an earlier program")
    for board in refusing, working:
        board.put(FILES.start + offset, data)
        board.upload(calls)
    before = refusing.flash.read_bytes()
    assert refusing.send(["begin", "teach dry"]) == ["0", "0"] and "Erase All Flash" in refusing.said
    assert working.send(["begin", "teach dry"]) == ["1", "1"]
    await_result(working, "samples", 1)
    working.upload(calls)
    assert working.send(["begin", "samples"]) == ["1", "1"]
    assert refusing.flash.read_bytes() == before and working.flash.read_bytes()[FILES] == before[FILES]


@pytest.mark.parametrize("system", FILE_SYSTEMS)
def test_a_sketch_that_formats_the_partition_later_keeps_its_files(calls: Path, room: Room, system: str) -> None:
    board = room.plug(calls)
    assert board.send(["begin"]) == ["1"]
    offset, data = FILE_SYSTEMS[system]
    board.put(FILES.start + offset // 4096 * 4096, b"\xff" * 4096)
    board.put(FILES.start + offset, data)
    board.send(["teach dry"])
    board.wait_for("has formatted the partition")
    before = board.flash.read_bytes()
    board.send(["teach wet"])
    await_result(board, "samples", 2)
    assert board.flash.read_bytes() == before and "`samples` partition" not in board.said


def test_a_claim_that_a_power_cut_interrupted_is_completed(calls: Path, room: Room) -> None:
    board = room.plug()
    board.put(FILES.start, b"Gossamer les")
    board.upload(calls)
    assert board.send(["begin"]) == ["1"]


@pytest.mark.parametrize("order", [["join", "begin"], ["begin", "join"]])
def test_a_sketch_may_join_a_network(calls: Path, room: Room, order: list[str]) -> None:
    board, other = room.plug(calls), room.plug(calls)
    assert board.send(order) == ["1", "1"]
    board.wait_for("Gossamer.setChannel(6)", 1)
    assert other.send(["channel 14", "begin", "channel 6", "begin"]) == ["1", "0", "1", "1"]
    assert "from 1 to 11" in other.said and "runs on channel 6" in other.said
    await_result(board, "peers", 1)


def test_the_transmit_power_can_be_lowered(calls: Path, room: Room) -> None:
    board = room.plug(calls)
    assert board.send(["power 72", "begin", "power 8", "begin"]) == ["1", "0", "1", "1"]
    assert "2 to 20 dBm" in board.said and board.chip.power == 32


def test_a_radio_that_cannot_send_says_so_once(calls: Path, room: Room) -> None:
    mute, other = room.plug(calls, cannot_send=True), room.plug(calls)
    assert mute.send(["begin"]) == ["1"] and other.send(["begin", "teach dry", "teach-other 2"]) == ["1"] * 3
    mute.wait_for("ESP-NOW cannot send")
    assert mute.send(["teach dry", "teach-other 2"]) == ["1", "1"]
    await_result(mute, "predict", 0)
    assert mute.said.count("cannot send") == 1 and "cannot send" not in other.said


def test_a_board_with_another_fleet_file_is_reported(calls: Path, room: Room, tmp_path: Path) -> None:
    other = write_library(tmp_path, PLANTS.replace('"wet"', '"soaked"'))
    boards = room.plug(calls), room.plug(build(other))
    for board in boards:
        assert board.send(["begin"]) == ["1"]
    room.until(lambda: any("upload to both with the same library" in board.said for board in boards))
    assert [board.send(["peers"]) for board in boards] == [["0"], ["0"]]


def test_numbers_come_from_the_address_and_twins_are_reported(calls: Path, room: Room) -> None:
    first, second = room.plug(calls), room.plug(calls)
    first.send(["begin"])
    assert f"board {NUMBER} of the fleet plants" in first.said
    second.send([f"number {NUMBER}", "begin"])
    room.until(lambda: "Gossamer.setNumber() with another number" in first.said + second.said)


def test_the_example_for_a_signal_learns_from_its_sensor(room: Room, tmp_path: Path) -> None:
    library = write_light_library(tmp_path)
    program, board = build(library, example(library)), room.plug()
    for name, level in ("dark", 100), ("bright", 3000):
        board.chip.level = level
        board.upload(program)
        board.wait_for("%)")
        board.type([name])
        board.wait_for(f"taught {name}")
        if name == "dark":  # With one class, there is no answer to wait for.
            board.wait_for("all samples are of one class")
    board.wait_for("bright (")
    board.chip.level = 200
    board.upload(program)
    board.wait_for("dark (")
    assert "bright (" not in board.said


def test_a_sketch_passes_floats_and_gets_one_answer_per_gesture(room: Room, tmp_path: Path) -> None:
    project, library = tmp_path / "moves", tmp_path / "moves_fleet"
    assert main(["new", str(project), "--from", "arduino", str(write_blocks(tmp_path / "in"))]) == 0
    assert main(["fleet", "build", str(project / "fleet.toml"), "--package", "arduino", "-o", str(library)]) == 0
    assert len(example(library).read_text().splitlines()) < 70
    too_large = room.plug(build(library, example(library)), mpu_rate_hz=100)
    too_large.play([[0, 0, 9.81, 0, 0, 0]])

    signal = np.concatenate([gesture(name, 50, 60 if name else 200) for name in ("", "wave", "", "poke", "")])
    sketch = f"""
    const float readings[][3] = {str(signal.tolist()).replace("[", "{").replace("]", "}")};
    void setup() {{
      Serial.begin(115200);
      Gossamer.begin(NULL);
      for (const auto &reading : readings) {{
        GossamerAnswer answer;
        Gossamer.feed(reading);
        if (Gossamer.nextAnswer(answer)) Serial.printf("%s %d\\n", answer.name, answer.confidence > 0.7f);
        delay(10);
      }}
      Serial.println("end");
    }}
    void loop() {{ delay(100); }}"""
    board = room.plug(build(library, sketch))
    board.wait_for("\nend")
    assert [line for line in board.said.splitlines() if ":" not in line] == ["wave 1", "poke 1", "end"]
    too_large.wait_for("in the unit")
    assert "in the unit" not in board.said
