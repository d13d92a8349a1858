"""Short pauses cost no gesture, and a board that loses many windows says why."""

import csv
import itertools
import re

import numpy as np
import pytest

from tests.arduino.boards import C3
from tests.arduino.building import HERE, build, needs_core
from tests.arduino.fleets import write_light_library, write_project_library
from tests.outside import outside

pytestmark = [pytest.mark.long, needs_core]

RATE_HZ = 119
ANSWER_S = 2  # after a gesture's end


@pytest.fixture(scope="module")
def wand(tmp_path_factory):
    recordings = sorted(outside("makers/gestures").glob("*.gz"))
    return write_project_library(tmp_path_factory.mktemp("gestures") / "wand", "--network=wide", *recordings)


@pytest.fixture(scope="module")
def program(wand):
    return build(wand, HERE / "Gestures.ino")


@pytest.fixture(scope="module")
def trace(wand):
    """The signal of the 65 gestures that the weights were not trained on, and each one's name, start and end."""
    _, *rows = csv.reader((wand.with_name("wand") / "data/untaught.csv").read_text().splitlines())
    signal, names = [], []
    for at, row in enumerate(rows):
        if row[1]:
            signal.append(np.float32(row[1:7]))
        else:  # A gap of a second parts two scenes. The sensor turns smoothly from one into the next.
            signal.extend(np.linspace(signal[-1], np.float32(rows[at + 1][1:7]), RATE_HZ))
        names += [row[7]] * (len(signal) - len(names))
    spans = [(name, [*places]) for name, places in itertools.groupby(range(len(names)), names.__getitem__)]
    gestures = [(name, places[0] / RATE_HZ, places[-1] / RATE_HZ) for name, places in spans if name not in ("", "rest")]
    assert len(gestures) == 65
    return np.array(signal), gestures


def count_found(board, trace, erase_every_ms=0):
    """Play the trace, and count the gestures that the board names in time."""
    signal, gestures = trace
    board.play(signal[:1])
    board.wait_for("stored samples")
    board.type([str(erase_every_ms)])
    board.play(signal)
    began_s = board.room.now_s
    board.room.run(gestures[-1][2] + ANSWER_S)
    return sum(
        any(line == name and first_s <= said_s - began_s <= last_s + ANSWER_S for said_s, line in board.lines)
        for name, first_s, last_s in gestures
    )


@pytest.mark.parametrize("gives_rows_once", [False, True], ids=["any reading", "only new readings"])
@pytest.mark.parametrize("period_ms", [0, 1000])
def test_the_sketchs_erases_cost_no_gesture(room, trace, program, period_ms, gives_rows_once):
    # After this boot time, the polls stay at the edge between two rows.
    board = room.plug(program, gives_rows_once=gives_rows_once, boot_us=305_500)
    assert count_found(board, trace, period_ms) >= 60
    assert board.chip.erases > 100 or not period_ms
    assert board.said.count("Gossamer: ") == 1


@pytest.mark.parametrize("gives_rows_once", [False, True], ids=["any reading", "only new readings"])
def test_a_c3_is_fast_enough(room, wand, trace, gives_rows_once):
    board = room.plug(build(wand, HERE / "Gestures.ino", "ESP32C3"), gives_rows_once=gives_rows_once, **C3)
    assert count_found(board, trace) >= 57
    assert "the fleet expects" not in board.said


@pytest.mark.parametrize("period_ms", [2000, 1000])
def test_a_board_that_loses_many_windows_says_why(room, trace, program, period_ms):
    board = room.plug(program, erase_us=400_000)
    assert count_found(board, trace, period_ms) < 57
    assert 1 <= board.said.count("flash") <= 10 and "wiring" not in board.said


def test_a_gap_is_reported_by_its_cause_and_again_after_a_good_time(room, tmp_path):
    library = write_light_library(tmp_path)
    sketch = """bool read(int16_t *level) {
      *level = 1;
      return digitalRead(BOOT_PIN) == HIGH || millis() / 20 % 20 >= 8;
    }
    void setup() { pinMode(BOOT_PIN, INPUT_PULLUP), Gossamer.begin(read); }
    void loop() {}"""
    board = room.plug(build(library, sketch))
    for is_pressed, warnings in (True, 1), (False, 1), (True, 2):
        board.chip.is_pressed = is_pressed
        room.run(100)
        assert board.said.count("often returns false") == board.said.count("are lost") == warnings
    assert re.search(
        r"(39|40) % of the signal", board.said
    )  # Of eight missing in 20, one is bridged, and one more spoiled.


def test_a_silent_sensor_is_still_blamed_on_its_wiring(room, program):
    room.plug(program).wait_for("wiring")
