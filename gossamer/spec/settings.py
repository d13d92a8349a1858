"""Read the words of an experiment image into the one typed object that the rules take (SPEC.md 11)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, get_type_hints

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.array_message import Limits
from gossamer.spec.constants import (
    GRADIENT_SCORES,
    Init,
    Lie,
    LossReference,
    LrPolicy,
    Optimizer,
    Pace,
    PolicyKind,
    Reduce,
    Robust,
    Score,
    Spread,
    Success,
    Unit,
)
from gossamer.spec.nn import Model

_ZERO = np.float32(0)


@dataclass(frozen=True)
class OwnRules:
    """Hold what the image says of an author's rules (SPEC.md 14)."""

    hash: int
    indexed: bool  # messages name their units
    asks: bool  # nodes ask each other for parts
    parts: int
    values: int  # at most, in a message
    arrays: Limits | None = None  # None if all messages are coordinates of the model

    @classmethod
    def from_words(cls, words: Mapping[str, int | float]) -> OwnRules | None:
        """Read the words of `RULES_WORDS`, if they are there."""
        if "rules_hash" not in words:
            return None
        hash_, indexed, asks, parts, values = (
            int(words[f"rules_{name}"]) for name in ("hash", "indexed", "asks", "parts", "values")
        )
        return cls(hash_, bool(indexed), bool(asks), parts, values, Limits.from_words(words))


@dataclass(frozen=True)
class Settings:
    """Hold an experiment's rules; reals are binary32, as on the node."""

    seed: int
    nodes: int
    rounds: int
    model: Model
    init: Init
    batch: int
    local_steps: int
    optimizer: Optimizer
    lr: np.float32
    momentum: np.float32
    beta1: np.float32
    beta2: np.float32
    epsilon: np.float32
    weight_decay: np.float32
    val_permille: int
    eval_every: int
    lr_policy: LrPolicy
    lr_floor: np.float32
    stair_at: tuple[int, ...]
    stair_factor: np.float32
    loss_patience: tuple[int, ...]
    loss_factor: np.float32
    loss_reference: LossReference
    loss_ema: np.float32
    policy: PolicyKind
    bits: int
    error_feedback: bool
    segments: int
    sends: int
    threshold: int
    fifo: int
    unit: Unit
    score: Score
    reduce: Reduce
    score_ema: np.float32
    base: np.float32
    head: np.float32
    spread: Spread
    success: Success
    success_base: np.float32
    pulls: int
    ratio24: int
    fanout: int
    top: int
    gamma: np.float32
    max_norm: np.float32
    own_weight: np.float32
    merge_momentum: np.float32
    robust: Robust
    trim: int
    clip: np.float32
    liars: int
    lie: Lie
    lie_factor: np.float32
    mtu: int
    auth: bool
    pace: Pace
    rules: OwnRules | None = None
    listed_liars: tuple[int, ...] = ()  # Without them, the seed chooses the liars (SPEC.md 6.15).
    convex: bool = False
    independent_frames: bool = False  # A SEGMENT consists of slices (SPEC.md 10.6).
    statistics_apart: bool = False  # Running statistics count towards no norm of the weights (SPEC.md 6.17).
    probes: int = 0  # How many probes a score from the Hessian takes per batch (SPEC.md 6.3).
    privacy_noise: np.float32 = _ZERO  # Both are 0 unless training is private (SPEC.md 4.6).
    privacy_clip: np.float32 = _ZERO
    privacy_samples: int = 0  # The sampling rate is `batch` over this, or with 0 over the node's training samples.

    @property
    def in_norm(self) -> NDArray[np.bool_]:
        """Which parameters count towards the norm of a message, [P]."""
        counts = np.ones(self.model.parameters, np.bool_)
        counts[self.model.statistics] = not self.statistics_apart
        return counts

    @property
    def keeps_average(self) -> bool:
        """Whether nodes average a score of their gradients over the steps of a round (SPEC.md 6.3)."""
        return self.policy is PolicyKind.GIST and self.score in GRADIENT_SCORES

    @property
    def keeps_reference(self) -> bool:
        """Whether nodes remember what they told last (SPEC.md 6.3, 6.7, 6.13)."""
        pending = self.policy is PolicyKind.GIST and self.score is Score.PENDING
        return pending or self.policy in (PolicyKind.TOPK, PolicyKind.CHOCO)

    @property
    def pulls_parts(self) -> bool:
        """Whether nodes ask each other for parts (SPEC.md 6.5)."""
        if self.policy is PolicyKind.RULES:
            return self.rules is not None and self.rules.asks
        return self.policy is PolicyKind.SEGMENTED_GOSSIP

    @classmethod
    def from_words(cls, words: Mapping[str, int | float]) -> Settings:
        """Build from `CONFIG_WORDS` values (already range-checked by `gossamer.experiment`)."""
        own: dict[str, Any] = {
            "seed": int(words["seed_lo"]) | int(words["seed_hi"]) << 32,
            "model": Model.from_words(words),
            "stair_at": tuple(int(words[f"stair_at{i}"]) for i in range(int(words["stair_count"]))),
            "loss_patience": tuple(int(words[f"loss_patience{i}"]) for i in range(int(words["loss_count"]))),
            "rules": OwnRules.from_words(words),
            "listed_liars": listed_liars(words),
            "convex": "convex" in words,
            "independent_frames": "frames" in words,
            "statistics_apart": "frames" in words or "statistics" in words,
            "privacy_samples": int(words.get("privacy_samples", 0)),
            "probes": int(words.get("probes", 0)),
            **{name: np.float32(words.get(name, 0)) for name in ("privacy_noise", "privacy_clip")},
        }
        for name, kind in _field_types().items():
            if name not in own:
                own[name] = kind(words[name] if kind is np.float32 else int(words[name]))
        return cls(**own)


def liar_words(liars: Iterable[int]) -> dict[str, int]:
    """Return the keys of a config that stand for the block LIARS."""
    return {f"liar_{at}": node for at, node in enumerate(liars)}


def listed_liars(words: Mapping[str, int | float]) -> tuple[int, ...]:
    """Return the nodes of such keys."""
    return tuple(int(words[f"liar_{at}"]) for at in range(int(words["liars"]))) if "liar_0" in words else ()


@cache
def _field_types() -> Mapping[str, Any]:
    return get_type_hints(Settings)
