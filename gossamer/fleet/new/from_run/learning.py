"""Translate how a run learned into the tables of a fleet file.

Unless boards start blank, frozen layers stay frozen, and the learning rate is at most 0.05, or less with momentum. A
batch normalization is folded into its layer, and is frozen if that layer is.

A policy that chooses its receivers gets `model.broadcast = false`, so that boards obey it. The run's rounds are stated
only if its schedule needs them.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.experiment import TAGS, Experiment, assumed_by, names_rules, split
from gossamer.experiment.idle.findings import is_given
from gossamer.experiment.own_rules import WORKED_OUT
from gossamer.experiment.radio_choice import DEFAULT_KIND
from gossamer.fleet.config.config import FleetConfig
from gossamer.fleet.config.converting import Rewriter
from gossamer.fleet.config.quantity import PRECISE_FEATURES_MAX
from gossamer.fleet.config.weights import layer_options
from gossamer.results.recorded import Recorded
from gossamer.rules.methods import METHODS, source_of
from gossamer.rules.program import addition_of, load
from gossamer.util.details import Detail

_RATE_MAX: Final = 0.05  # Higher rates let a few lessons undo trained weights.
_BITS: Final = 8
_PRECISE_BITS: Final = 16  # Merges of 8 bits would spoil the weights of a precise curve.
_RATE_MIN: Final = 2e-5
_STEPS_MIN: Final = 10  # In the whole run.
_HELD_OUT: Final = 0.2
_NOT_COPIED: Final = (*WORKED_OUT, "fifo")  # A fleet works these out for itself.
_ALWAYS_COPIED: Final = ("bits", "batch", "lr", *TAGS.values())  # Their defaults differ between the two kinds of file.
_SURROUNDINGS: Final = ("faults", "churn", "duty", "field", "boards", "radio")
_LINK_ERRORS: Final = ("loss", "corruption", "duplication", "overtaking", "delay_ms", "jitter_ms", "between")


@dataclass(frozen=True)
class Learning:
    """The tables [train], [policy] and [schedule], the option `fleet.held_out`, and what differs from the run."""

    tables: dict[str, dict[str, Any]]
    held_out: float
    notes: tuple[str, ...]


def take_learning(run: Recorded, project: Path, shard_size: int, *, is_blank: bool) -> Learning:
    """Copy a run's rule files into a project, and return the settings that name them. Raises RunError, OSError."""
    experiment = run.experiment
    notes: list[str] = []
    tables = {name: _changed(experiment, name) for name in ("train", "policy", "schedule")}
    if experiment.policy.frames == "independent":  # A fleet has another default.
        tables["policy"]["frames"] = "independent"
    for name, tag in TAGS.items():
        if names_rules(source := tables[name][tag]):
            tables[name][tag] = _copy_rules(source, run.folder, project)
    is_precise = (
        not experiment.network.objective.has_classes and experiment.network.input.numbers <= PRECISE_FEATURES_MAX
    )
    enough = _PRECISE_BITS if is_precise else _BITS
    if (bits := experiment.policy.bits) > enough and not _has_chosen_bits(run):
        tables["policy"]["bits"] = enough
        notes.append(
            f"policy.bits is {enough} instead of the run's default of {bits}, which needs more airtime and RAM; "
            "change it in fleet.toml if the policy needs exact values"
        )
    if experiment.policy.chooses_receivers:
        notes.append(
            Detail("model.broadcast is false, so each message goes to the peer that the policy names, as in the run")
        )
    allowed = FleetConfig.model_fields["train"].annotation
    assert allowed is not None
    train = tables["train"] = {key: value for key, value in tables["train"].items() if key in allowed.model_fields}  # ty: ignore[missing-attribute]
    if epochs := experiment.train.local_epochs:
        train["local_steps"] = min(epochs * math.ceil(shard_size / experiment.train.batch), 0xFFFF)
        notes.append(f"boards count no epochs, so train.local_steps is {train['local_steps']}")
    rate_max = float(f"{_RATE_MAX * (1 - train.get('momentum', 0)):.3g}")
    if experiment.model.weights is not None and _hardly_trained(train, run.rounds):
        notes.append("the run hardly trained the weights that it was given, so boards use their own [train]")
        train.clear()
    elif train["lr"] > rate_max and not is_blank:
        notes.append(f"train.lr is {rate_max:g} instead of {train['lr']:g}, at which lessons can undo trained weights")
        train["lr"] = rate_max
    train.pop("trainable", None)
    if experiment.network.frozen and is_blank:
        notes.append("blank boards train all layers, because the run's frozen ones would stay random")
    elif experiment.network.frozen:
        train["trainable"] = _trainable(run)
    if left := list(_left_behind(experiment)):
        notes.append(f"ignored, as boards find their own neighbours: {', '.join(left)}")
    is_validated = experiment.policy.name == "gist" or bool(experiment.own_classes)
    held_out = _HELD_OUT if experiment.data.common_validation else experiment.data.validation
    return Learning(
        tables, held_out if is_validated and experiment.network.objective.has_classes else 0.0, tuple(notes)
    )


def _has_chosen_bits(run: Recorded) -> bool:
    """Tell whether a run's `policy.bits` was stated, came from a fleet's file, or is what its rules assume."""
    program = run.experiment.policy.program
    is_assumed = program is not None and "32 bits" in assumed_by(program)
    return bool(run.info.get("states_bits")) or run.experiment.data.kind == "fleet" or is_assumed


def _trainable(run: Recorded) -> int | list[str | None]:
    """Return `train.trainable` for the layers of boards, into which normalizations are folded. Raises RunError."""
    experiment = run.experiment
    rewriter = Rewriter(layer_options(experiment.values()["model"]))
    rewriter.fold()
    names = rewriter.names_of({block.layer for block in experiment.network.trainable})
    if not names:
        what = "trained only batch normalizations, which boards fold into the frozen layers"
        raise RunError(what, str(run.folder), "repeat it with the last layer in train.trainable")
    return len(names) if isinstance(experiment.train.trainable, int) else names


def _hardly_trained(train: dict[str, Any], rounds: int) -> bool:
    """Tell whether a run only served to take a model over. With its settings, boards would learn no lesson."""
    return bool(rounds * train["local_steps"] < _STEPS_MIN or train["lr"] < _RATE_MIN)


def _changed(experiment: Experiment, name: str) -> dict[str, Any]:
    """Return the options that are not at their defaults, and all that a class of rules declares."""
    section = getattr(experiment, name)
    fields = type(section).model_fields
    values = section.model_dump(exclude={*_NOT_COPIED, *section.unused()}, exclude_none=True)
    return {
        key: value
        for key, value in sorted(values.items(), key=lambda item: item[0] not in TAGS.values())
        if key in _ALWAYS_COPIED or key not in fields or is_given(experiment, f"{name}.{key}")
    }


def _copy_rules(source: str, run: Path, project: Path) -> str:
    """Return the name of a published method, or else copy the class's file, and return its name in the project."""
    file, member = split(source)
    content = (run / file).read_bytes()
    for method in METHODS:
        shipped, shipped_member = split(source_of(method))
        if shipped_member == member and content == shipped.read_bytes() + addition_of(load(source_of(method))).encode():
            return method
    (project / file.name).write_bytes(content)
    return f"{file.name}:{member}"


def _left_behind(experiment: Experiment) -> Iterator[str]:
    """Name the settings of a run that a fleet does not get."""
    if experiment.topology.kind != "full":
        yield "[topology]"
    for name in _SURROUNDINGS:
        plain = Experiment.model_fields[name].default.model_dump()
        if getattr(experiment, name).model_dump() not in (plain, plain | {"kind": DEFAULT_KIND}):
            yield f"[{name}]"
    yield from (f"link.{key}" for key in _LINK_ERRORS if getattr(experiment.link, key))
    if experiment.data.common_validation:
        yield "data.common_validation"
