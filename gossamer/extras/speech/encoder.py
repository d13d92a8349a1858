"""Fit the encoder of typed commands to a finished speech model. ../typed/encoding.py describes it and its file.

The text encoder that the model was trained against would not do, because the export moves the origin of the features.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn
from torch.nn.functional import dropout, normalize, pad

from gossamer.extras.speech.cuts import UNITS_MAX, Cuts
from gossamer.extras.speech.examples import Examples, drawn, nearby
from gossamer.extras.speech.exporting import frozen
from gossamer.extras.speech.network import FEATURES
from gossamer.extras.speech.progress import tracked
from gossamer.extras.speech.rooms import uniform
from gossamer.extras.speech.spectra import I64
from gossamer.extras.typed import PHONEMES
from gossamer.extras.typed.encoding import (
    HEADER,
    KINDS,
    MAGIC,
    ONE,
    SHIFT,
    SLOT_STEPS,
    SLOTS,
    TAPS,
    TextEncoder,
    positions,
    prototype_length,
)

_FRAME_MS: Final = 10
_PAUSE_FRAMES: Final = 3  # A cut with this much silence on a side begins or ends at a real pause.
_SHORT_FRAMES: Final = 65  # Cuts up to this length are joined in pairs.
_ALONE: Final = 160  # A batch of commands has this many single cuts.
_JOINED: Final = 96  # It also has this many pairs.
_BATCH: Final = 256
_RATE: Final = 6e-3
_DECAY: Final = 0.1
_DROPOUT: Final = 0.05
_WARM_STEPS: Final = 100
_FIRST_SHARE: Final = 0.3  # This share of the steps uses only the first source.
_SHARPNESS: Final = 15
_OTHERS_WEIGHT: Final = 0.35

_Weights = NDArray[np.float64]


@dataclass(frozen=True)
class Timing:
    """How long commands last: the sum of their phonemes' durations, and a constant. Unheard phonemes have 0."""

    durations_ms: I64  # [KINDS]
    added_ms: int

    def scales(self, texts: Tensor) -> Tensor:
        """Return the factor by which a board multiplies its distance from each text (SPEC.md 15.22)."""
        spoken_ms = self.added_ms + self.durations_ms[texts.numpy()].sum(axis=1)
        return torch.tensor([prototype_length(ms) for ms in spoken_ms.tolist()]) / 256

    def places(self, texts: Tensor) -> Tensor:
        """Return the positions of the phonemes of texts [n, UNITS_MAX]."""
        return torch.from_numpy(np.array([positions(row) for row in self.durations_ms[texts.numpy()].tolist()]))


@dataclass(frozen=True)
class Heard:
    """Many commands from one source, with the directions that a speech model gives them."""

    texts: Tensor  # [commands, UNITS_MAX]; a phoneme's number is one more than its place in PHONEMES.
    directions: Tensor  # [commands, FEATURES]
    timing: Timing


def kinds_of(phonemes: Sequence[str]) -> list[int]:
    """Return the encoder's number for each phoneme, or 0 for one that it does not know."""
    return [PHONEMES.index(name) + 1 if name in PHONEMES else 0 for name in phonemes]


def listen(model: bytes, examples: Examples, cuts: Cuts, batches: int, seed: int) -> Heard | None:
    """Play batches of about 250 commands to a .tflite file. Return None if no cut is spelled in ARPAbet."""
    kinds = np.array(kinds_of(cuts.phonemes))
    weights = cuts.weights * ((kinds[cuts.texts] > 0) == (cuts.texts > 0)).all(axis=1)
    if not weights.any():
        return None
    torch.manual_seed(seed)
    timing = _timing(cuts, kinds)
    texts, directions = _commands(model, examples, cuts, kinds, weights, timing, batches)
    return Heard(texts, directions, timing)


def fit_encoder(model: bytes, sources: Sequence[Heard], steps: int, seed: int) -> bytes:
    """Return the encoder's file for a .tflite file. The last source gives the timing."""
    torch.manual_seed(seed)
    timing = sources[-1].timing
    return encoder_file(_trained(sources, timing, steps), timing, zlib.crc32(model))


class FloatEncoder(nn.Module):
    """The encoder in floats, for training only."""

    def __init__(self) -> None:
        super().__init__()
        self.context = nn.Linear(3 * KINDS, 128)
        self.sound = nn.Linear(128, 64)
        self.stretch = nn.Linear(TAPS * 64, 96)
        self.whole = nn.Linear((SLOTS - TAPS + 1) * 96, 256)
        self.output = nn.Linear(256, FEATURES)
        nn.init.normal_(self.context.weight, std=0.3)

    def forward(self, texts: Tensor, places: Tensor) -> Tensor:
        """Return directions for phonemes [n, UNITS_MAX] at these positions."""
        is_said = texts > 0
        neighbours = pad(texts, (1, 1)).unfold(1, 3, 1)[is_said] + KINDS * torch.arange(3)
        chosen = torch.zeros(len(neighbours), 3 * KINDS).scatter_(1, neighbours, 1)
        sounds = torch.zeros(*texts.shape, self.sound.out_features)
        sounds[is_said] = self.sound(self.context(chosen).relu()).relu()
        shares = (1 - (places[:, None] / SLOT_STEPS - torch.arange(SLOTS)[:, None]).abs()).relu()
        slots = shares @ sounds
        rows = torch.cat([slots[:, tap : SLOTS - TAPS + 1 + tap] for tap in range(TAPS)], dim=2)
        stretches = dropout(self.stretch(rows).relu().flatten(1), _DROPOUT, self.training)
        return normalize(self.output(self.whole(stretches).relu()))


def read_encoder(content: bytes) -> tuple[FloatEncoder, Timing]:
    """Undo `encoder_file`, so that an encoder can train on. Raises EncoderError."""
    network = FloatEncoder()
    for layer, stored in zip(network.children(), TextEncoder(content).layers, strict=True):
        weights = torch.tensor(stored.rows) * torch.tensor(stored.multipliers)[:, None] / 2**SHIFT
        layer.load_state_dict({"weight": weights, "bias": torch.tensor(stored.biases) / ONE})
    _, _, added_ms, *durations_ms = HEADER.unpack_from(content)
    return network, Timing(np.array([0, *durations_ms]), added_ms)


def _timing(cuts: Cuts, kinds: I64) -> Timing:
    """Take each phoneme's mean duration, and add what a short cut between two pauses typically takes longer."""
    heard = kinds[cuts.units.clip(0)]
    frames = np.bincount(heard, minlength=KINDS)
    times = np.bincount(heard[np.diff(heard, prepend=0) != 0], minlength=KINDS)
    durations_ms = _FRAME_MS * frames // times.clip(1)
    durations_ms[0] = 0
    sums_ms = durations_ms[kinds[cuts.texts]].sum(axis=1)
    is_alone = (np.diff(cuts.frames)[:, ::2] >= _PAUSE_FRAMES).all(axis=1)
    # Longer texts would mislead, because their slow recordings do not fit into a cut.
    is_counted = is_alone & (sums_ms > 0) & (sums_ms <= _FRAME_MS * _SHORT_FRAMES)
    extras_ms = (_FRAME_MS * (cuts.frames[:, 2] - cuts.frames[:, 1]) - sums_ms)[is_counted]
    return Timing(durations_ms, max(0, int(np.median(extras_ms))) if len(extras_ms) else 0)


@torch.no_grad()
def _commands(
    model: bytes, examples: Examples, cuts: Cuts, kinds: I64, weights: _Weights, timing: Timing, batches: int
) -> tuple[Tensor, Tensor]:
    """Return the phonemes of many commands, and the directions that the model gives them."""
    features = frozen(model)
    lengths = cuts.frames[:, 2] - cuts.frames[:, 1]
    typical = (timing.durations_ms[kinds[cuts.texts]].sum(axis=1) + timing.added_ms) / _FRAME_MS
    frames = torch.from_numpy(np.sqrt(lengths * typical)).float()[:, None]
    short = np.flatnonzero((weights > 0) & (lengths <= _SHORT_FRAMES) & (cuts.texts[:, UNITS_MAX // 2] == 0))
    any_summed = torch.from_numpy(np.cumsum(weights))
    short_summed = torch.from_numpy(np.cumsum(weights[short]))
    texts = []
    heard = []
    for _ in tracked(range(batches), "listening for the text encoder"):
        alone = drawn(any_summed, _ALONE)
        stretched = (frames[alone] * uniform(0.85, 1.35, _ALONE, 1)).minimum(uniform(95, 130, _ALONE, 1))
        texts.append(torch.from_numpy(cuts.texts)[alone].long())
        heard.append(features(examples.alone(alone, stretched)))
        if len(short):
            first = drawn(short_summed, _JOINED)
            second = nearby(short_summed, first)
            levels, joined = examples.together(torch.from_numpy(short)[first], torch.from_numpy(short)[second])
            texts.append(joined)
            heard.append(features(levels))
    return torch.from_numpy(kinds)[torch.cat(texts)], normalize(torch.cat(heard))


def _trained(sources: Sequence[Heard], timing: Timing, steps: int) -> FloatEncoder:
    """Learn from the first source, and then from all."""
    network = FloatEncoder()
    optimizer = torch.optim.AdamW(network.parameters(), _RATE, (0.9, 0.98), weight_decay=_DECAY, fused=True)
    for step in tracked(range(steps), "fitting the text encoder"):
        if step in (0, int(_FIRST_SHARE * steps)):
            used = sources[:1] if step < int(_FIRST_SHARE * steps) else sources
            texts = torch.cat([source.texts for source in used])
            directions = torch.cat([source.directions for source in used])
        optimizer.param_groups[0]["lr"] = _RATE * min((step + 1) / _WARM_STEPS, 1 - step / steps)
        batch = torch.randint(len(texts), (_BATCH,))
        places = timing.places(texts[batch])
        optimizer.zero_grad()
        _loss(network(texts[batch], places) @ directions[batch].T).backward()
        optimizer.step()
    return network


def _loss(cosines: Tensor) -> Tensor:
    """Reward a prototype's cosine with its command, and punish that with the nearest others, which would be alarms."""
    others = cosines.masked_fill(torch.eye(len(cosines), dtype=torch.bool), -1)
    nearest = (_SHARPNESS * others).logsumexp(dim=1) / _SHARPNESS
    return (_OTHERS_WEIGHT * nearest - cosines.diagonal()).mean()


def encoder_file(network: FloatEncoder, timing: Timing, model_crc: int) -> bytes:
    """Return the file of an encoder for the .tflite file with this CRC-32."""
    content = HEADER.pack(MAGIC, model_crc, timing.added_ms, *timing.durations_ms[1:].tolist())
    for layer in network.children():
        weights = layer.weight.detach().numpy()
        multipliers = np.ceil(np.abs(weights).max(axis=1) / 127 * 2**SHIFT).clip(1)
        content += struct.pack("<2H", *weights.shape)
        content += multipliers.astype("<i4").tobytes()
        content += np.rint(layer.bias.detach().numpy() * ONE).astype("<i4").tobytes()
        content += np.rint(weights * 2**SHIFT / multipliers[:, None]).astype(np.int8).tobytes()
    return content + struct.pack("<I", zlib.crc32(content))
