"""Find when each unit of a transcript is spoken, without any pretrained model.

Each unit has two states of at least 20 ms, and a pause may follow each word. The first guess spreads the states evenly
over the loud frames of the shortest recordings. Then a small network learns the states from the current guess, and
Viterbi's algorithm improves the guess with the network, in turns, on longer and longer recordings.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
import torch
from numpy.typing import NDArray
from scipy.fft import dct
from scipy.ndimage import binary_opening
from torch import nn

from gossamer.extras.speech.lexicon import PAUSE, Spelled
from gossamer.extras.speech.progress import tracked
from gossamer.extras.speech.spectra import I64, Spectra, levels_of
from gossamer.spec.fronts import F32

_STRIDE: Final = 2  # frames per step of the search
_STATES: Final = 2  # per unit
_CEPSTRA: Final = 14
_CONTEXT: Final = np.array([-4, -2, -1, 0, 1, 2, 4])  # the steps that the network sees
_TURNS, _TURN_STEPS = 24, 60_000  # a turn learns from 20 minutes
_STEPS_MAX: Final = 2000  # of a recording: 40 s; the search grows with the square
_CELLS: Final = 60_000_000  # steps times states of the recordings that are searched together
_DOUBTFUL: Final = 0.06  # this share of the recordings fits its transcript worst, and is left out
_NEVER: Final = np.float32(-1e30)


@dataclass(frozen=True)
class Alignment:
    """Hold the unit of every frame, and the words of the recordings that fit their transcripts."""

    units: NDArray[np.int16]  # [frames]; -1 outside these recordings
    words: I64  # [words, 4]: recording, place in its transcript, first frame, end


@dataclass(frozen=True)
class _Chain:
    """Hold the states that a recording passes through."""

    recording: int
    steps: int
    kinds: I64  # [states]: the network's output for each
    words: I64  # [states]: the word's place, or -1 for a pause

    @classmethod
    def of(cls, recording: int, frames: int, words: Sequence[tuple[int, ...]]) -> _Chain:
        kinds, places = [PAUSE], [-1]
        for place, units in enumerate(words):
            kinds += [*(_STATES * unit + state for unit in units for state in range(_STATES)), PAUSE]
            places += [*[place] * (_STATES * len(units)), -1]
        return cls(recording, frames // _STRIDE, np.array(kinds), np.array(places))


@dataclass(frozen=True)
class _Path:
    """Hold the state of each step, and how much worse than the best-sounding states these fit, per step."""

    chain: _Chain
    states: I64
    misfit: float


def align(spectra: Spectra, spelled: Spelled, seed: int) -> Alignment:
    """Align the recordings that have transcripts, which are the first ones of `spectra`."""
    torch.manual_seed(seed)
    draw, lengths = np.random.default_rng(seed), np.diff(spectra.starts)
    chains = [_Chain.of(at, int(lengths[at]), words) for at, words in enumerate(spelled.utterances)]
    chains = sorted((one for one in chains if len(one.kinds) <= one.steps <= _STEPS_MAX), key=lambda one: one.steps)
    aligner = _Aligner(spectra, _STATES * spelled.units)
    for turn in tracked(range(_TURNS if chains else 0), "learning to align"):
        shortest = chains[: max(100, int(len(chains) * min(1, 0.15 + 1.5 * turn / _TURNS)))]
        order = draw.permutation(len(shortest))
        count = 1 + np.searchsorted(np.cumsum([shortest[at].steps for at in order]), _TURN_STEPS)
        some = [shortest[at] for at in sorted(order[:count])]
        paths = _best(list(aligner.search(some)), 0.15) if turn else [aligner.spread(one) for one in some]
        aligner.learn(paths, 3e-3 if turn < _TURNS - 4 else 1e-3)
    paths = _best(list(tracked(aligner.search(chains), "aligning", len(chains))), _DOUBTFUL)
    return _by_frame(sorted(paths, key=lambda path: path.chain.recording), spectra)


class _Aligner:
    def __init__(self, spectra: Spectra, kinds: int) -> None:
        self._spectra = spectra
        layers = nn.Linear(len(_CONTEXT) * _CEPSTRA, 192), nn.ReLU(), nn.Linear(192, 160), nn.ReLU()
        self._network = nn.Sequential(*layers, nn.Linear(160, kinds))
        self._optimizer = torch.optim.AdamW(self._network.parameters(), fused=True)
        self._prior = torch.zeros(kinds)

    def spread(self, chain: _Chain) -> _Path:
        """Return the first guess."""
        loud, spoken = ~self._heard(chain)[1], np.flatnonzero(chain.words >= 0)
        place = (np.cumsum(loud) - 1).clip(0) * len(spoken) // max(1, int(loud.sum()))
        return _Path(chain, np.where(loud, spoken[place], 0), 0)

    def learn(self, paths: Sequence[_Path], rate: float) -> None:
        """Train the network for one pass over these guesses."""
        x = torch.from_numpy(np.concatenate([self._heard(path.chain)[0] for path in paths]))
        y = torch.from_numpy(np.concatenate([path.chain.kinds[path.states] for path in paths]))
        self._prior = 0.8 * (y.bincount(minlength=len(self._prior)) + 20.0).log()
        self._optimizer.param_groups[0]["lr"] = rate
        for batch in torch.randperm(len(x)).split(384):
            colour = 0.25 * torch.randn(len(batch), _CEPSTRA).repeat(1, len(_CONTEXT))  # of another microphone
            self._optimizer.zero_grad()
            nn.functional.cross_entropy(self._network(x[batch] + colour), y[batch]).backward()
            self._optimizer.step()

    def search(self, chains: Sequence[_Chain]) -> Iterator[_Path]:
        """Yield the best path of each chain; chains of like length should be neighbours."""
        batch: list[_Chain] = []
        states = 0
        for chain in chains:
            batch.append(chain)
            states += len(chain.kinds)
            if states * chain.steps > _CELLS or chain is chains[-1]:
                yield from _viterbi(batch, [self._scores(one) for one in batch])
                batch, states = [], 0

    def _scores(self, chain: _Chain) -> F32:
        x, quiet = self._heard(chain)
        with torch.no_grad():
            scores: F32 = (self._network(torch.from_numpy(x)) - self._prior).numpy()
        scores[quiet, PAUSE] += 2  # without this help, the first turns put words into pauses, and stay with that
        return np.asarray(scores - scores.max(axis=1, keepdims=True))

    def _heard(self, chain: _Chain) -> tuple[F32, NDArray[np.bool_]]:
        """Return the network's input for each step, and whether the step lies in a quiet stretch."""
        start = self._spectra.starts[chain.recording]
        powers = self._spectra.powers(slice(start, start + _STRIDE * chain.steps))
        levels = levels_of(powers[0::_STRIDE] + powers[1::_STRIDE])
        levels = np.maximum(levels, levels.max() - 6)
        loudness = levels.mean(axis=1)
        low = loudness < 0.7 * np.percentile(loudness, 3) + 0.3 * loudness.max()
        levels -= 0.7 * levels[loudness >= np.median(loudness)].mean(axis=0) + 0.3 * levels.max()
        cepstra = dct(levels, norm="ortho")[:, :_CEPSTRA] * (np.arange(1, _CEPSTRA + 1) ** 0.8 / 5).astype(np.float32)
        around = (np.arange(chain.steps)[:, None] + _CONTEXT).clip(0, chain.steps - 1)
        return cepstra[around].reshape(chain.steps, -1), binary_opening(low, np.ones(6, bool))


def _viterbi(chains: Sequence[_Chain], scores: Sequence[F32]) -> Iterator[_Path]:
    """Search many chains at once, laid end to end. `scores` has [steps, kinds] for each."""
    ends = np.cumsum([len(chain.kinds) for chain in chains])
    firsts, steps = np.concatenate([[0], ends[:-1]]), np.array([chain.steps for chain in chains])
    # After its last step a recording stays in its final pause, at no cost.
    table = np.full((steps.max() + 1, ends[-1]), _NEVER)
    table[:, ends - 1] = 0
    for chain, own, first, end in zip(chains, scores, firsts, ends, strict=True):
        table[: chain.steps, first:end] = own[:, chain.kinds]
    is_pause = np.concatenate([chain.words < 0 for chain in chains])
    is_pause[firsts] = is_pause[ends - 1] = False
    after_pause = np.flatnonzero(is_pause) + 1  # these may also be entered from the word before
    best, moves = np.full(ends[-1], _NEVER), np.zeros(table.shape, np.int8)
    best[firsts], best[firsts + 1] = table[0, firsts], table[0, firsts + 1]
    for step in range(1, len(table)):
        before = np.roll(best, 1)
        before[firsts] = _NEVER
        skips = after_pause[best[after_pause - 2] > before[after_pause]]
        before[skips] = best[skips - 2]
        moves[step] = before > best
        moves[step, skips] *= 2
        best = np.maximum(best, before) + table[step]
    paths = np.empty((len(table), len(chains)), np.int64)
    paths[-1] = ends - 1
    for step in range(len(table) - 1, 0, -1):
        paths[step - 1] = paths[step] - moves[step, paths[step]]
    for at, chain in enumerate(chains):
        yield _Path(chain, paths[: chain.steps, at] - firsts[at], -float(best[ends[at] - 1]) / chain.steps)


def _best(paths: Sequence[_Path], left_out: float) -> list[_Path]:
    return sorted(paths, key=lambda path: path.misfit)[: len(paths) - int(left_out * len(paths))]


def _by_frame(paths: Sequence[_Path], spectra: Spectra) -> Alignment:
    units, words = np.full(spectra.starts[-1], -1, np.int16), [np.empty((0, 4), np.int64)]
    for path in paths:
        chain, start = path.chain, spectra.starts[path.chain.recording]
        states = path.states.repeat(_STRIDE)
        units[start : start + len(states)] = chain.kinds[states] // _STATES
        pauses = np.flatnonzero(chain.words < 0)  # one on each side of every word
        begins, ends = np.searchsorted(states, pauses[:-1], "right"), np.searchsorted(states, pauses[1:])
        places = np.arange(len(begins))
        words.append(np.stack([np.full_like(places, chain.recording), places, start + begins, start + ends], axis=1))  # ty: ignore[invalid-argument-type]
    return Alignment(units, np.concatenate(words))
