"""Complete and check the settings of a fleet whose network learns in bursts (SPEC.md 16)."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final, Self

from gossamer.experiment._checks import exact
from gossamer.experiment._explain import Finding
from gossamer.experiment._load import Tables
from gossamer.experiment._sections import ScheduleSection
from gossamer.experiment.policies import GistPolicy
from gossamer.fleet.config.config import RECORD_BYTES, SAMPLES_BYTES, FleetConfig
from gossamer.spec.constants import (
    HEADER_BYTES,
    SEAL_BYTES,
    SIGNATURE_BYTES,
    TAG_BYTES,
    TALLY_HEAD_BYTES,
    TALLY_SIGNATURES,
    TALLY_TEACHERS_MAX,
)
from gossamer.spec.learners import learner_named

# These defaults were chosen on the validation tasks of benchmarks/bursts.py.
_GIST: Final = {"name": "gist", "segments": 4, "sends": 4, "threshold": 1, "spread": "round_robin", "fifo": 8}
_ADASTAIR: Final = {"policy": "adastair", "milestones": [0.5, 0.75], "stair_factor": 4}
_RATE_WITH_MEANS: Final = 0.5
_RATE_FROM_RANDOM: Final = 0.1
_MERGE_MOMENTUM: Final = 0.4
PERIODIC_SCHEDULES: Final = ("constant", "plateau")
_TALLIES_BYTES: Final = 10_240  # By default, the tallies take this much RAM, but have room for _TEACHERS_MIN.
_TEACHERS_MIN: Final = 8
_NOTICE_BYTES: Final = 56  # Each class adds 33 bits.
_LISTED_BYTES: Final = 10  # for each teacher


@dataclass(frozen=True)
class Bursts:
    """The shape of a fleet's bursts. A board holds the tallies of at most `teachers` boards for each class."""

    rounds: int
    has_means: bool
    teachers: int
    tally_bytes: int
    states_rounds: bool = False
    states_teachers: bool = False
    declines_outlines: bool = False
    declines_broadcasts: bool = False

    @classmethod
    def of(cls, config: FleetConfig) -> Self | None:
        """Return the bursts of a fleet file, or None if it has none."""
        model, front = config.model, config.fleet.front
        if not model.bursts:
            return None
        tally_bytes = TALLY_HEAD_BYTES
        if model.means:
            signature_bytes = TALLY_SIGNATURES * SIGNATURE_BYTES if front.check_view else 0
            tally_bytes += math.ceil((front.features + signature_bytes) / 4) * 4
        teachers = model.teachers or _default_teachers(tally_bytes, len(config.fleet.classes))
        return cls(
            model.burst_rounds,
            model.means,
            teachers,
            tally_bytes,
            states_rounds="burst_rounds" in model.model_fields_set,
            states_teachers=bool(model.teachers),
            declines_outlines=not model.outlines,
            declines_broadcasts=not model.broadcast,
        )

    def teachers_with(self, classes: int) -> int:
        """Return what `teachers` would be if the file had so many classes."""
        return self.teachers if self.states_teachers else _default_teachers(self.tally_bytes, classes)

    def frame_bytes(self, classes: int) -> int:
        """Return the size of the longest frame whose message cannot be cut into pieces."""
        notice_bytes = _NOTICE_BYTES + math.ceil(33 * classes / 8)
        message_bytes = max(notice_bytes, 2 + self.tally_bytes, 2 + _LISTED_BYTES * self.teachers)
        return HEADER_BYTES + SEAL_BYTES + message_bytes + TAG_BYTES


def _default_teachers(tally_bytes: int, classes: int) -> int:
    return min(max(_TALLIES_BYTES // (tally_bytes * classes), _TEACHERS_MIN), TALLY_TEACHERS_MAX)


def add_burst_defaults(tables: Tables, names_policy: bool) -> bool:
    """Tell whether a fleet learns in bursts, and if so, fill in the options that it leaves out.

    A policy or schedule that the file names has the defaults of an experiment.
    """
    if not all(
        isinstance(tables.get(name), dict) for name in ("model", "fleet", "train", "schedule", "policy", "link")
    ):
        return False
    model: dict[str, Any] = tables["model"]
    has_means = model.get("means") is True
    needs_bursts = has_means or tables["schedule"].get("policy", "constant") not in PERIODIC_SCHEDULES
    if not learner_named(model.get("kind", "network")).trains or model.get("bursts", needs_bursts) is not True:
        return False
    model["bursts"] = True
    if not names_policy:
        tables["policy"] = {**_GIST, **tables["policy"], "name": _GIST["name"]}
    if "policy" not in tables["schedule"]:
        tables["schedule"] = _ADASTAIR | tables["schedule"]
    is_steep = "target" in tables["fleet"]  # A squared error has steeper gradients than a cross-entropy.
    if "weights" not in model and not is_steep and tables["train"].get("optimizer", "sgd") == "sgd":
        tables["train"].setdefault("lr", _RATE_WITH_MEANS if has_means else _RATE_FROM_RANDOM)
    tables["fleet"].setdefault("held_out", 0.0)
    tables["link"].setdefault("reassembly", 4)
    return True


def has_dense_hidden_layers(model: dict[str, Any]) -> bool:
    """Tell whether a table [model] lists only dense layers, and more than one."""
    layers = model.get("layers")
    return isinstance(layers, list) and len(layers) > 2 and all(isinstance(width, int) for width in layers)


def can_adapt_training(model: dict[str, Any]) -> bool:
    """Tell whether boards may adapt how they train a table [model]: dense hidden layers, or given ones of any kind."""
    has_tables = any(isinstance(layer, dict) for layer in model.get("layers", ()))
    return has_dense_hidden_layers(model) or (has_tables and "weights" in model)


def stated_training(tables: Tables, names_policy: bool) -> list[str]:
    """Return the options by which a file says how hard boards train (SPEC.md 16.14), before it gets the defaults."""
    options = ["policy.name"] if names_policy else []
    if isinstance(model := tables.get("model"), dict) and "burst_rounds" in model:
        options.append("model.burst_rounds")
    for section in "train", "schedule":
        if isinstance(tables[section], dict):
            options += [f"{section}.{key}" for key in tables[section]]
    # Freezing says what boards train, not how hard. A stated "all" has always counted, and its boards keep their bits.
    if "train.trainable" in options and tables["train"]["trainable"] != "all":
        options.remove("train.trainable")
    return options


def add_merge_momentum(tables: Tables, names_policy: bool) -> bool:
    """Give the default policy of bursts a momentum if there are hidden layers, and return whether it got one."""
    model, policy = tables["model"], tables["policy"]
    starts_at_random = has_dense_hidden_layers(model) and "weights" not in model
    if not starts_at_random or names_policy or {"merge_momentum", "robust"} & policy.keys():
        return False
    policy["merge_momentum"] = _MERGE_MOMENTUM
    return True


def check_bursts(config: FleetConfig) -> Iterator[Finding]:
    """Yield the options that do not work with a fleet's bursts, or without them."""
    model = config.model
    if model.teachers and not model.means:
        yield ("model", "teachers"), "has no effect without means", "remove it, or set means = true"
    if "outlines" in model.model_fields_set and (model.means or not model.bursts):
        yield ("model", "outlines"), "has an effect only with bursts and without means", "remove it"
    if model.samples and (model.weights is None or not model.bursts or not model.outlines):
        what = "cannot be rehearsed without weights, without bursts, or with outlines = false"
        yield ("model", "samples"), what, 'remove it, or set model.samples=""'
    if (bursts := Bursts.of(config)) is None:
        if model.means:
            yield ("model", "means"), "needs bursts", "remove bursts = false"
        for option in sorted({"broadcast", "burst_rounds"} & model.model_fields_set):
            yield ("model", option), "has no effect without bursts", "remove it, or set bursts = true"
        return
    yield from _check_room(config, bursts)
    if isinstance(config.schedule, ScheduleSection):
        yield from _check_schedule(config.schedule, bursts.rounds)
    if model.means:
        yield from _check_means(config)


def _check_room(config: FleetConfig, bursts: Bursts) -> Iterator[Finding]:
    fleet, classes = config.fleet, len(config.fleet.classes)
    if config.link.mtu_bytes < (needed := bursts.frame_bytes(classes)):
        what = f"is {config.link.mtu_bytes}, but this fleet's bursts have messages of {needed} bytes"
        yield ("link", "mtu_bytes"), what, f"raise it to {needed}"
    tallies_bytes = classes * bursts.teachers * (bursts.tally_bytes + RECORD_BYTES)
    if fleet.keep > (fits := max(0, SAMPLES_BYTES - tallies_bytes) // (fleet.sample_bytes + RECORD_BYTES)):
        what = f"is {fleet.keep}, but beside the other boards' tallies, the flash has room for {fits} samples"
        yield ("fleet", "keep"), what, "lower it, or model.teachers" if bursts.has_means else "lower it"


def _check_schedule(schedule: ScheduleSection, rounds: int) -> Iterator[Finding]:
    longer = "or raise model.burst_rounds"
    if "adastair" in schedule.policy and all(math.ceil(exact(at) * rounds) >= rounds for at in schedule.milestones):
        what = f"has none within a burst of {rounds} rounds, so the rate would never fall"
        yield ("schedule", "milestones"), what, f"give earlier ones, {longer}"
    if "adaloss" in schedule.policy and all(math.ceil(exact(at) * rounds) + 3 > rounds for at in schedule.patience[:1]):
        what = f"outlasts a burst of {rounds} rounds, so the rate would never fall"
        yield ("schedule", "patience"), what, f"shorten it, {longer}"


def _check_means(config: FleetConfig) -> Iterator[Finding]:
    key, instead = ("model", "means"), "or replace means with bursts = true"
    layers = config.model.layers
    if config.model.weights is not None:
        yield key, "would replace model.weights", f"remove the weights, {instead}"
    elif config.model.input or layers not in (None, (config.fleet.front.features, len(config.fleet.classes))):
        yield key, "needs a single dense layer", f"remove model.layers, {instead}"
    if config.train.lr >= 2:
        yield ("train", "lr"), f"is {config.train.lr:g}, at which training from means can diverge", "set it below 2"
    if isinstance(config.policy, GistPolicy) and config.policy.success == "verified":
        yield ("policy", "success"), "cannot verify weights that start from means", f"remove it, {instead}"
