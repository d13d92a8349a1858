"""Find the options that can have no effect, given the rest of an experiment.

They are warnings rather than errors, because the result is the one that the options describe, and a grid or an
override may well leave an option without a use. A loaded record states every default, so an
option counts as given only if it differs from its default. tests/methods/test_idle_options.py changes each option of
each policy, and compares these findings with what the change does to a run.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from typing import Final

from gossamer.experiment.idle.classes import in_classes
from gossamer.experiment.idle.findings import Idle, if_given, value_of
from gossamer.experiment.idle.graphs import in_graph
from gossamer.experiment.idle.lengths import after_the_end
from gossamer.experiment.idle.sections import in_sections
from gossamer.experiment.setup import Setup

_NOT_IN_FLEETS: Final = ("faults.liars", "adastair", "adaloss")


def idle_options(experiment: Setup) -> dict[str, str]:
    """Return a warning for each such option, by its full name."""
    return _warnings(
        chain(in_graph(experiment), in_classes(experiment), in_sections(experiment), after_the_end(experiment))
    )


def idle_on_engine(experiment: Setup, engine: str) -> dict[str, str]:
    """Do the same for the options that only another engine than this one reads."""
    why = "without the engine torch"
    return {} if engine == "torch" else _warnings(if_given(experiment, "train", "device", why, "choose that engine"))


def idle_in_fleet(rules: Setup) -> dict[str, str]:
    """Do the same for what a fleet's boards run. Their links are unknown, and they lack some remedies."""
    return _warnings(
        idle._replace(fix="remove it") if any(remedy in idle.fix for remedy in _NOT_IN_FLEETS) else idle
        for idle in chain(in_classes(rules), in_sections(rules))
    )


def _warnings(found: Iterable[Idle]) -> dict[str, str]:
    warnings: dict[str, str] = {}
    for key, what, fix in found:
        warnings.setdefault(key, f"{key}: {what}; {fix}")
    return warnings


def shared_idle_options(found: Sequence[tuple[Setup, Mapping[str, str]]]) -> list[set[str]]:
    """Return for each of a study's experiments the warnings about values that do have an effect in another one.

    A study gives such a value to all its cases, including a baseline or a control that has no use for it. Each
    experiment is `found` with its `idle_options`.
    """
    keys = {key for _, idle in found for key in idle}
    in_use = {
        (key, repr(value_of(experiment, key)))
        for experiment, idle in found
        for key in keys - idle.keys()
        if not _is_excused(experiment, key)
    }
    return [
        {text for key, text in idle.items() if (key, repr(value_of(experiment, key))) in in_use}
        for experiment, idle in found
    ]


def _is_excused(experiment: Setup, key: str) -> bool:
    """Tell whether an experiment has no use for an option, although it gets no warning about it."""
    if key.startswith("topology.") or key == "link.between":
        return experiment.policy.name in ("local", "fedavg")
    return key.startswith("link.") and experiment.policy.name == "local"
