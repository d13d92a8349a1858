"""Draw batches of windows: commands with their texts, and talk and noise that must resemble no command."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Final

import numpy as np
import torch
from torch import Tensor

from gossamer.extras.speech.cuts import UNITS_MAX, Cuts
from gossamer.extras.speech.network import UNIT_FRAMES, WINDOW
from gossamer.extras.speech.rooms import Rooms, chance, uniform
from gossamer.extras.speech.spectra import LINES, Spectra, band_weights
from gossamer.extras.speech.twins import Twins

_SINGLE_PAIRS, _JOINED_PAIRS, _UNPAIRED = 28, 28, 40
PAIRS: Final = _SINGLE_PAIRS + _JOINED_PAIRS  # commands of a batch that a second speaker says too
COMMANDS, TALK, NOISES = 2 * PAIRS + _UNPAIRED, 32, 8  # windows of a batch
_IN_TALK: Final = 16  # windows of talk that contain one of the batch's commands
_SHORT_FRAMES: Final = 55  # of a cut that is joined to another
_IN_TALK_FRAMES: Final = 70  # of a cut that leaves room for the words around it
_OTHER_TEXTS: Final = 384
_VOICES: Final = 512
_TIME: Final = torch.arange(WINDOW)


@dataclass(frozen=True)
class Batch:
    """Hold windows of commands, talk and noise, in that order. The first PAIRS commands recur as the last ones."""

    levels: Tensor  # [windows, WINDOW, BANDS]
    units: Tensor  # [COMMANDS + TALK, guesses]; -1 where unknown
    texts: Tensor  # those of the commands, and then others


class Examples:
    """Draw from torch's global generator."""

    def __init__(self, spectra: Spectra, cuts: Cuts, noise: Spectra, far: float = 0) -> None:
        self.spectra, self._noise, self._rooms = spectra, noise, Rooms(far)
        self._frames, self._texts = torch.from_numpy(cuts.frames), torch.from_numpy(cuts.texts)
        self._units = torch.from_numpy(cuts.units)
        self._twins = Twins(cuts)
        short = (cuts.frames[:, 2] - cuts.frames[:, 1] <= _SHORT_FRAMES) & (cuts.texts[:, UNITS_MAX // 2] == 0)
        self._any, self._paired, self._short = (
            torch.from_numpy(np.cumsum(cuts.weights * (own + 1e-9)))
            for own in (1, self._twins.exist, self._twins.exist & short)
        )
        self._bands = torch.from_numpy(band_weights())
        self._voices = torch.stack([_warped(self._bands) for _ in range(_VOICES)])

    def draw(self) -> Batch:
        """Return the next batch."""
        single, first = drawn(self._paired, _SINGLE_PAIRS), drawn(self._short, _JOINED_PAIRS)
        second, other = nearby(self._short, first), self._twins.of
        alone = self._single(torch.cat([single, drawn(self._any, _UNPAIRED), other(single)]))
        joined = self._joined(torch.cat([first, other(first)]), torch.cat([second, other(second)]))
        commands, units, texts = (
            torch.cat([two[:_JOINED_PAIRS], one[:-_SINGLE_PAIRS], two[_JOINED_PAIRS:], one[-_SINGLE_PAIRS:]])
            for one, two in zip(alone, joined, strict=True)
        )
        parts = zip(self._in_talk(other(single), _IN_TALK), self._talk(TALK - _IN_TALK), strict=True)
        talk, talk_units = (torch.cat(part) for part in parts)
        levels = self._rooms.heard(commands, talk, self._noises(2 * NOISES), NOISES)
        others = self._texts[drawn(self._any, _OTHER_TEXTS + COMMANDS)].long()
        texts = torch.cat([texts, _near_misses(texts, others[:COMMANDS]), others[COMMANDS:]])
        return Batch(levels, torch.cat([units, talk_units])[:, UNIT_FRAMES], texts)

    def talk(self, count: int) -> Tensor:
        """Return the levels of windows of running talk, as rooms change it."""
        talk = self._talk(count)[0]
        return self._rooms.heard(talk[:0], talk, self._noises(2 * NOISES), NOISES)[:count]

    def alone(self, cuts: Tensor, frames: Tensor) -> Tensor:
        """Return the levels of these cuts as commands of so many frames [n, 1], as rooms change them."""
        return self._heard(self._placed(cuts, _start(frames), frames, self._voice(len(cuts)))[0])

    def together(self, first: Tensor, second: Tensor) -> tuple[Tensor, Tensor]:
        """Return the levels and the texts of commands that consist of two short cuts, as rooms change them."""
        sound, _, texts = self._joined(first, second)
        return self._heard(sound), texts

    def played(self, powers: Tensor) -> Tensor:
        """Return the levels of windows [n, WINDOW, LINES] from elsewhere, as other voices and rooms change them."""
        commands = powers @ self._voice(len(powers))
        return self._rooms.heard(commands, self._talk(NOISES)[0], self._noises(NOISES), 2)[: len(commands)]

    def _heard(self, commands: Tensor) -> Tensor:
        return self._rooms.heard(commands, self._talk(TALK)[0], self._noises(2 * NOISES), NOISES)[: len(commands)]

    def _single(self, cuts: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Return cuts, mostly slowed down, as commands are. Some long ones keep the words that do not fit."""
        count = len(cuts)
        frames = (self._length(cuts) * uniform(0.85, 1.6, count, 1)).minimum(uniform(95, 130, count, 1))
        overflows = (frames > 105) & chance(0.15, count, 1)
        sound, units = self._placed(cuts, _start(frames), frames, self._voice(count), overflows)
        return sound, units, self._texts[cuts].long()

    def _joined(self, first: Tensor, second: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Return two cuts after one another, with a gap or without."""
        count = len(first)
        frames = [self._length(cuts) * uniform(0.95, 1.5, count, 1) for cuts in (first, second)]
        gap = 30 * uniform(0, 1, count, 1) ** 2
        scale = (uniform(105, 128, count, 1) / (frames[0] + gap + frames[1])).clamp(max=1)
        start, voice = _start(scale * (frames[0] + gap + frames[1])), self._voice(count)
        sound, units = self._placed(first, start, scale * frames[0], voice)
        later, later_units = self._placed(second, start + scale * (frames[0] + gap), scale * frames[1], voice)
        head, tail = self._texts[first].long(), self._texts[second].long()
        texts = _spliced(head, (head > 0).sum(dim=1, keepdim=True), tail, torch.zeros(count, 1, dtype=torch.long))
        return sound + later * 10 ** uniform(-0.6, 0.4, count, 1, 1), units.maximum(later_units), texts

    def _in_talk(self, cuts: Tensor, count: int) -> tuple[Tensor, Tensor]:
        """Return some of these cuts in their sentences, where they are no commands. Those with no pause come first."""
        lead, begin, end, trail = self._frames[cuts].T
        stands_alone = ((begin - lead).minimum(trail - end) > 2) | (end - begin >= _IN_TALK_FRAMES)
        cuts = cuts[stands_alone.byte().argsort(stable=True)[:count]]
        frames = self._length(cuts) * uniform(0.9, 1.3, count, 1)
        return self._placed(cuts, _start(frames), frames, self._voice(count), torch.ones(count, 1, dtype=torch.bool))

    def _talk(self, count: int) -> tuple[Tensor, Tensor]:
        """Return windows of running speech, wherever they fall."""
        middle = self._frames[torch.randint(len(self._frames), (count,)), 1:2] + uniform(-30, 90, count, 1).long()
        return self._read(middle + ((_TIME - WINDOW / 2) * uniform(0.75, 1.15, count, 1)).long(), self._voice(count))

    def _noises(self, count: int) -> Tensor | None:
        if not (frames := len(self._noise.packed)):
            return None
        at = (torch.randint(frames, (count, 1)) + (_TIME * uniform(0.7, 1.4, count, 1)).long()) % frames
        return _powers(self._noise, at) @ self._voice(count)

    def _placed(
        self, cuts: Tensor, start: Tensor, frames: Tensor, voice: Tensor, overflows: Tensor | None = None
    ) -> tuple[Tensor, Tensor]:
        """Stretch cuts unevenly to so many frames from `start` on, and fade what lies around them."""
        count = len(cuts)
        lead, begin, end, trail = self._frames[cuts].split(1, dim=1)
        share = (_TIME - start) / frames
        turn = share.clamp(0, 1) * math.pi  # the end of a command is drawn out more often than its beginning
        bend = uniform(-0.25, 0.45, count, 1) * turn.sin() + uniform(-0.2, 0.2, count, 1) * (2 * turn).sin()
        at = begin + ((end - begin) * (share + bend / math.pi)).floor().long()
        gain = ((at - lead + 2) / 3).clamp(0, 1) ** 3 * ((trail + 1 - at) / uniform(2, 5, count, 1)).clamp(0, 1) ** 3
        gain = gain * 10 ** (-uniform(0, 1, count, 1) * (2 * share - 1).clamp(0, 1) ** 2)
        if overflows is not None:
            gain = torch.where(overflows, 1, gain)
        sound, units = self._read(at, voice)
        return sound * gain[..., None], units * (gain > 0.02)

    def _read(self, at: Tensor, voice: Tensor) -> tuple[Tensor, Tensor]:
        """Return the power in each band, and the units, of frames [n, WINDOW]."""
        at = at.clamp(0, len(self._units) - 1)
        units = self._units[at].long()
        return (_powers(self.spectra, at) @ voice) * (units >= 0)[..., None], units

    def _length(self, cuts: Tensor) -> Tensor:
        return self._frames[cuts, 2:3] - self._frames[cuts, 1:2]

    def _voice(self, count: int) -> Tensor:
        return self._voices[torch.randint(_VOICES, (count,))]


def _powers(spectra: Spectra, frames: Tensor) -> Tensor:
    """Return `spectra.powers(frames)`, faster than numpy does."""
    return torch.from_numpy(spectra.packed.take(frames.numpy(), axis=0)).view(torch.bfloat16).float()


def drawn(cumulative: Tensor, count: int) -> Tensor:
    """Draw cuts, given the running sum of their weights."""
    return torch.searchsorted(cumulative, torch.rand(count, dtype=cumulative.dtype) * cumulative[-1])


def nearby(cumulative: Tensor, cuts: Tensor) -> Tensor:
    """Draw a cut near each of these, which is mostly by the same speaker."""
    spread = 200 * cumulative[-1] / len(cumulative)
    places = (cumulative[cuts] + torch.randn(len(cuts)) * spread).clamp(min=0)
    return torch.searchsorted(cumulative, places).clamp(max=len(cumulative) - 1)


def _start(frames: Tensor) -> Tensor:
    """Place commands about as near the middle as the liveliest window of a lesson has them."""
    room = (WINDOW - frames) / 2
    return room + uniform(-1, 1, len(frames), 1) * (room + 6).clamp(4, 14)


def _warped(bands: Tensor) -> Tensor:
    """Return the bands [LINES, BANDS] as they hear a longer or shorter vocal tract, with its formants moved apart."""
    knots = np.array([0, 400, 900, 1700, 2800, 4000]) * LINES / 4000
    moved = knots * torch.exp(uniform(-0.14, 0.14, 1) + 0.028 * torch.randn(len(knots))).numpy()
    moved[-1] = max(moved[-1], 0.97 * LINES)
    lines = np.arange(LINES)
    heard_at = np.interp(lines, knots, moved)
    return torch.from_numpy(np.stack([np.interp(heard_at, lines, band) for band in bands.T.numpy()], axis=1)).float()


def _spliced(head: Tensor, kept: Tensor, tail: Tensor, skipped: Tensor) -> Tensor:
    """Return the first `kept` units of each head, followed by those of its tail after the `skipped` ones."""
    places = torch.arange(UNITS_MAX)
    from_tail = places - kept + skipped
    return torch.where(places < kept, head, tail.gather(1, from_tail.clamp(0, UNITS_MAX - 1)) * (from_tail < UNITS_MAX))


def _near_misses(texts: Tensor, others: Tensor) -> Tensor:
    """Return texts that share one half with these, or that differ in scattered units."""
    half, other_half = ((own > 0).sum(dim=1, keepdim=True) // 2 for own in (texts, others))
    is_replaced = chance(0.45, *texts.shape) & (texts > 0)
    scattered = torch.where(is_replaced, others[torch.randint(len(others), texts.shape), 1], texts)
    choices = _spliced(texts, half, others, other_half), _spliced(others, other_half, texts, half), scattered
    return torch.stack(choices)[torch.randint(len(choices), (len(texts),)), torch.arange(len(texts))]
