"""A sensor that only gives new readings loses no window near the fleet's rate, and a slower one is reported."""

import re

import numpy as np
import pytest

from tests.arduino.building import build, needs_core
from tests.arduino.fleets import write_library

pytestmark = [pytest.mark.long, needs_core]

FLEET = """\
name = "ramp"
model = { kind = "examples" }

[fleet]
classes = ["low", "high"]
labels = "state"
front = { kind = "raw", channels = 1, rate_hz = 119, window = 120, step = 30 }
traces = { counts_per_unit = [1.0] }
"""
SKETCH = """
unsigned sensor_hz;

bool readFloats(float *reading) {
  return stub_read_signal(reading, 1, sensor_hz);
}

bool readCounts(int16_t *counts) {
  float reading = 0;
  const bool isNew = readFloats(&reading);
  *counts = reading;
  return isNew;
}

void setup() {
  char kind;
  sscanf(Serial.readStringUntil('\\n').c_str(), "%c %u", &kind, &sensor_hz);
  if (kind == 'f') Gossamer.begin(readFloats);
  else Gossamer.begin(readCounts);
}

void loop() {
  GossamerAnswer answer;
  if (Gossamer.nextAnswer(answer)) Serial.println(answer.name);
  delay(20);
}
"""
KINDS = ["floats", "integers"]


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ramp")
    (folder / "traces").mkdir()
    readings = (f"{1000 * row / 119:.1f},{row % 1000}" for row in range(2000))
    (folder / "traces/0.csv").write_text("\n".join(["ms,level", *readings, ""]))
    return build(write_library(folder, FLEET), SKETCH)


def run_sensor(room, program, kind, sensor_hz, **hardware):
    """Return a board, and the number of its windows in the 30 s after its first two."""
    board = room.plug(program, gives_rows_once=True, **hardware)
    board.play(np.arange(1000))
    board.type([f"{kind[0]} {sensor_hz}"])
    room.run(2)
    before = len(board.answers)
    room.run(30)
    return board, len(board.answers) - before


@pytest.mark.parametrize("sensor_hz", [104, 118, 120])
@pytest.mark.parametrize("kind", KINDS)
def test_a_sensor_near_the_fleets_rate_loses_no_window(room, program, kind, sensor_hz):
    board, windows = run_sensor(room, program, kind, sensor_hz)
    assert windows == pytest.approx(30 * 119 / 30, abs=1)
    assert board.said.count("Gossamer: ") == 1  # This is the line of its start.


@pytest.mark.parametrize("kind", KINDS)
def test_no_boot_time_makes_a_sensor_of_the_boards_clock_seem_slow(room, program, kind):
    """These times cover one period. After some, the polls stay at the edge between two readings."""
    for boot_us in range(300_000, 308_500, 500):
        board, windows = run_sensor(room, program, kind, 119, boot_us=boot_us)
        assert windows == pytest.approx(119, abs=1), boot_us
        assert board.said.count("Gossamer: ") == 1, boot_us
        board.close()


@pytest.mark.parametrize(("sensor_hz", "is_bridged"), [(80, True), (50, True), (20, False)])
@pytest.mark.parametrize("kind", KINDS)
def test_a_slow_sensor_is_reported_with_its_rate(room, program, kind, sensor_hz, is_bridged):
    board, windows = run_sensor(room, program, kind, sensor_hz)
    assert re.findall(r"(\d+) new readings per second.* (\d+);", board.said) == [(str(sensor_hz), "119")]
    assert windows == pytest.approx(119 if is_bridged else 0, abs=1)
    assert board.said.count("Gossamer: ") == (2 if is_bridged else 3)


@pytest.mark.parametrize("kind", KINDS)
def test_a_sensor_that_dies_gives_no_more_answers_and_is_reported(room, program, kind):
    board, _ = run_sensor(room, program, kind, 118)
    board.play([])
    room.run(0.1)
    answers = len(board.answers)
    board.wait_for("wiring")
    assert len(board.answers) == answers and "per second" not in board.said
