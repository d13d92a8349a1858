"""Tell the options that users chose from the defaults that follow from their choices."""

from __future__ import annotations

from contextlib import suppress

from gossamer.errors import GossamerError
from gossamer.experiment import TAGS, Experiment
from gossamer.experiment.derived import BUFFERS, default_buffer
from gossamer.experiment.own_rules import WORKED_OUT, OwnRules
from gossamer.results.comparison import Comparison


def chosen_differences(comparison: Comparison) -> list[str]:
    """List the options in which two runs differ, without those that have their defaults in both.

    This goes by the values, because older records do not tell which options the user wrote.
    """
    first, second = comparison.first.experiment, comparison.second.experiment
    chosen = [
        key
        for key, (one, other) in comparison.keys.items()
        if not (_is_default(first, key, one) and _is_default(second, key, other))
    ]
    return chosen or list(comparison.keys)


def _is_default(experiment: Experiment, key: str, value: object) -> bool:
    name, _, option = key.partition(".")
    section = getattr(experiment, name)
    field = type(section).model_fields.get(option)
    if value is None:
        return field is None or field.default is None or option in section.unused()
    if key in BUFFERS:
        return bool(value == default_buffer(experiment, key))
    if isinstance(section, OwnRules) and option in WORKED_OUT:
        return True
    if isinstance(section, OwnRules) and option in section.own:
        with suppress(GossamerError):  # A run can be looked at without its rule files.
            program = getattr(experiment, name).program
            return any(own.name == option and own.value == value for own in program.options)
    is_kind = option in (TAGS.get(name), "kind")  # It selects the other options, and so their defaults.
    return field is not None and not is_kind and bool(field.default == value)
