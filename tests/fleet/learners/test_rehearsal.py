"""The rows that a board rehearses, and their targets (SPEC.md 16.11, 16.13)."""

from functools import cache
from pathlib import Path

import numpy as np
import pytest
from scipy.special import softmax

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.native import FAST, FIRMWARE, core_sources, shared_library
from tests.fleet.rehearsed import naming_weights

_CDEF = """
void draw_rows(const uint8_t *, uint32_t, uint32_t, uint8_t *);
uint32_t draw_batches(const uint8_t *, size_t, const uint8_t *, uint32_t, float, uint32_t, uint16_t,
                      uint32_t, uint8_t *, float *);
"""
REHEARSES, TRUSTS_GIVEN, COUNTS_ROWS = 256, 32768, 1 << 24
BATCH, STAND_INS = 8, 6
FLEET = f"""name = "f"
[model]
bursts = true
layers = [33, 3]
[train]
batch = {BATCH}
[fleet]
classes = ["a", "b", "rest"]
front = {{ kind = "motion", channels = 1, rate_hz = 50, window = 32, step = 4, shape = true }}
"""
EVENTS = 'fleet.labels="event"', 'fleet.background="rest"'
CENTRES = {"a": 80, "b": 180}


@cache
def library():
    flags = (*FAST, *(f"-I{FIRMWARE / name}" for name in ("fleet", "fleet/include", "port/bare")))
    return shared_library("rehearsal", [*core_sources(), Path(__file__).with_name("rehearsal.c")], _CDEF, flags)


class Batches:
    """The batches of a board with one lesson, whose starting weights are one dense layer. Its outlines are points.

    The present weights differ only in the bias of `rest`, which has no outline.
    """

    def __init__(
        self,
        folder,
        flags=REHEARSES | TRUSTS_GIVEN,
        options=('fleet.labels="state"',),
        samples=(),
        rest_bias=-100,
        rests=0,
        absent=0,
    ):
        (file := folder / "fleet.toml").write_text(FLEET)
        fleet = naming_weights(load_fleet(file, options))
        width = fleet.own.front.features
        matrix = np.random.default_rng(1).normal(0, 0.1, (3, width)).astype(np.float32)
        self.lesson = np.arange(1, width + 1, dtype=np.uint8)
        image = build_fleet_image(
            fleet,
            scaling=np.ones((2, width), np.float32),
            given=np.concatenate([matrix.ravel(), np.zeros(3, np.float32)]),
            outlines={name: np.uint8([[at], [128], [128], [0]]).repeat(width, 1) for name, at in CENTRES.items()},
            trained_on=TrainedOn({"a": 9, "b": 100}, {name: np.full((1, width), at, np.uint8) for name, at in samples}),
        )
        rows, targets = np.empty((500, BATCH, width), np.uint8), np.empty((500, BATCH, 3), np.float32)
        ffi, lib = library()
        buffers = ffi.from_buffer(rows), ffi.from_buffer("float[]", targets)
        assert (
            lib.draw_batches(
                image, len(image), self.lesson.tobytes(), flags, rest_bias, rests, absent, len(rows), *buffers
            )
            == BATCH
        )
        self.rows, self.targets = rows[:, :STAND_INS].reshape(-1, width), targets[:, :STAND_INS].reshape(-1, 3)
        self.lessons = rows[:, STAND_INS:].reshape(-1, width)
        assert (targets[:, STAND_INS:] == [1, 0, 0]).all()
        self.answers = softmax((self.rows - 128.0) / 32 @ matrix.T, axis=1)
        self.is_blend = np.ptp(self.rows, axis=1) > 0


def test_drawn_rows_have_the_mean_and_the_covariance_of_their_outline() -> None:
    ffi, lib = library()
    mean = np.array([100, 120, 140, 60, 128])
    axes = np.array([[20, -10, 0, 0, 0], [0, 5, 15, 0, 0]])
    spread = np.array([0, 4, 10, 20, 60])
    outline = np.vstack([mean, axes + 128, spread]).astype(np.uint8)
    rows = np.empty((1_000_000, len(mean)), np.uint8)
    lib.draw_rows(ffi.from_buffer(outline), len(mean), len(rows), ffi.from_buffer(rows))

    np.testing.assert_allclose(rows.mean(axis=0), mean, atol=0.25)
    # The noise is uniform within twice the spread. Rounding towards 0 takes about the spread off its variance.
    noise_variance = (2 * spread) ** 2 / 3 - spread
    np.testing.assert_allclose(np.cov(rows.T), axes.T @ axes + np.diag(noise_variance), rtol=0.02, atol=5)


def test_the_starting_weights_alone_give_the_targets_of_their_outlines(tmp_path):
    batches = Batches(tmp_path)
    np.testing.assert_allclose(batches.targets, batches.answers, atol=1e-5)
    points, counts = np.unique(batches.rows, return_counts=True)
    assert points.tolist() == [80, 180] and counts / counts.sum() == pytest.approx([0.5, 0.5], abs=0.03)
    assert (batches.lessons == batches.lesson).all()


def test_each_outline_of_the_image_weighs_as_much_as_32_samples_of_an_absent_teacher(tmp_path):
    points, counts = np.unique(Batches(tmp_path, absent=16).rows, return_counts=True)
    assert points.tolist() == [30, 80, 180] and counts / counts.sum() == pytest.approx([0.2, 0.4, 0.4], abs=0.03)


def test_a_plan_of_earlier_firmware_takes_half_of_each_target_from_the_label(tmp_path):
    batches = Batches(tmp_path, REHEARSES, EVENTS, samples=[("a", 10)])
    assert not batches.is_blend.any() and set(batches.rows[:, 0]) == {80, 180}
    labels = np.eye(3)[(batches.rows[:, 0] == 180).astype(int)]
    np.testing.assert_allclose(batches.targets, (batches.answers + labels) / 2, atol=1e-5)
    assert (batches.lessons == batches.lesson).all()


def test_with_events_every_second_stand_in_is_a_noisy_blend(tmp_path):
    batches = Batches(tmp_path, options=EVENTS, rest_bias=3)
    np.testing.assert_allclose(batches.targets, batches.answers, atol=1e-5)
    blends = batches.rows[batches.is_blend]
    assert len(blends) / len(batches.rows) == pytest.approx(0.5, abs=0.03)
    assert np.ptp(blends, axis=1).max() == 2 * 39
    # Half of the partners are of the other class. A blend goes up to seven tenths of the way to it, from either side.
    centres = (blends.min(axis=1).astype(int) + blends.max(axis=1)) / 2
    assert np.mean((centres > 110) & (centres < 150)) == pytest.approx(0.5 * 4 / 7, abs=0.03)


def test_samples_replace_the_outlines_and_bring_their_labels(tmp_path):
    batches = Batches(tmp_path, samples=[("a", 100), ("rest", 150)], rest_bias=3)
    assert set(batches.rows.flat) == {100, 150}
    labels = np.eye(3)[np.where(batches.rows[:, 0] == 150, 2, 0)]
    np.testing.assert_allclose(batches.targets, (batches.answers + labels) / 2, atol=1e-5)


def test_samples_of_events_are_half_of_the_rows_and_bring_no_labels(tmp_path):
    batches = Batches(tmp_path, options=EVENTS, samples=[("a", 100), ("rest", 150)])
    points, counts = np.unique(batches.rows[~batches.is_blend], return_counts=True)
    assert points.tolist() == [80, 100, 150, 180] and counts / counts.sum() == pytest.approx([0.25] * 4, abs=0.04)
    np.testing.assert_allclose(batches.targets, batches.answers, atol=1e-5)


def test_the_course_of_an_event_is_shifted_by_up_to_two_of_its_parts(tmp_path):
    batches = Batches(tmp_path, options=EVENTS)
    others, course = batches.lesson[:-16].tolist(), [128, 128, *batches.lesson[-16:], 128, 128]
    assert {tuple(row) for row in batches.lessons} == {(*others, *course[at : at + 16]) for at in range(5)}


@pytest.mark.parametrize(("lessons", "leeway"), [(3, 0.5), (24, 0.25), (40, 0)])
def test_a_class_with_few_lessons_and_no_outline_keeps_part_of_its_present_probability(lessons, leeway, tmp_path):
    batches = Batches(tmp_path, rest_bias=3, rests=lessons)
    kept = softmax(np.log(batches.answers) + np.array([0, 0, 3]), axis=1) * [0, 0, leeway]
    np.testing.assert_allclose(batches.targets, batches.answers * (1 - kept[:, 2:]) + kept, atol=1e-5)


@pytest.mark.parametrize(("flag", "weights"), [(0, [20, 32, 32]), (COUNTS_ROWS, [20, 9, 32])])
def test_an_outline_stands_for_no_more_samples_than_the_weights_saw(flag, weights, tmp_path) -> None:
    rows = Batches(tmp_path, REHEARSES | TRUSTS_GIVEN | flag, absent=20).rows
    shares = [np.mean(rows[:, 0] == at) for at in (30, *CENTRES.values())]
    assert shares == pytest.approx(np.divide(weights, sum(weights)), abs=0.03)
