"""Train the speech model so that a command's features point where its text does, and nothing else does."""

from __future__ import annotations

import math
import pickle
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np
import torch
from torch import Tensor
from torch.nn.functional import cross_entropy, normalize, softplus

from gossamer.errors import GossamerError
from gossamer.extras.speech.cuts import groups_of
from gossamer.extras.speech.examples import COMMANDS, PAIRS, Batch, Examples
from gossamer.extras.speech.network import Ear, TextEncoder
from gossamer.extras.speech.progress import tracked
from gossamer.util.files import whole_file

_ADAM_RATE, _MUON_RATE, _DECAY = 4e-3, 0.015, 0.05
_WARM_STEPS: Final = 30
_STEADY: Final = 0.4  # of the steps have the full rates, which then fall to zero
_SHARPNESS, _MARGIN = 21.0, 0.08  # of the cosines in the losses
_UNIT_WEIGHT, _LENGTH_WEIGHT = 0.6, 0.5
_ALIKE_WEIGHT: Final = 4  # of wrong pairs of two windows, of which a batch has fewer than of a window and a text
_LENGTH: Final = 5  # of a feature vector; a steady length makes good use of int8
_SAVE_S: Final = 30


@dataclass
class Trainer:
    """Hold all that changes during training. Each step has a seed of its own, so a resumed run equals a whole one."""

    kinds: int
    seed: int
    step: int = 0

    def __post_init__(self) -> None:
        torch.manual_seed(self.seed)
        self.ear, self.text = Ear(self.kinds), TextEncoder(self.kinds)
        self._matrices = [linear.weight for linear in self.ear.linears[1:]]
        self._momenta = [torch.zeros_like(matrix) for matrix in self._matrices]
        rest = [one for one in (*self.ear.parameters(), *self.text.parameters()) if one not in set(self._matrices)]
        self._adam = torch.optim.AdamW(rest, _ADAM_RATE, (0.9, 0.98), weight_decay=0.02, fused=True)

    def train(self, examples: Examples, steps: int, checkpoint: Path) -> None:
        """Continue up to so many steps, and save from time to time. Raises GossamerError, OSError."""
        saved_s = time.monotonic()
        for _ in tracked(range(self.step, steps), "training"):
            torch.manual_seed(int(np.random.SeedSequence([self.seed, self.step]).generate_state(1)[0]))
            rate = min(1, (self.step + 1) / _WARM_STEPS, (steps - self.step) / ((1 - _STEADY) * steps))
            if not math.isfinite(self._advance(examples.draw(), rate)):
                raise GossamerError(f"training diverged in step {self.step:,}", None, "try another --seed")
            if self.step == steps or time.monotonic() > saved_s + _SAVE_S:
                self._save(checkpoint, steps)
                saved_s = time.monotonic()

    def resume(self, checkpoint: Path, steps: int) -> None:
        """Take over a checkpoint, if a run of so many steps would have passed through it. Raises GossamerError."""
        try:
            state = torch.load(checkpoint, weights_only=True)
        except (OSError, RuntimeError, EOFError, pickle.UnpicklingError) as error:
            raise GossamerError("is damaged", str(checkpoint), "delete it to train from the start") from error
        if state["steps"] != steps and state["step"] > _STEADY * min(steps, state["steps"]):
            what = f"is at step {state['step']:,} of {state['steps']:,}, too late to change the number of steps"
            raise GossamerError(what, str(checkpoint), f"use --steps {state['steps']}, or delete it")
        self.step, self._momenta = state["step"], state["momenta"]
        for name, part in (("ear", self.ear), ("text", self.text), ("adam", self._adam)):
            part.load_state_dict(state[name])

    def _save(self, checkpoint: Path, steps: int) -> None:
        parts = {"ear": self.ear.state_dict(), "text": self.text.state_dict(), "adam": self._adam.state_dict()}
        with whole_file(checkpoint) as partial:
            torch.save({**parts, "momenta": self._momenta, "step": self.step, "steps": steps}, partial)

    def _advance(self, batch: Batch, rate: float) -> float:
        features, units = self.ear(batch.levels)
        features, guesses = features[:, 0], units[: len(batch.units)].flatten(0, 1)
        loss = (
            matching_loss(normalize(features), self.text(batch.texts), batch.texts)
            + _UNIT_WEIGHT * cross_entropy(guesses, batch.units.flatten(), ignore_index=-1)
            + _LENGTH_WEIGHT * (features.norm(dim=1) / _LENGTH - 1).square().mean()
        )
        self.ear.zero_grad()
        self.text.zero_grad()
        loss.backward()
        self._adam.param_groups[0]["lr"] = _ADAM_RATE * rate
        self._adam.step()
        muon_step(self._matrices, self._momenta, _MUON_RATE, rate)
        self.step += 1
        return float(loss.item())


def matching_loss(heard: Tensor, written: Tensor, texts: Tensor) -> Tensor:
    """Return the loss of directions for a batch's windows and for its texts.

    The first term makes each command pick its own text. A board, however, has one limit for all words, so the second
    holds each command's cosine against the wrong pairs of the whole batch. The third does the same for what a board
    compares: a command must be more like another speaker's than any command is like a different sound. Talk and noise
    may resemble each other, since nobody teaches them.
    """
    keys = torch.from_numpy(groups_of(texts.byte().numpy()))
    is_own = torch.zeros(len(heard), len(texts), dtype=torch.bool)
    is_own[:COMMANDS] = keys[:COMMANDS, None] == keys
    cosines, commands = heard @ written.T, heard[:COMMANDS]
    right = _SHARPNESS * (cosines.diagonal()[:COMMANDS] - _MARGIN)
    wrong = (_SHARPNESS * cosines).masked_fill(is_own, -math.inf).logsumexp(dim=1)
    twins = _SHARPNESS * ((commands[:PAIRS] * commands[-PAIRS:]).sum(dim=1) - _MARGIN)
    alike = (_SHARPNESS * heard @ commands.T).masked_fill(is_own[:, :COMMANDS], -math.inf).logsumexp(dim=(0, 1))
    return (
        softplus(wrong[:COMMANDS] - right).mean()
        + softplus(wrong.logsumexp(dim=0) - math.log(len(heard)) - right).mean()
        + softplus(alike + math.log(_ALIKE_WEIGHT / len(heard)) - twins).mean()
    )


@torch.no_grad()
def muon_step(matrices: Sequence[Tensor], momenta: Sequence[Tensor], full_rate: float, share: float) -> None:
    """Take a step of Muon (Jordan and others, 2024). Torch's own computes in bfloat16, which few CPUs have."""
    for matrix, momentum in zip(matrices, momenta, strict=True):
        update = _orthogonal(matrix.grad + 0.9 * momentum.mul_(0.9).add_(matrix.grad))
        matrix.mul_(1 - _DECAY * full_rate * share).sub_(update, alpha=full_rate * share)


def _orthogonal(matrix: Tensor) -> Tensor:
    """Bring all singular values of a wide matrix near 1, by Muon's Newton-Schulz iteration."""
    x = matrix / (matrix.norm() + 1e-7)
    for _ in range(4):
        gram = x @ x.T
        x = torch.addmm(x, torch.addmm(gram, gram, gram, beta=-4.775, alpha=2.0315), x, beta=3.4445)
    return x
