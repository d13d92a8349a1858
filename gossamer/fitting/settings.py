"""Tune a fleet's training settings on its journals (docs/fleets/fleet-tuning.md).

The search varies the learning rate, the weight decay, the merge momentum and the number of steps. The boards' held-out
samples both choose the winner and measure it, so its gain can be too high. All settings, including the present ones,
start afresh and lose nothing to the network or to power cuts. Journals from flash have no common clock, so they are
assumed to end together.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_node_image
from gossamer.fleet.image.memory import check_fit
from gossamer.fleet.trial.what_if import History
from gossamer.fleet.weights.starting import given_for
from gossamer.runs.cores import Workers
from gossamer.runs.watching import Watcher
from gossamer.spec.image import pack_block, parse_image
from gossamer.spec.nn import activations
from gossamer.util.statistics import Interval, one_interval
from gossamer.util.text import counted

Settings = Mapping[str, float]  # by dotted key
F64 = NDArray[np.float64]
_SEARCH_SEEDS, _FINAL_SEEDS = 2, 10
_RATE_FACTORS: Final = (0.1, 0.25, 0.5, 2, 4, 8)
_STEPS_MAX: Final = 80  # per round; more would keep a board busy for long


@dataclass(frozen=True)
class Tuned:
    """The best settings for a fleet's journals, and what they gain. Accuracies are fractions."""

    best: Settings
    """The options that differ from the fleet's in the best trial; empty if its own settings were the best."""
    accuracy: float
    """The mean accuracy of the fleet's own settings on the held-out samples."""
    by_seed: Interval
    """The gain in accuracy, with its 95 % interval over paired seeds."""
    by_sample: Interval
    """The same gain, with its 95 % interval over the held-out samples."""
    samples: int
    """The number of held-out samples."""
    tried: int
    """The number of settings that were compared."""

    @property
    def settings(self) -> Settings:
        """The options to change: the best ones if their gain exceeds both intervals, and otherwise none."""
        return self.best if all(gain.mean > gain.half for gain in (self.by_seed, self.by_sample)) else {}

    def values(self) -> dict[str, Any]:
        """Return the result as plain values."""
        gain = {"mean": self.by_seed.mean, "over_seeds": self.by_seed.half, "over_samples": self.by_sample.half}
        found = {"set": dict(self.settings), "best": dict(self.best), "accuracy": self.accuracy, "gain": gain}
        return found | {"held_out": self.samples, "tried": self.tried, "seeds": _FINAL_SEEDS}

    def __str__(self) -> str:
        lines = [f"your settings get {self.accuracy:.1%} of {self.samples:,} held-out samples right"]
        if not self.best:
            return f"{lines[0]}\nkeep your settings: they are the best of {self.tried}"
        gain = f"{100 * self.by_seed.mean:z.1f} ± {100 * self.by_seed.half:.1f} points over {_FINAL_SEEDS} paired seeds"
        lines.append(f"the best of {self.tried} gains {gain} (± {100 * self.by_sample.half:.1f} over the samples)")
        options = " ".join(f"--set {text}" for text in _overrides(self.best))
        lines.append(f"use {options}" if self.settings else "keep your settings: that is within chance")
        return "\n".join(lines)


def tune_settings(folder: Path, seed: int, workers: Workers, watcher: Watcher) -> Tuned:
    """Replay a fleet's journals with other settings, one option at a time. Raises GossamerError.

    The winner is then compared with the fleet's own settings on seeds that had no part in choosing it.
    """
    stored = FleetFolder.read(folder)
    if not stored.fleet.learner.trains:
        what = f"the learner '{stored.fleet.kind.name.lower()}' has no training settings to tune"
        raise RunError(what, str(folder), "compare options of [fleet] with `gossamer fleet try`")
    history = History(stored)
    if len(set(history.labels.tolist())) < 2:
        what = "its held-out samples all have one class, so they cannot tell settings apart"
        raise RunError(what, str(folder), "teach the boards more, and record for longer")
    seeds = [(seed * (_SEARCH_SEEDS + _FINAL_SEEDS) + at) % 2**32 for at in range(_SEARCH_SEEDS + _FINAL_SEEDS)]
    best: Settings = {}
    least, tried = float("inf"), 0
    for candidates in _steps(stored.fleet):
        fleets = [(own, fleet) for more in candidates if (fleet := _changed(stored, own := {**best, **more}))]
        right, errors = _replay(history, [fleet for _, fleet in fleets], seeds[:_SEARCH_SEEDS], workers)
        for (own, _), accuracy, error in zip(fleets, right, errors, strict=True):
            name = " ".join(_overrides(own)) or "your settings"
            watcher.say(f"{accuracy.mean():6.1%} right, Brier score {error.mean():.4f}: {name}")
            if error.mean() < least:
                best, least = own, float(error.mean())
        tried += len(fleets)
    watcher.say(f"measuring the gain on {counted(_FINAL_SEEDS, 'new seed')}")
    finalists = [stored.fleet, stored.changed(_overrides(best))] if best else [stored.fleet]
    right, _ = _replay(history, finalists, seeds[_SEARCH_SEEDS:], workers)
    by_seed, by_sample = (one_interval((right[-1] - right[0]).mean(axis=axis).tolist()) for axis in (1, 0))
    return Tuned(best, float(right[0].mean()), by_seed, by_sample, len(history.labels), tried)


def _steps(fleet: Fleet) -> Iterator[list[Settings]]:
    """Yield the changes to try, option by option. The first is no change, so that it wins a tie."""
    train, policy = fleet.rules.train, fleet.rules.policy
    steps = train.local_steps
    assert steps is not None  # a fleet file has no local_epochs
    yield [{}, *({"train.lr": float(f"{train.lr * factor:.3g}")} for factor in _RATE_FACTORS)]
    for key, now, values in (
        ("train.weight_decay", train.weight_decay, (0.0, 0.001, 0.01)),
        ("policy.merge_momentum", policy.merge_momentum, (0.0, 0.4)),
        ("train.local_steps", steps, (steps // 2, min(2 * steps, _STEPS_MAX))),
    ):
        yield [{key: value} for value in values if value != now]


def _overrides(settings: Settings) -> list[str]:
    return [f"{key}={value}" for key, value in settings.items()]


def _changed(folder: FleetFolder, settings: Settings) -> Fleet | None:
    """Return the fleet with other settings; None if its other options forbid them, or boards have no room for them."""
    if not settings:
        return folder.fleet
    blocks = b"".join(pack_block(tag, block) for tag, block in parse_image(folder.image).blocks.items())
    try:
        fleet = folder.changed(_overrides(settings))
        check_fit(fleet, build_node_image(fleet, blocks, given=given_for(folder, fleet)))
    except ExperimentError, RunError:
        return None
    return fleet


def _replay(history: History, fleets: Sequence[Fleet], seeds: Sequence[int], workers: Workers) -> tuple[F64, F64]:
    """Return the two results of `_trial` for every fleet and seed, each [fleets, seeds, samples]."""
    found = dict(workers.map(_trial, [(history, fleet, seed) for fleet in fleets for seed in seeds]))
    results = np.array([found[at] for at in sorted(found)]).reshape(len(fleets), len(seeds), 2, len(history.labels))
    return results[:, :, 0], results[:, :, 1]


def _trial(history: History, fleet: Fleet, seed: int) -> tuple[F64, F64]:
    """Return for each held-out sample the share of boards that get it right, and their mean Brier score.

    The Brier score varies less than accuracy. Unlike the cross-entropy it is bounded, so one wrong label cannot decide.
    """
    weights, _ = history.train(fleet, seed)
    network, inputs = history.network_of(fleet), history.features.T[:, :, None]
    with np.errstate(all="ignore"):  # a rate that is too high may overflow
        logits = np.stack([activations(network, own[:, None], inputs)[-1][0, 0, :, :, 0].T for own in weights])
    logits = np.nan_to_num(logits).astype(np.float64)  # [boards, samples, classes]
    odds = np.exp(logits - logits.max(axis=2, keepdims=True))
    misses = odds / odds.sum(axis=2, keepdims=True) - np.eye(logits.shape[2])[history.labels]
    return (logits.argmax(axis=2) == history.labels).mean(axis=0), np.square(misses).sum(axis=2).mean(axis=0)
