"""The states and distances of a watched machine, worked out by hand from SPEC-fleets.md 15.15 and 15.16."""

from types import SimpleNamespace

import numpy as np
import pytest

from gossamer.spec.watching import Watch

LIMIT = 36 * 17  # Of equal samples with 17 features. A score is three times the squared distance from them.


def window(other=0, level=0, bands=(0, 0, 0), tones=(0,), direction=(32, 0)):
    """Return two channels' levels and six bands, the direction, and one feature that is none of these."""
    first, second = [80 * (band in tones) for band in range(6)], [*bands, 0, 0, 0]
    return (128 + np.array([0, *first, level, *second, *direction, other])).astype(np.uint8)


def watch(others=(0,) * 6, step_s=1, percent=100):
    """Every third window is due, and the hold time is two steps."""
    front = SimpleNamespace(window=4 * step_s, step=2 * step_s, rate_hz=2, channels=2, features=17)
    return Watch(front, 2, 2000 * step_s, np.array([window(other) for other in others]), percent)


def states(watch, windows):
    return "".join("NLC"[watch.take(features).state] for features in windows)  # normal, louder, changed


def scores(watch, others):
    return [round(LIMIT * watch.take(window(other)).distance) for other in others]


@pytest.mark.parametrize(("samples", "percent", "limit"), [(8, 100, 1750), (12, 100, 900), (12, 150, 600)])
def test_the_limit_follows_the_samples_spread_and_the_sensitivity(samples, percent, limit):
    """Own scores are 1,400 at both ends and 600 between. Among twelve samples, the ends are beyond the fence."""
    verdict = watch(range(0, 10 * samples, 10), percent=percent).take(window(35, level=3))
    assert (verdict.distance, verdict.level_db) == (pytest.approx((25 + 25 + 225 + 3 * 9) / limit), 1.5)


@pytest.mark.parametrize(
    ("features", "percent", "state"),
    [
        (window(14), 100, "N"),
        (window(15), 100, "C"),
        (window(level=12), 100, "N"),
        (window(level=13), 100, "L"),
        (window(bands=(24, 24, 24)), 100, "C"),
        (window(bands=(24, 25, 24)), 100, "L"),
        (window(tones=(4,)), 100, "C"),  # It rises only by frequency.
        (window(tones=(0, 1)), 100, "C"),  # It rises only by rank.
        (window(tones=(0, 2)), 100, "L"),
        (window(direction=(28, 16)), 25, "N"),  # 29.7 degrees
        (window(direction=(28, 17)), 25, "C"),  # 31.3 degrees
        (window(direction=(26, 17)), 25, "N"),  # Its length is 31.1.
    ],
)
def test_what_a_lasting_window_counts_as(features, percent, state):
    assert states(watch(percent=percent), [features] * 3) == f"NN{state}"


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("..ccc...", "NNNNCCCN"),
        ("cc.cc", "NNNNC"),
        ("lll999888", "NNLLLLLLN"),
        ("lll111000", "NNLLLLLLC"),
        ("ccbbb", "NNNNL"),
        ("bbbccc", "NNLLLC"),
        ("bbbcc...", "NNLLLLLN"),
        ("bbbbbb...", "NNLLLLLLN"),
        ("l." * 6, "N" * 12),
        ("b..b..b.b.b.......", "NNNNNNNNNNLLLLLLLN"),
        ("b.b.b.b" + "." * 16 + "b", "N" * 23 + "L"),
        ("b.b.b.b" + "." * 17 + "b", "N" * 25),
    ],
)
def test_holds_and_bursts(script, expected):
    """The letters are changed, louder and burst. A digit ends a level of 9 or 8, or a rise of 61 or 60."""
    windows = {".": window(), "c": window(20), "l": window(level=13), "b": window(level=20)}
    windows |= {"9": window(level=9), "8": window(level=8)} | {
        last: window(bands=(20, 20, 20 + int(last))) for last in "01"
    }
    assert states(watch(), map(windows.get, script)) == expected


@pytest.mark.parametrize(
    ("others", "last"),
    [
        ((12, 12, 12, 12), 0),  # 71 % of the limit
        ((11, 11, 11, 11), 363),  # 59 %
        ((16, 14, 14, 16), 0),  # 125 %
        ((17, 14, 14, 17), 867),  # 142 %
        ((16, 16, 16, 16), 768),  # The state has changed.
        ((0, 12, 12, 12), 432),
        ((12, 5, 6, 12), 0),
        ((12, 12, 5, 12), 432),
    ],
)
def test_a_due_window_near_the_limit_is_followed_if_the_machine_stays_there(others, last):
    assert scores(watch(), others)[-1] == last


@pytest.mark.parametrize(("before", "young"), [(30, 0), (33, 432 // 3)])
def test_after_the_first_hour_a_followed_sample_is_young_for_five_minutes(before, young):
    assert scores(watch(step_s=100), [0] * before + [12] * 7)[-5:] == [432, young, young, young, 0]


def test_the_129th_followed_sample_replaces_the_first_of_the_closest():
    corners = [window() - 12 * np.pad(np.unpackbits(np.uint8([number])), (1, 8)) for number in range(1, 130)]
    states(board := watch(), [*np.repeat(corners, 3, axis=0), window()])
    assert np.array_equal(board.followed, [corners[-1], *corners[1:-1]])
