"""The examples of a fleet that answers with a number run on the stand-in core."""

import re
from pathlib import Path

import pytest

from tests.arduino.building import build, example, needs_core
from tests.arduino.fleets import write_library

pytestmark = [pytest.mark.long, needs_core]

FLEET = """\
name = "plants"

[fleet]
target = "water_ml"
target_range = [0, 400]
features = ["moisture", "celsius"]
ranges = [[0, 100], [0, 40]]
"""
LESSONS = [
    f"{moisture},{celsius},{300 - 3 * moisture + 2.5 * celsius}"
    for moisture in (10, 40, 70, 90)
    for celsius in (5, 15, 25, 35)
]
MISTAKEN = """
void setup() {
  Serial.begin(115200);
  Gossamer.begin();
  const float row[] = {1, 2};
  const bool as_class = Gossamer.teach(row, 3);
  Serial.printf("results %d %d %d\\n", as_class, Gossamer.teachValue(row, NAN), Gossamer.teachValue(row, 3));
}
void loop() { delay(1000); }
"""


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    return write_library(tmp_path_factory.mktemp("water"), FLEET)


def test_a_board_on_a_battery_teaches_one_that_only_listens(room, library):
    mains = room.plug(build(library, example(library)))
    mains.wait_for("runs on channel")
    mains.type(["50,20", "50,20,wet", "50,20,nan"])
    mains.wait_for('"nan" is no finite number')
    assert "unknown, peers" in mains.said and '"wet" is no finite number' in mains.said
    teacher = room.plug(build(library, example(library, "Battery")))
    teacher.wait_for("can sync")
    teacher.type(LESSONS)
    teacher.wait_for("sync: done")
    assert "taught 282.5" in teacher.said
    mains.type(["50,20"])
    mains.wait_for("water_ml = ")
    assert float(re.search(r"water_ml = ([\d.]+)", mains.said)[1]) == pytest.approx(200, abs=8)


def test_the_sketch_of_the_manual_builds_and_answers(room, library):
    page = (Path(__file__).parents[2] / "docs/fleets/rows.md").read_text("utf-8")
    board = room.plug(build(library, re.search(r"<dust_fleet\.h>\n(.*?)```", page, re.DOTALL)[1]))
    board.wait_for("runs on channel")
    board.type(["50,20,120"] * 3)
    room.run(40)
    board.type(["50,20"])
    room.run(1)
    assert float(board.said.split()[-1]) == pytest.approx(120, abs=2)


def test_a_class_is_no_value(room, library, plants):
    board, classifier = (room.plug(build(one, MISTAKEN)) for one in (library, plants))
    board.wait_for("results 0 0 1")
    assert "use teachValue()" in board.said and "target is NaN" in board.said
    classifier.wait_for("results 0 0 0")
    assert "learns classes, not a number" in classifier.said
