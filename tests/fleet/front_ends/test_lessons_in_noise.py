"""Beside a fan, the speech model tells whether a lesson holds a word, and not loudness alone (SPEC.md 15.19)."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray
from scipy.signal import lfilter

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.given_examples import given_rows
from gossamer.fleet.image.recordings import measure_scaling
from gossamer.spec.constants import Lesson
from gossamer.spec.lessons import lesson_window
from tests.fleet.image.test_built_in_speech import commands
from tests.fleet.image.test_typed import FLEET
from tests.fleet.sensing import RATE_HZ, STEP, Probe, beep, fleet_of
from tests.fleet.trial.test_first_lessons import clips

pytestmark = pytest.mark.long

OK = 0
TIME_S = np.arange(8 * RATE_HZ) / RATE_HZ
REACH = 38  # A label about the last 3 s reaches so many windows.
WORD_S = 5.6  # The middle of the word.
WORD_WINDOW = 62  # The window from 4.96 to 6.24 s has the word in its middle.
Audio = NDArray[np.float64]


def fan(level: float, seed: int = 0) -> Audio:
    """Return the rush of a fan with this RMS."""
    rush = lfilter([1], [1, -0.8], np.random.default_rng(seed).normal(size=len(TIME_S)))
    return np.asarray(level * rush / rush.std())


def hum(level: float) -> Audio:
    return np.sqrt(2) * level * np.sin(2 * np.pi * 120 * TIME_S)


def gust(level: float, at_s: float) -> Audio:
    """Return a rumble that swells and fades within about two seconds, as when a fan swings past the microphone."""
    rumble = lfilter([1], [1, -1.9, 0.9025], np.random.default_rng(1).normal(size=len(TIME_S)))
    return np.asarray(level * rumble / rumble.std() * np.exp(-(((TIME_S - at_s) / 0.7) ** 2)))


def placed(clip: Audio) -> Audio:
    first = round(WORD_S * RATE_HZ) - len(clip) // 2
    return np.pad(clip, (first, len(TIME_S) - first - len(clip)))


def taught_window(sound: Audio, folder: Path, fleet: Fleet | None = None) -> int | None:
    """Return the window that a board stores for a label after a sound, and check that numpy chooses the same."""
    fleet = fleet or fleet_of(folder, 'kind = "words", file = "english_2"', None, "fleet.unknown_below=0.73")
    probe = Probe(fleet, measure_scaling(fleet, {}))
    probe.feed(sound.clip(-32768, 32767).astype(np.int16), STEP)
    is_accepted = probe.board.probe_label(0, 3000) == OK
    assert probe.board.probe_lesson() == (Lesson.TAUGHT if is_accepted else Lesson.SILENT)
    stored = probe.samples()[0][1] if is_accepted else None
    windows = np.array(probe.windows, np.uint8)
    lively = np.array(probe.lively, np.float32)
    texts = [text for label, text in given_rows(fleet).wordings if label == 0]
    assert stored == lesson_window(windows, lively, REACH, is_speech=True, texts=texts)
    return stored


@pytest.mark.parametrize(
    "noise", [fan(10), fan(300) + hum(4000), fan(300) + hum(2500) + gust(9000, 6.8)], ids=["quiet", "hum", "gust"]
)
def test_a_word_is_taught_although_the_fan_is_louder(noise: Audio, tmp_path: Path) -> None:
    for clip, _ in commands("jackson", 1):
        stored = taught_window(placed(clip) + noise, tmp_path)
        assert stored is not None and abs(stored - WORD_WINDOW) <= 6, "the middle of the word is well inside"


@pytest.mark.parametrize("noise", [fan(1000), fan(1000) + gust(4000, 6)], ids=["steady", "gust"])
def test_a_lesson_of_only_the_fan_is_refused(noise: Audio, tmp_path: Path) -> None:
    assert taught_window(noise, tmp_path) is None


def test_a_loud_sound_that_is_no_word_is_still_taught(tmp_path: Path) -> None:
    rustle = fan(2500, seed=2)[: RATE_HZ // 2]
    for clip in rustle, beep(700).astype(np.float64):
        assert taught_window(placed(clip) + fan(100), tmp_path) == pytest.approx(WORD_WINDOW, abs=1)


@pytest.mark.parametrize(("wording", "expected"), [("computer", WORD_WINDOW), ("open the blinds", WORD_WINDOW + 15)])
def test_a_cough_gives_way_only_to_a_window_that_fits_the_text(wording: str, expected: int, tmp_path: Path) -> None:
    (tmp_path / "typed.toml").write_text(f'{FLEET}classes = ["{wording}", "jarvis"]\ntyped = true\n')
    cough = np.roll(placed(fan(9000, seed=2)[: RATE_HZ // 2]), 15 * STEP)
    sound = placed(clips("computer")[0]) + cough + fan(10)
    assert taught_window(sound, tmp_path, load_fleet(tmp_path / "typed.toml")) == pytest.approx(expected, abs=4)
