"""Boards learn a numeric target from `gossamer_add_value`, and answer in its units (SPEC.md 16.18)."""

import math
import os
from contextlib import contextmanager
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import JOURNAL
from gossamer.fleet.image.image import build_fleet_image, scaling_of
from gossamer.fleet.image.outlines import outline_of
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.traces.playing import idle_trace
from gossamer.fleet.traces.targets import for_outlines, full_rows, ranges_of, stored_rows
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.fleet.weights.recorded_lessons import stored_samples
from gossamer.spec.constants import Note
from tests.archives import unpack
from tests.messages import mentions

pytestmark = pytest.mark.long

OK, BAD_LABEL, BAD_INPUT, NO_USE, UNKNOWN = 0, 3, 4, 5, 255
# The target's mean is 1000, and its spread 32, so its code is 32768 + 32 * (target - 1000).
FILE = """\
name = "values"
[fleet]
target = "lux"
target_range = [904, 1096]
features = 2
ranges = [[-3, 3]]
unknown_beyond = 4
keep = 400
"""
X = np.random.RandomState(0).uniform(-2, 2, (500, 2)).round(3)
Y = 1000 + 20 * X[:, 0] + 10 * X[:, 1] ** 2 - 13  # A line would miss this by 12.
TESTS = slice(400, None)


class Boards(Air):
    def start(self, board):
        os.environ["VALUES_SCRIPT"] = str(board.folder / "script")
        super().start(board)

    def wait(self, seconds):
        texts = [event.text for event in self.run(self.ms + round(1000 * seconds)) if event.kind == Line.TEXT]
        self.log += texts

    def do(self, board, *lines):
        """Return the error, the label and the value of each call."""
        script, first = self.boards[board].folder / "script", len(self.log)
        script.write_text("".join(f"{line}\n" for line in lines))
        while script.exists():
            self.wait(0.5)
        results = (text.split()[-3:] for text in self.log[first:] if "app: result" in text)
        return [(int(error), int(label), float(value)) for error, label, value in results]

    def teach(self, board, x, y):
        assert {error for error, *_ in self.do(board, *(f"t {a} {b} {c}" for (a, b), c in zip(x, y, strict=True)))} == {
            OK
        }

    def rmse(self, board):
        answers = np.array([value for *_, value in self.do(board, *(f"p {a} {b}" for a, b in X[TESTS]))])
        return math.sqrt(np.mean((answers - Y[TESTS]) ** 2))

    def switch_off(self, *boards):
        for board in boards:
            self.stop(self.boards[board])
        self.wait(200)


@contextmanager
def running(folder, count=1, text=FILE, image=None):
    (folder / "fleet.toml").write_text(text)
    fleet = load_fleet(folder / "fleet.toml")
    program, image = build_board(Path(__file__).with_name("values_app.c")), image or build_fleet_image(fleet)
    boards = Boards(program, image, bytes(32), [idle_trace("0", fleet)] * count, folder / "run")
    boards.log, boards.scaling, boards.idle_step_ms = [], scaling_of(image), 1000
    with boards:
        boards.wait(2)
        yield boards


def test_a_target_takes_two_bytes_and_its_range_is_the_label(tmp_path):
    codes = {-24: 0, 978.375: 32076, 978.4: 32077, 999.98: 32767, 1000: 32768, 1021.56: 33458, 1021.6: 33459}
    codes[2023.96] = 65535
    with running(tmp_path) as boards:
        boards.teach(0, [(1, -9)] * len(codes), list(codes))
        boards.wait(1)
    expected = [bytes([160, 0, code % 256, code // 256]) for code in codes.values()]
    labels = [0, 0, 1, 1, 2, 2, 3, 3]
    assert stored_samples(boards.boards[0].folder / JOURNAL) == list(zip(labels, expected, strict=True))
    on_pc = stored_rows(full_rows(np.array([(1, -9)] * len(codes)), np.array(list(codes))), boards.scaling)
    assert list(map(bytes, on_pc)) == expected and ranges_of(on_pc).tolist() == labels


@pytest.mark.parametrize(
    ("line", "error", "words"),
    [
        ("t 0 0 nan", BAD_LABEL, "target is NaN or infinite"),
        ("t 0 0 2024", BAD_LABEL, "target is over 32 standard deviations"),
        ("t 0 0 -24.1", BAD_LABEL, "target is over 32 standard deviations"),
        ("t 0 inf 1000", BAD_INPUT, "2nd value is NaN"),
        ("t 0 0 0 1000", BAD_INPUT, "3 values is refused; pass 2"),
        ("c 0 0", NO_USE, "call gossamer_add_value"),
        ("b", 2 * NO_USE, "result"),
    ],
)
def test_a_wrong_lesson_is_refused_and_explained(tmp_path, line, error, words):
    with running(tmp_path) as boards:
        assert boards.do(0, line)[0][0] == error and mentions(boards.log, words)
        boards.wait(1)
    assert stored_samples(boards.boards[0].folder / JOURNAL) == []


def test_a_classifier_refuses_a_value(tmp_path):
    text = FILE.replace('target = "lux"\ntarget_range = [904, 1096]', 'classes = ["a", "b"]')
    with running(tmp_path, text=text) as boards:
        assert boards.do(0, "t 0 0 1")[0][0] == NO_USE and mentions(boards.log, "call gossamer_add_row")


def test_a_few_similar_lessons_are_learned_and_only_familiar_rows_get_a_value(tmp_path):
    def is_unknown(line):
        [(_, label, value)] = boards.do(0, line)
        return label == UNKNOWN and math.isnan(value)

    with running(tmp_path) as boards:
        assert is_unknown("p 0 0")
        boards.teach(0, X[:6], [1040.5] * 6)  # All lie in one range.
        boards.wait(60)
        assert boards.do(0, f"p {X[0, 0]} {X[0, 1]}") == [(OK, 0, pytest.approx(1040.5, abs=3))]
        assert not mentions(boards.log, "clipped")
        at_edge, beyond = boards.do(0, "p 4 0", "p 5.6 0")
        assert at_edge == beyond and at_edge[1] == 0 and mentions(boards.log, "1st value", "clipped")
        assert boards.do(0, "p -4 0") == boards.do(0, "p -5 0") != boards.do(0, "p -3.99 0")
        assert is_unknown("p 5.7 0") and is_unknown("p nan 0") and is_unknown("p 0 -50")
        boards.teach(0, [(0, -50)], [1040.5])
        boards.wait(60)
        assert not is_unknown("p 0 -50") and is_unknown("p 50 0")


def test_a_few_noisy_lessons_are_not_learned_by_heart(tmp_path):
    random = np.random.RandomState(1)
    x = random.randn(140, 8).clip(-3, 3).round(2)
    rows = [" ".join(map(str, row)) for row in x]
    truths = 1000 + 10 * x[:, 0]
    taught = truths[:40] + 30 * random.randn(40)
    with running(tmp_path, text=FILE.replace("features = 2", "features = 8")) as boards:
        boards.do(0, *(f"t {row} {value}" for row, value in zip(rows[:40], taught, strict=True)))
        boards.wait(60)
        answers = np.array([value for *_, value in boards.do(0, *(f"p {row}" for row in rows[40:]))])
    line = np.linalg.lstsq(np.c_[x[:40], np.ones(40)], taught, rcond=None)[0]
    assert np.linalg.norm(answers - truths[40:]) < np.linalg.norm(x[40:] @ line[:8] + line[8] - truths[40:])


def test_a_curve_survives_its_teachers_and_one_sided_lessons_and_an_undo(tmp_path):
    order = np.argsort(Y[:400])
    with running(tmp_path, 4) as boards:
        for board, rows in enumerate(np.array_split(order, 2)):  # Neither teacher knows the other's values.
            boards.teach(board, X[rows], Y[rows])
        boards.wait(90)
        assert boards.rmse(3) < 1.5
        boards.switch_off(0, 1)
        boards.teach(2, X[order[:60]], Y[order[:60]])
        boards.wait(90)
        assert boards.rmse(3) < 2
        boards.teach(2, X[:1], Y[:1] + 10)
        boards.wait(90)
        boards.do(2, "u")
        boards.wait(90)
        assert boards.rmse(3) < 2 and mentions(boards.log, "the last lesson is undone")
    assert not mentions(boards.log, "class")
    stored = stored_rows(full_rows(X[order[:200]], Y[order[:200]]), boards.scaling)
    absent = [one.data for one in read_journal(boards.boards[2].folder / JOURNAL).entries if one.kind is Note.ABSENT]
    assert outline_of(for_outlines(stored[ranges_of(stored) == 0])).tobytes() in absent[-1]


def test_a_miscalibrated_board_is_forgotten_while_the_other_teacher_is_off(tmp_path):
    with running(tmp_path, 3) as boards:
        boards.teach(0, X[:200], Y[:200])
        boards.teach(1, X[200:400], Y[200:400] + 60)
        boards.wait(90)
        assert 25 < boards.rmse(2) < 35
        boards.switch_off(0)
        boards.do(2, "f 1")
        boards.wait(150)
        assert boards.rmse(2) < 15  # The outlines are all that is left of the right lessons.


def test_a_stored_board_keeps_its_targets_and_its_weights(tmp_path):
    unpack(Path(__file__).parents[2] / "stored/fleet-values.tar.gz", tmp_path)
    with running(tmp_path, image=(tmp_path / "run/0/experiment.bin").read_bytes()) as boards:
        assert boards.rmse(0) < 2
    samples = stored_samples(boards.boards[0].folder / JOURNAL)
    codes = sorted(int.from_bytes(features[2:], "little") for _, features in samples)
    assert codes == pytest.approx(sorted(32768 + 32 * (Y[:200] - 1000)), abs=0.51)


def test_wild_lessons_do_not_make_training_diverge(tmp_path):
    with running(tmp_path, text=FILE + "[train]\nlr = 0.2") as boards:
        boards.teach(0, [(3.9, 3.9), (-3.9, -3.9)] * 10, [1960, 40] * 10)
        boards.wait(60)
        assert [value for *_, value in boards.do(0, "p 3.9 3.9", "p -3.9 -3.9")] == pytest.approx([1960, 40], abs=60)
