"""Describe an option without effect, and tell whether an experiment gives it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from gossamer.experiment.own_rules import OwnRules
from gossamer.experiment.setup import Setup
from gossamer.experiment.unstated import FORMER_MAX_NORM, unstated

_RECORDED: Final = {"policy.frames": "independent", "policy.max_norm": FORMER_MAX_NORM}  # Defaults that records state.


class Idle(NamedTuple):
    """An option's full name, such as `policy.bits`, what is wrong with it, and the fix."""

    key: str
    what: str
    fix: str


def value_of(experiment: Setup, key: str) -> Any:
    """Return an option's value, or None if the section has no such option."""
    name, _, option = key.partition(".")
    section = getattr(experiment, name)
    if isinstance(section, OwnRules) and option in section.own:
        return section.own[option]
    return getattr(section, option, None)


def is_given(experiment: Setup, key: str) -> bool:
    """Tell whether an experiment has this option, with another value than its default."""
    name, _, option = key.partition(".")
    section = getattr(experiment, name)
    if field := type(section).model_fields.get(option):
        value = getattr(section, option)
        return value not in (field.default, unstated(experiment).get(key), _RECORDED.get(key))
    if not isinstance(section, OwnRules) or option not in section.own:
        return False
    defaults = getattr(experiment, name).program.values({}, rounds=experiment.training_rounds)
    return bool(experiment.own_values(name)[option] != defaults[option])


def is_spelled_out(experiment: Setup, key: str) -> bool:
    """Tell whether a file states this option, even as its default, and does not list all defaults as a record does."""
    name, _, option = key.partition(".")
    section = getattr(experiment, name)
    left_out = type(section).model_fields.keys() - section.model_fields_set - set(section.unused())
    later = unstated(experiment)  # An old record lacks these.
    is_short = any(getattr(section, other) is not None and f"{name}.{other}" not in later for other in left_out)
    return option in section.model_fields_set and is_short


def if_given(experiment: Setup, section: str, options: str, why: str, fix: str | None = None) -> Iterator[Idle]:
    """Yield those of the options, separated by spaces, that are given. `why` completes "has no effect"."""
    for option in options.split():
        if is_given(experiment, key := f"{section}.{option}"):
            yield Idle(key, f"has no effect {why}", f"{fix}, or remove it" if fix else "remove it")
