"""Train a finished speech model further, together with its text encoder, on commands that differ in one short word.

The features are held near those of the parent model, so that lessons which boards stored with it keep their meaning.
"""

from __future__ import annotations

import math
import zlib
from collections.abc import Collection, Iterable, Iterator, Sequence
from random import Random
from typing import Final

import numpy as np
import torch
from torch import Tensor
from torch.nn.functional import normalize, softplus

from gossamer.extras.speech.cuts import UNITS_MAX, Cuts
from gossamer.extras.speech.encoder import encoder_file, kinds_of, read_encoder
from gossamer.extras.speech.examples import COMMANDS, Examples
from gossamer.extras.speech.exporting import constants_of, export, frozen
from gossamer.extras.speech.household import Order
from gossamer.extras.speech.network import Ear
from gossamer.extras.speech.orders import Orders, phonemes_of
from gossamer.extras.speech.training import muon_step
from gossamer.fleet.config.speech_entry import with_speech_entry

_ORDERS: Final = 64  # A step hears so many commands for a home.
_PARTS: Final = 4  # It also hears one of so many parts of a batch of `Examples`.
_PHRASES: Final = COMMANDS // _PARTS  # So many windows of that part have a text.
_LURES: Final = 10  # And it hears so many earlier windows again, because they resemble its commands.
_REMEMBERED: Final = 40_000
_FIXED_LAYERS: Final = 2
_MUON_RATE: Final = 2e-3
_ADAM_RATE: Final = 3e-4
_WARM_STEPS: Final = 30
_SHARPNESS: Final = 25
_LEAD: Final = 0.06  # A command's cosine with its text should exceed that with an opposite by so much.
_FOUND_BELOW: Final = 0.15  # A command earns nothing for a smaller distance, as a board computes it.
_ALARM_BELOW: Final = 0.28  # Anything else should be farther than this, which is a little beyond a board's limit.
_ALARM_SHARPNESS: Final = 35
_GAIN: Final = 0.015  # Any other phrase should fit its text so much better than it did.
_ORDER_ANCHOR: Final = 0.1  # The commands are held less firmly than other windows.
_HELD: Final = 16  # Only so many of them are compared with the parent, which saves time.
_WEIGHTS: Final = {"choice": 1, "found": 13, "alarms": 0.6, "phrases": 5, "anchor": 10, "text anchor": 10}


class Tuner:
    """A model and its text encoder in training, with their parents."""

    def __init__(self, model: bytes, encoder: bytes, examples: Examples, cuts: Cuts, orders: Orders, seed: int) -> None:
        torch.manual_seed(seed)
        self._examples, self._orders, self._draw = examples, orders, Random(seed)
        self._kinds = torch.tensor(kinds_of(cuts.phonemes))
        self._parent, self._parent_text = frozen(model), read_encoder(encoder)[0].eval().requires_grad_(False)
        self.ear = Ear.unfolded(constants_of(model), self._typical_windows()).eval()
        self.ear.linears[:_FIXED_LAYERS].requires_grad_(False)
        self.ear.norms[:_FIXED_LAYERS].requires_grad_(False)
        self.text, self._timing = read_encoder(encoder)
        self._matrices = [linear.weight for linear in self.ear.linears[_FIXED_LAYERS:]]
        self._momenta = [torch.zeros_like(matrix) for matrix in self._matrices]
        rest = [one for one in (*self.ear.parameters(), *self.text.parameters()) if one not in set(self._matrices)]
        self._adam = torch.optim.Adam(rest, betas=(0.9, 0.98), fused=True)
        self._others = self._parts()
        talk = examples.talk(_LURES)
        self._lures = _Lures(talk, normalize(self._parent(talk)))

    def advance(self, step: int, steps: int) -> dict[str, float]:
        """Learn from one batch, and return the parts of its loss."""
        losses = self._losses()
        self.ear.zero_grad()
        self.text.zero_grad()
        torch.stack([_WEIGHTS[name] * loss for name, loss in losses.items()]).sum().backward()
        share = min(1, (step + 1) / _WARM_STEPS, 1.3 * (1 - step / steps))
        self._adam.param_groups[0]["lr"] = _ADAM_RATE * share
        self._adam.step()
        muon_step(self._matrices, self._momenta, _MUON_RATE, share)
        return {name: loss.item() for name, loss in losses.items()}

    def files(self, limit: float) -> tuple[bytes, bytes]:
        """Return the .tflite file and its text encoder."""
        model = with_speech_entry(export(self.ear, self._typical_windows()), pooled=1, unknown_below=limit)
        return model, encoder_file(self.text, self._timing, zlib.crc32(model))

    def _said(self) -> tuple[Sequence[Order], Tensor]:
        orders, windows = zip(*(self._orders.draw(self._draw) for _ in range(_ORDERS)), strict=True)
        return orders, self._examples.played(torch.from_numpy(np.stack(windows)))

    def _typical_windows(self) -> Tensor:
        return torch.cat([part for _ in range(2) for part in (self._examples.draw().levels, self._said()[1])])

    def _parts(self) -> Iterator[tuple[Tensor, Tensor]]:
        """Yield the levels of phrases, talk and noise, and the texts of the phrases."""
        while True:
            batch = self._examples.draw()
            for part in range(_PARTS):
                yield batch.levels[part::_PARTS], self._kinds[batch.texts[part:COMMANDS:_PARTS]]

    def _losses(self) -> dict[str, Tensor]:
        orders, said = self._said()
        other_levels, other_texts = next(self._others)
        listed = {one.text: one for order in orders for one in (order, *order.opposites())}
        own = torch.tensor([list(listed).index(order.text) for order in orders])
        texts = torch.cat([other_texts, _spelled(listed)])
        places = self._timing.places(texts)
        written, wordings = self.text(texts, places).split([_PHRASES, len(listed)])
        lures, lure_levels = self._lures.nearest(wordings[own[:_LURES]].detach())
        levels = torch.cat([said, other_levels, lure_levels])
        features = self.ear(levels)[0][:, 0]
        heard, others = normalize(features).split([_ORDERS, len(levels) - _ORDERS])
        self._lures.update(lures, others[-_LURES:].detach())
        self._lures.add(other_levels, others[:-_LURES].detach())

        cosines = heard @ wordings.T
        right = cosines[range(_ORDERS), own]
        wrong = (_SHARPNESS * cosines).masked_fill(~_opposed(orders, listed.values()), -math.inf).logsumexp(dim=1)
        scales = self._timing.scales(texts[_PHRASES:][own])
        distances = scales[:, None] * (1 - wordings[own] @ others.T)
        held = slice(_ORDERS - _HELD, -_LURES)
        before = self._parent(levels[held])
        moved = (features[held] - before).square().sum(dim=1) / before.square().sum(dim=1)
        written_before = self._parent_text(other_texts, places[:_PHRASES])
        fitted = (normalize(before[_HELD:][:_PHRASES]) * written_before).sum(dim=1)
        return {
            "choice": softplus(wrong - _SHARPNESS * (right - _LEAD)).mean(),
            "found": (scales * (1 - right) - _FOUND_BELOW).relu().mean(),
            "alarms": softplus((_ALARM_SHARPNESS * (_ALARM_BELOW - distances)).logsumexp(dim=1)).mean(),
            "phrases": (fitted + _GAIN - (others[:_PHRASES] * written).sum(dim=1)).relu().mean(),
            "anchor": moved[_HELD:].mean() + _ORDER_ANCHOR * moved[:_HELD].mean(),
            "text anchor": 1 - (written * written_before).sum(dim=1).mean(),
        }


class _Lures:
    """Remember windows of talk with their directions, since a random one hardly ever comes near a false alarm."""

    def __init__(self, levels: Tensor, directions: Tensor) -> None:
        self._levels = torch.empty(_REMEMBERED, *levels.shape[1:], dtype=torch.half)
        self._directions = torch.empty(_REMEMBERED, directions.shape[1])
        self._added = 0
        self.add(levels, directions)

    def add(self, levels: Tensor, directions: Tensor) -> None:
        places = (self._added + torch.arange(len(levels))) % _REMEMBERED
        self._levels[places], self._directions[places] = levels.half(), directions
        self._added += len(levels)

    def nearest(self, wordings: Tensor) -> tuple[Tensor, Tensor]:
        """Return the place and the levels of one of the nearest windows for each wording."""
        candidates = (wordings @ self._directions[: self._added].T).topk(_LURES).indices
        places = candidates.diagonal()
        return places, self._levels[places].float()

    def update(self, places: Tensor, directions: Tensor) -> None:
        self._directions[places] = directions


def _opposed(said: Iterable[Order], listed: Collection[Order]) -> Tensor:
    """Tell for each pair whether it does different things to the same device."""
    things = np.array([order.thing for order in listed])
    actions = np.array([order.action for order in listed])
    return torch.from_numpy(np.array([(things == order.thing) & (actions != order.action) for order in said]))


def _spelled(texts: Iterable[str]) -> Tensor:
    rows = [(kinds_of(phonemes_of(text)) + [0] * UNITS_MAX)[:UNITS_MAX] for text in texts]
    return torch.from_numpy(np.array(rows))
