"""Which spoken commands a board obeys (SPEC.md 15.22); the C is in gs_typed.c and gs_commands.h."""

from __future__ import annotations

from collections.abc import Sequence
from enum import IntEnum
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.given import CommandRules, Row
from gossamer.spec.spotting import UNKNOWN
from gossamer.spec.wordings import Guess, decide, fit, further_wordings, refine

AWAKE_MS: Final = 5000


class Verdict(IntEnum):
    """Whether a window may stand for its likeliest class, as in gossamer_verdict_t."""

    CLEAR = 0
    UNSURE = 1
    RIVAL = 2
    WAKE = 3


class Listener:
    """A board with wordings, samples and the block COMMANDS."""

    def __init__(self, wordings: Sequence[Row], samples: Sequence[Row], rules: CommandRules) -> None:
        # No sample has the label UNKNOWN, so those texts follow the taught wordings.
        prototypes = refine([*wordings, *((UNKNOWN, text) for text in (*rules.rivals, *rules.wake_words))], samples)
        rivals_end = len(wordings) + len(rules.rivals)
        self._wordings = prototypes[: len(wordings)]
        self._rivals = prototypes[len(wordings) : rivals_end]
        self._wake_words = prototypes[rivals_end:]
        self._further = further_wordings(wordings, samples)
        self._margin = np.float32(rules.margin)

    def judge_texts(self, windows: NDArray[np.uint8], earlier: int) -> NDArray[np.uint8]:
        """Return the verdict [n - earlier] on the nearest text in each run of a sensor's windows."""
        all_means, _ = fit([*self._wordings, *self._rivals], windows, earlier)
        means, rival_means = np.split(all_means, [len(self._wordings)], axis=1)
        labels = np.array([wording.label for wording in self._wordings])
        least = means.min(axis=1)
        other = means.min(axis=1, where=labels != labels[means.argmin(axis=1), None], initial=2)
        reasons = [(rival_means < least[:, None]).any(axis=1), other - least < self._margin]
        return np.select(reasons, [Verdict.RIVAL, Verdict.UNSURE], Verdict.CLEAR).astype(np.uint8)

    def wake_distances(self, windows: NDArray[np.uint8], earlier: int) -> NDArray[np.float32]:
        """Return the wake word's distance [n - earlier] from each run of windows. It is infinite without one."""
        distances = np.full(len(windows) - earlier, np.inf, np.float32)
        for word in self._wake_words:
            _, greatest = fit([word], windows, earlier)
            distances = np.minimum(distances, greatest[:, 0] * (word.scale if earlier else np.float32(1)))
        return distances

    def guess(self, windows: Sequence[bytes], taught: Guess | None) -> tuple[Guess, Verdict]:
        """Return the answer to the last of the windows that count. `taught` is as for `decide`."""
        rows = np.array([list(window) for window in windows], np.uint8)
        guess = decide(self._wordings, windows, taught, self._further) if self._wordings else taught
        assert guess is not None
        if (distance := self.wake_distances(rows, len(rows) - 1)[0]) < guess.distance:
            return guess._replace(distance=distance), Verdict.WAKE
        if guess is taught or guess != decide(self._wordings, windows, taught):
            return guess, Verdict.CLEAR
        return guess, Verdict(self.judge_texts(rows, len(rows) - 1)[0])


def heard_awake(ms: NDArray[np.int64], verdicts: NDArray[np.uint8], span_ms: int) -> NDArray[np.bool_]:
    """Tell which utterances [n] are meant for a board with a wake word, given the best window of each."""
    is_meant = np.zeros(len(ms), np.bool_)
    until_ms = -1
    for place, (now_ms, verdict) in enumerate(zip(ms.tolist(), verdicts.tolist(), strict=True)):
        if verdict == Verdict.WAKE or now_ms < until_ms:
            is_meant[place] = True
            until_ms = now_ms if verdict == Verdict.CLEAR else now_ms + AWAKE_MS + span_ms
    return is_meant
