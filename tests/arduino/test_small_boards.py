"""The library makes do with a small partition or with none, and warns of a small heap."""

import gzip
import itertools
import re

import numpy as np
import pytest

from tests.arduino.boards import DEFAULT_SCHEME, FILE_SYSTEMS, FILES
from tests.arduino.building import HERE, build, needs_core
from tests.arduino.fleets import LESSONS, QUIZ, ROWS, WAKE, WIDE, write_library, write_project_library

pytestmark = [pytest.mark.long, needs_core]

NO_FILES = "app0, app, ota_0, 0x10000, 0x1e0000,\napp1, app, ota_1, 0x1f0000, 0x1e0000,\n"
MINIMAL = NO_FILES + "spiffs, data, spiffs, 0x3d0000, 0x20000,\n"
MINIMAL_FILES = slice(0x3D0000, 0x3F0000)


@pytest.fixture(scope="module")
def given(tmp_path_factory):
    """Calls.ino for a fleet with starting weights."""
    table = tmp_path_factory.mktemp("given") / "plants.csv"
    rows = [line.replace(",", f".{tenth},", 1) for tenth in range(4) for line in LESSONS]
    table.write_text("\n".join(["moisture,celsius,label", *rows]))
    return build(write_project_library(table.with_name("given"), table))


def test_minimal_spiffs_holds_lessons_for_many_laps(room, either):
    board = room.plug(either, MINIMAL)
    for _ in range(6):
        board.do("begin", *ROWS * 60, "wait 60000")
        samples = board.ask("samples")
        board.cut_power()
        board.do("begin")
        assert board.ask("samples") == samples >= len(ROWS)
    assert board.chip.erases > 32
    other = room.plug(either)
    other.do(*WAKE, "sync", *QUIZ)
    flash = board.flash.read_bytes()
    assert not (flash[: MINIMAL_FILES.start] + flash[MINIMAL_FILES.stop :]).strip(b"\xff")


def test_a_full_small_store_keeps_the_stated_number_of_the_newest_lessons(room, tmp_path):
    def rows(word, labels, count):
        noise = np.random.default_rng(count).normal(0, 0.1, (count, 40))
        for label, row in zip(itertools.cycle(labels), noise + np.resize(np.eye(2, 40), (count, 40))):
            yield f"{word} {','.join(map(str, row.round(2)))},{label}"

    board = room.plug(build(write_library(tmp_path, WIDE + "keep = 1000\n")), MINIMAL)
    board.do("begin")
    (kept,) = map(int, re.findall(r"keeps (\d+) samples instead of 1000", board.said))
    assert kept == 312  # Samples of 56 bytes fill half of the 3,500 bytes in 10 of the log's 12 sectors.
    board.do(*rows("row", ["c0", "c1"], 2000), *rows("row", ["c1", "c0"], 2 * kept), "sleep")
    board.do("begin", "wait 120000", *rows("knows", ["c1", "c0"], 10))
    assert board.ask("samples") == kept and "cannot" not in board.said


@pytest.mark.parametrize("percent", [0, 50, 97])
@pytest.mark.parametrize("cut", [1, 2, 3, 4])
def test_a_power_cut_while_a_small_partition_is_claimed_does_no_harm(room, calls, cut, percent):
    board = room.plug(calls, MINIMAL, cut_in=cut, cut_percent=percent)
    board.send(["begin", "teach dry"])
    assert not board.is_awake
    board.do("begin", "teach wet")


@pytest.mark.parametrize("start", [["begin"], WAKE], ids=["mains", "battery"])
@pytest.mark.parametrize("system", [None, *FILE_SYSTEMS])
def test_without_a_store_given_weights_answer_and_teach_says_why_it_cannot(room, given, system, start):
    board, teacher = room.plug(given, MINIMAL if system else NO_FILES), room.plug(given)
    if system:
        offset, data = FILE_SYSTEMS[system]
        board.put(MINIMAL_FILES.start + offset, data)
    board.do(*start, *QUIZ)
    board.lines.clear()
    assert board.send(["teach dry", "undo", "forget"]) == ["0"] * 3
    assert ("holds other data" if system else "Tools > Partition Scheme") in board.said
    teacher.do("begin", *ROWS, "wait 60000")
    board.do(*(["sync"] if start == WAKE else []), *QUIZ)
    assert board.chip.writes == board.chip.erases == 0
    assert board.said.count("Gossamer: ") == 1 + (start == WAKE) and ("sleep" in board.said) == (start == WAKE)


@pytest.mark.parametrize("start", [["begin"], WAKE], ids=["mains", "battery"])
def test_a_store_of_0_18_opens_with_its_lessons_and_weights(room, calls, start):
    board = room.plug(calls)
    board.put(FILES.start, stored())
    board.do(*start, *QUIZ)
    assert board.ask("samples") == 179 and board.chip.steps == 0


def test_a_store_whose_partition_has_shrunk_is_left_alone(room, calls):
    board = room.plug(calls, DEFAULT_SCHEME.replace("0x160000", "0x20000"))
    board.put(FILES.start, stored())
    assert board.ask("begin") == board.chip.writes == board.chip.erases == 0 and "has shrunk" in board.said


def stored():
    return gzip.decompress((HERE.parent / "stored/arduino-lessons-2.bin.gz").read_bytes())


@pytest.mark.parametrize(("chip", "has_psram"), [("ESP32S3", True), ("ESP32C3", False)])
def test_a_board_warns_once_of_little_heap_with_advice_for_its_chip(room, plants, chip, has_psram):
    board, program = room.plug(), build(plants, chip=chip)
    board.upload(program, {"STUB_RAM": "200000"})
    board.do("begin", "wait 10000")
    assert "heap" not in board.said
    board.do(f"allocate {board.ask('heap') - 2624}", "wait 60000")
    assert board.said.count("only 2624 bytes of heap") == 1 and ("PSRAM" in board.said) == has_psram
    board.upload(program, {"STUB_RAM": "17000,55000"})
    assert board.ask("begin") == 0 and "not enough free RAM" in board.said and ("PSRAM" in board.said) == has_psram


def test_a_battery_board_warns_before_its_radio_lacks_heap(room, calls):
    board = room.plug(calls)
    board.do(*WAKE)
    assert "heap" not in board.said
    board.upload(calls, {"STUB_RAM": "80000"})
    board.do(*WAKE)
    assert board.ask("heap") > 25_000 and "bytes of heap are left before the radio starts" in board.said
    assert board.ask("sync") == 0 and "Wi-Fi cannot be started" in board.said
