"""Classes are added to a fleet of rows that starts from given weights, as a sketch's fleet does by default."""

from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.replay.replay import replay
from gossamer.spec.constants import Block, Note
from gossamer.spec.image import parse_image
from tests.fleet.school import GIVEN, GivenSchool
from tests.fleet.sensors import notes_of
from tests.messages import mentions

pytestmark = pytest.mark.long


def test_added_classes_are_learned_and_outlive_their_teacher_and_a_further_class(tmp_path):
    with GivenSchool(tmp_path, 2) as school:
        school.upload([*GIVEN, 7, 8], [0, 1])
        school.teach(0, school.pick(15, [7]) + school.pick(15, [8]))
        school.settle()
        assert school.percent(1, GIVEN) >= 85 and school.percent(1, [7, 8]) >= 65

        school.stop(0)
        before = school.answers(1, school.table.test_rows)
        school.upload([*GIVEN[:2], 6, *GIVEN[2:], 7, 8], [1])
        assert np.array_equal(school.answers(1, school.table.test_rows), before)
        school.teach(1, school.pick(15, [6]))
        school.house.run(300_000)
        assert min(school.percent(1, classes) for classes in (GIVEN, [6], [7, 8])) >= 65
        assert not school.said("lack it") and not school.said("is lost")


def test_with_outlines_an_added_class_is_learned_almost_as_well_as_the_given_ones(tmp_path):
    with GivenSchool(tmp_path, 2, is_outlined=True) as school:
        school.upload([7, *GIVEN, 8], [0, 1])
        school.teach(0, school.pick(15, [7]) + school.pick(15, [8]))
        school.settle()
        assert school.percent(1, GIVEN) >= 90 and school.percent(1, [7, 8]) >= 80


@pytest.mark.parametrize("is_outlined", [False, True])
def test_undone_lessons_leave_no_trace_beside_given_weights(is_outlined, tmp_path):
    with GivenSchool(tmp_path, 2, is_outlined) as school:
        school.teach(0, school.pick(6))
        wrong = school.pick(3, [2])
        for row in wrong:
            school.teach(0, [row], as_class=1)
        school.settle()
        assert 1 in school.answers(1, school.table.rows[wrong])
        for _ in wrong:
            school.house.say("undo", 0)
            school.house.run(500)
        for board in range(2):  # A restart before the burst changes nothing.
            school.start(board)
        school.settle()
        assert list(school.answers(1, school.table.rows[wrong])) == [2] * 3 and school.percent(1, GIVEN) >= 90
        assert not school.said("may be lost")


def test_other_given_weights_replace_what_was_learned_although_a_class_is_added(tmp_path):
    with GivenSchool(tmp_path, 1) as school:
        school.teach(0, school.pick(10))
        school.settle()
        school.give(school.table, seed=1)
        school.upload([*GIVEN, 7], [0])
        assert school.said("the weights are reset")


def test_a_new_sketch_rehearses_the_outlines_of_its_tables_and_replays(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert main(["new", "mine", "--from", "arduino"]) == 0
    table = min(path for path in Path("mine/data").iterdir() if path.name != "test.csv")
    table.write_text(table.read_text() + "".join(f"5.{i},3.4,1.55,0.25,setosa\n" for i in range(4)))
    assert main(["fleet", "try", "mine/fleet.toml", "-o", "run"]) == 0
    folder = FleetFolder.read(Path("run"))
    setosa = np.frombuffer(parse_image(folder.image).blocks[Block.OUTLINES], np.uint8, 4, offset=4)
    mean, gain = scaling_of(folder.image)
    assert np.allclose((setosa - 128.0) / gain + mean, [5.006, 3.428, 1.462, 0.246], atol=0.06)  # Fisher's means
    assert notes_of(Path("run/0"), Note.ABSENT) and not notes_of(Path("run/0"), Note.FORMER)
    assert all(board.difference is None for board in replay(folder))


def test_a_build_says_that_boards_keep_their_weights(tmp_path, monkeypatch, capfd):
    monkeypatch.chdir(tmp_path)
    build = ["fleet", "build", "mine/fleet.toml", "--boards=2"]
    assert main(["new", "mine", "--from", "arduino"]) == 0 == main(build)
    file = Path("mine/fleet.toml")
    file.write_text(file.read_text().replace('"virginica"]', '"virginica", "rose"]'))
    capfd.readouterr()
    assert main([*build, "--replace"]) == 0
    assert mentions(capfd.readouterr().out, "keep their weights", "keep their samples")
