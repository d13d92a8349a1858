"""A numeric lesson counts as one row, and two bytes store its features (SPEC.md 16.18)."""

import struct
from pathlib import Path

import numpy as np
import pytest

from gossamer.errors import ExperimentError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import JOURNAL, FleetFolder
from gossamer.fleet.image.image import build_fleet_image, fleet_words, has_same_front
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.traces.targets import full_rows, stored_inputs, stored_rows, stored_targets
from gossamer.fleet.weights.recorded_lessons import stored_samples
from gossamer.spec.constants import Note
from tests.archives import unpack
from tests.fleet.learners.test_quantity_boards import FILE, X, Y, running
from tests.fleet.rehearsed import naming_weights
from tests.fleet.sensors import notes_of
from tests.messages import mentions

FINE = FILE + "feature_bytes = 2\n"
ADAM = '[train]\noptimizer = "adam"\nlr = 0.01\n[schedule]\npolicy = "constant"\n'
REHEARSES, COUNTS_ROWS = 256, 1 << 24


def loaded(folder, text):
    (folder / "fleet.toml").write_text(text)
    return load_fleet(folder / "fleet.toml")


def test_two_bytes_need_a_target_and_make_another_fleet(tmp_path):
    with pytest.raises(ExperimentError, match=r"feature_bytes.*needs fleet\.target"):
        loaded(tmp_path, FINE.replace('target = "lux"\ntarget_range = [904, 1096]', 'classes = ["a", "b"]'))
    coarse, fine = loaded(tmp_path, FILE), loaded(tmp_path, FINE)
    assert (coarse.own.sample_bytes, fine.own.sample_bytes) == (4, 6)
    images = build_fleet_image(coarse), build_fleet_image(fine)
    assert [has_same_front(fine, image) for image in images] == [False, True]
    assert fleet_words(images[0])["model"] != fleet_words(images[1])["model"]


@pytest.mark.long
def test_a_second_byte_holds_what_the_first_rounds_off(tmp_path):
    """A byte's step is 1 / 32, and the second byte's 1 / 8192."""
    x = np.array([(1 + 5 / 8192, -1 - 100 / 8192), (-9, 9)])
    with running(tmp_path, text=FINE) as boards:
        boards.teach(0, x, [1000, 1008])
        boards.wait(1)
    expected = [[160, 96, 0, 128, 133, 28], [0, 255, 0, 129, 0, 255]]
    assert [list(row) for _, row in stored_samples(boards.boards[0].folder / JOURNAL)] == expected
    on_pc = stored_rows(full_rows(x, np.array([1000, 1008])), boards.scaling, 2)
    assert on_pc.tolist() == expected and stored_targets(on_pc, boards.scaling).tolist() == [1000, 1008]
    assert stored_inputs(on_pc, boards.scaling)[0].tolist() == x[0].tolist()


@pytest.mark.long
@pytest.mark.parametrize(("text", "error"), [(FILE, 0.45), (FINE, 0)], ids=["one byte", "two bytes"])
def test_a_set_point_is_learned_where_it_lies(tmp_path, text, error):
    """One byte stores both set points 0.015 too low, and the target rises by 30 per unit."""
    x = np.column_stack([np.resize([-0.985, 1.015], 300), X[:300, 1]])
    with running(tmp_path, text=text + "[model]\nlayers = [2, 1]\n") as boards:
        boards.teach(0, x, 1000 + 30 * x[:, 0])
        boards.wait(60)
        answers = [value for *_, value in boards.do(0, "p -0.985 0", "p 1.015 0")]
    assert np.mean(answers) == pytest.approx(1000.45 + error, abs=0.05)


@pytest.mark.long
def test_boards_drop_rows_of_another_size_and_say_so(tmp_path):
    with running(tmp_path) as boards:
        boards.teach(0, X[:5], Y[:5])
        boards.wait(5)
    (tmp_path / "run/0/experiment.bin").write_bytes(build_fleet_image(loaded(tmp_path, FINE)))
    with running(tmp_path, text=FINE) as boards:
        assert mentions(boards.log, "the samples are dropped")


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "rows"), [(FILE, 400), (FINE + ADAM, 400), (FILE, 80)], ids=["default", "adam", "few rows"]
)
def test_single_lessons_do_no_harm_while_the_teacher_is_off(tmp_path, text, rows):
    fleet = loaded(tmp_path, text)
    (tmp_path / "run").mkdir()
    FleetFolder.write(tmp_path / "run", fleet, build_fleet_image(fleet), 3)
    with running(tmp_path, 3, text) as boards:
        boards.teach(0, X[:rows], Y[:rows])
        boards.wait(90)
        boards.switch_off(0)
        errors = [boards.rmse(2)]
        for line in f"t 1 1 {1017 + 19 * 32}", "u", "t 1 1 1017":
            boards.do(1, line)
            boards.wait(100)
            errors.append(boards.rmse(2))
    assert len(set(errors)) > 2 and max(errors) < 1.1 * errors[0] < 5
    assert {(one.difference, one.rounds > 0) for one in replay(FleetFolder.read(tmp_path / "run"))[:2]} == {
        (None, True)
    }


@pytest.mark.long
def test_many_lessons_still_move_the_answers_by_their_share(tmp_path):
    with running(tmp_path, 3) as boards:
        boards.teach(0, X[:200], Y[:200])
        boards.wait(90)
        boards.switch_off(0)
        boards.teach(1, X[200:300], Y[200:300] + 60)
        boards.wait(90)
        assert boards.rmse(2) == pytest.approx(60 / 3, rel=0.3)


@pytest.mark.long
@pytest.mark.parametrize(("counts", "counted"), [((30, 0, 9, 3), 40), ((0, 500, 0, 0), 128)])
def test_starting_weights_count_for_no_more_rows_than_they_saw(tmp_path, counts, counted):
    fleet = naming_weights(loaded(tmp_path, FILE))
    outlines = dict.fromkeys(fleet.own.classes, np.full((4, 4), 128, np.uint8))
    trained_on = TrainedOn(dict(zip(fleet.own.classes, counts, strict=True)))
    scaling, weights = np.ones((2, 4), np.float32), np.zeros(fleet.rules.network.parameters, np.float32)
    image = build_fleet_image(fleet, scaling=scaling, given=weights, outlines=outlines, trained_on=trained_on)
    with running(tmp_path, image=image) as boards:
        boards.teach(0, X[:10], Y[:10] - 1000)
        boards.wait(60)
    (attendance,) = struct.unpack_from("<f", notes_of(boards.boards[0].folder, Note.ROUND)[-1], 20)
    assert attendance == pytest.approx(10 / (10 + counted))


@pytest.mark.long
def test_boards_of_an_earlier_release_replay_and_keep_what_they_learned(tmp_path):
    unpack(Path(__file__).parents[2] / "stored/fleet-absent-values.tar.gz", tmp_path)
    (flags,) = struct.unpack_from("<I", notes_of(tmp_path / "run/1", Note.ROUND)[-1], 8)
    assert flags & (REHEARSES | COUNTS_ROWS) == REHEARSES
    assert {(one.difference, one.rounds > 0) for one in replay(FleetFolder.read(tmp_path / "run"))} == {(None, True)}
    text = (tmp_path / "fleet.toml").read_text()
    assert build_fleet_image(load_fleet(tmp_path / "fleet.toml")) == (tmp_path / "run/experiment.bin").read_bytes()
    with running(tmp_path, 2, text) as boards:
        assert [value for *_, value in boards.do(1, "p 1 1", "p -1 0")] == [1018.27148, 968.631287]
    assert [len(stored_samples(board.folder / JOURNAL)) for board in boards.boards] == [60, 2]
