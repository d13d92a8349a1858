"""Check the options of private training, and work out its noise and each node's epsilon."""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, NoReturn

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment._explain import Finding
from gossamer.experiment._sections import ScheduleSection
from gossamer.experiment.accounting import NOISE_MAX, Spending, epsilon_of, first_true, least_noise
from gossamer.experiment.policies import GistPolicy
from gossamer.rules.scores import score_named
from gossamer.spec.constants import HEADER_BYTES, SECRET_BYTES, TAG_BYTES
from gossamer.spec.local import epoch_steps
from gossamer.spec.messages import Welcome

if TYPE_CHECKING:
    from gossamer.experiment.setup import Setup

DEFAULT_DELTA: Final = 1e-5
DEFAULT_CLIP: Final = 1.0
_MTU_MIN: Final = HEADER_BYTES + Welcome.LAYOUT.size + SECRET_BYTES + TAG_BYTES
# Through these names, rules would see the training samples without noise.
_RAW_NAMES: Final = frozenset({"compute", "backward", "outputs", "targets", "logits", "logit_gradient", "see_loss"})
_COMMON: Final = "set data.common_validation, which takes public samples from the test set"


@dataclass(frozen=True)
class Privacy:
    """The guarantee of a private run."""

    noise: float
    clip: float
    delta: float
    epsilons: tuple[float, ...]  # by node, after all rounds
    is_repeatable: bool
    secret: bytes = field(repr=False)  # The nodes' secrets are derived from it. It must never be stored.
    common: Spending | None = None  # The spending of all nodes, unless each node's shard size gives it.

    def configure(self, config: Mapping[str, int | float]) -> dict[str, int | float]:
        """Return the words of an image with those of private training."""
        words = {**config, "privacy_noise": self.noise, "privacy_clip": self.clip}
        if self.common is not None:
            words["privacy_samples"] = self.common.samples
            words["local_steps"] = self.common.steps // int(config["rounds"])
            words.pop("epochs", None)  # At one sampling rate, an epoch has equally many steps on all nodes.
        return words

    def stored(self) -> dict[str, Any]:
        """Return what a run's record says of it."""
        settings = {"noise": self.noise, "clip": self.clip, "repeatable": self.is_repeatable, "accountant": "rdp"}
        return {"epsilon": list(self.epsilons), "delta": self.delta, **settings}

    def describe(self) -> str:
        """Say in one line what the nodes spend."""
        spenders = [epsilon for epsilon in self.epsilons if epsilon] or [0.0]
        least, most = (f"{value:.3g}" for value in (min(spenders), max(spenders)))
        spent = f"{most} for each node" if least == most else f"from {least} to {most}, depending on the node,"
        return f"privacy: epsilon {spent} at delta {self.delta:g}, with noise {self.noise:.4g} and clip {self.clip:.4g}"

    def overlap_warnings(self, shards: Sequence[NDArray[np.int64]]) -> Iterator[str]:
        """Warn if several nodes train on the same sample. `shards` lists the numbers of each node's samples."""
        samples = np.concatenate(shards)
        holders = np.bincount(samples)
        if (shared := np.count_nonzero(holders > 1)) == 0:
            return
        spent = np.bincount(samples, np.repeat(self.epsilons, [len(shard) for shard in shards]))
        yield (
            f"data: {shared:,} samples are on several nodes, whose epsilons and deltas add up to as much as "
            f"{spent.max():.3g} and {holders.max() * self.delta:g}; remove data.samples_per_node for separate shards"
        )


def _conflicts(e: Setup) -> Iterator[Finding]:
    """Yield the options that would let a node's samples influence what it sends without noise."""
    if not e.train.is_private:
        for key in ("dp_delta", "dp_clip", "dp_repeatable"):
            if getattr(e.train, key) is not None:
                yield ("train", key), "gives no privacy without noise", "set train.dp_epsilon or train.dp_noise"
        return
    if e.train.dp_noise == 0:
        yield ("train", "dp_noise"), "is 0, which gives no privacy", "raise it, or set train.dp_epsilon instead"
    if e.network.statistics.size:
        what = "private training cannot train a batch normalization, which mixes the samples of a batch"
        yield ("model", "layers"), what, "use group_norm, or freeze the layer"
    if isinstance(e.schedule, ScheduleSection) and "adaloss" in e.schedule.policy:
        what = "AdaLoss follows the training loss, which a private node does not compute"
        yield ("schedule", "policy"), what, 'choose "adastair" or "cosine"'
    if isinstance(e.policy, GistPolicy):
        if score_named(e.policy.score).follows_training:
            what = f"{e.policy.score!r} reads the samples without noise"
            yield ("policy", "score"), what, 'choose "gradient", "taylor" or "fisher", which use the noisy gradients'
        if e.policy.success == "verified" and not e.data.common_validation:
            yield ("policy", "success"), "'verified' cannot use a private node's own samples", _COMMON
    if e.link.mtu_bytes < _MTU_MIN:
        yield (
            ("link", "mtu_bytes"),
            "is too small for the frame with a private node's secret",
            f"raise it to {_MTU_MIN}",
        )
    for at, group in enumerate(e.boards.groups):
        if group.frugal_option:
            yield ("boards", at, group.frugal_option), "frugal nodes cannot train privately", "remove it"
    yield from _check_rules(e)


def _check_rules(e: Setup) -> Iterator[Finding]:
    for key, program in (("policy", "name"), e.policy.program), (("schedule", "policy"), e.schedule.program):
        if program is None:
            continue
        if raw := sorted(_RAW_NAMES & {*program.uses, *program.entries}):
            what = f"{program.name} uses `{raw[0]}`, which needs the samples without the noise of private training"
            yield key, what, "choose other rules, or remove that use"
        if program.sets_steps_at:
            what = f"{program.name} sets local_steps, so the epsilon of private training is not known"
            yield key, what, "choose other rules, or leave the steps to train.local_steps"
        if program.sets_samples:
            what = f"{program.name} sets samples, so the epsilon of private training is not known"
            yield key, what, "choose other rules, or train on all samples"
        if {"validate", "validation_loss"} & {*program.uses} and not e.data.common_validation:
            yield key, f"{program.name} validates, but cannot use a private node's own samples", _COMMON


def privacy_of(e: Setup, config: Mapping[str, int | float], sizes: Sequence[int]) -> Privacy | None:
    """Plan the private training of nodes with so many samples of their own. Raises ExperimentError."""
    train = e.train
    if problems := [Problem("", ".".join(map(str, key)), what, mend) for key, what, mend in _conflicts(e)]:
        raise ExperimentError(problems)
    if not train.is_private:
        return None
    delta = train.dp_delta or DEFAULT_DELTA
    _check_delta(delta, sizes)

    def spending_of(samples: int) -> Spending:
        return Spending(samples, train.batch, e.experiment.rounds * _steps(config, samples))

    held = [size for size in sizes if size]
    mean = max(train.batch, round(sum(held) / len(held)))  # A rate cannot exceed 1.
    # Equal shards need no rate in their image.
    common = spending_of(mean) if set(held) != {mean} else None
    by_node = [common if common and size else spending_of(max(size, train.batch) if size else 0) for size in sizes]
    spendings = {spending for spending in by_node if spending.samples}
    if train.dp_noise is not None:
        noise = float(np.float32(train.dp_noise))
        _check_budget(e, spendings, noise, delta)
    else:
        assert train.dp_epsilon is not None
        noise = max(least_noise(spending, train.dp_epsilon, delta) for spending in spendings)
        if noise > NOISE_MAX:
            _refuse("dp_epsilon", f"is too small even for a noise of {NOISE_MAX}", "raise it, or take fewer steps")
    clip = float(np.float32(train.dp_clip or DEFAULT_CLIP))
    if not 1e-30 < noise * clip < 1e30:
        _refuse("dp_clip", f"times the noise is {noise * clip:g}, which float32 cannot work with", "choose one near 1")
    if train.dp_repeatable:
        secret = hashlib.sha256(f"gossamer private training {e.experiment.seed}".encode()).digest()
    else:
        secret = secrets.token_bytes(SECRET_BYTES)
    epsilons = tuple(epsilon_of(spending, noise, delta) for spending in by_node)
    return Privacy(noise, clip, delta, epsilons, bool(train.dp_repeatable), secret, common)


def _steps(config: Mapping[str, int | float], samples: int) -> int:
    """Return the steps per round of a node that trains on so many samples."""
    most = int(config["local_steps"]) if samples else 0
    if "epochs" not in config:
        return most
    return min(most, epoch_steps(int(config["epochs"]), samples, 0, int(config["batch"])))


def _check_delta(delta: float, sizes: Sequence[int]) -> None:
    most = max(sizes)
    if delta * most >= 1:
        what = f"is {delta:g}, which would allow publishing one of the {most:,} samples of node {sizes.index(most)}"
        _refuse("dp_delta", what, f"set it well below {1 / most:.2g}")


def _check_budget(e: Setup, spendings: set[Spending], noise: float, delta: float) -> None:
    """Refuse a run whose given noise would use up its given budget before the end."""
    budget, rounds = e.train.dp_epsilon, e.experiment.rounds

    def spent(count: int) -> float:
        shortened = (it._replace(steps=it.steps // rounds * count) for it in spendings)
        return max((epsilon_of(it, noise, delta) for it in shortened), default=0.0)

    if budget is not None and spent(rounds) > budget:
        affordable = first_true(lambda count: spent(count) > budget, 0, rounds) - 1
        what = f"is {budget:g}, but {rounds:,} rounds with train.dp_noise = {noise:g} spend {spent(rounds):.3g}"
        fewer = f"set experiment.rounds to {affordable}, or " if affordable else ""
        _refuse("dp_epsilon", what, f"{fewer}remove train.dp_noise to have it computed")


def _refuse(key: str, what: str, mend: str) -> NoReturn:
    raise ExperimentError([Problem("", f"train.{key}", what, mend)])
