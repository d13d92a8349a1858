"""Keep the rules of a built fleet, with the label by which its boards know them."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment import TAGS, as_recorded
from gossamer.experiment.own_rules import OwnRules, have_same_class, unedited
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.folder.folder import FleetFolder


def load_to_build(file: Path, overrides: Sequence[str], out: Path) -> Fleet:
    """Read a fleet file that is to be built in `out`. Raises ExperimentError.

    A class that the folder was built with stays translated, even if this release would make it a draft.
    """
    try:
        return load_fleet(file, overrides)
    except ExperimentError:
        with suppress(GossamerError, OSError):
            built = FleetFolder.read(out).fleet.rules
            sections = {name: one for name in TAGS if isinstance(one := getattr(built, name), OwnRules)}
            classes = {name: found for name, one in sections.items() if (found := unedited(one, name))}
            labels = [f'{name}.hash="{one.hash:08x}-{one.digest:08x}"' for name, one in classes.items()]
            return load_fleet(file, [*overrides, *labels])
        raise


def with_built_rules(fleet: Fleet, built: FleetFolder) -> Fleet:
    """Return a fleet with the folder's label for unchanged rules, and its copies of those that a release has rewritten.

    Rules are part of the boards' program, so with another label no board could take an update without a cable.
    """
    before = {name: getattr(built.fleet.rules, name) for name in TAGS}
    sections = {name: as_recorded(getattr(fleet.rules, name), before[name], built.path, name) for name in TAGS}
    with_class = [name for name in TAGS if isinstance(sections[name], OwnRules) or isinstance(before[name], OwnRules)]
    if not with_class:
        return fleet
    is_same = all(have_same_class(sections[name], before[name], name) for name in with_class)
    label = built.fleet.rules_label if is_same else 0
    return replace(fleet, rules=fleet.rules.model_copy(update=sections), rules_label=label)
