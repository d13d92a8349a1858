"""Keep the rules of a built fleet, with the label by which its boards know them."""

from __future__ import annotations

from dataclasses import replace

from gossamer.experiment import TAGS, as_recorded
from gossamer.experiment.own_rules import OwnRules, have_same_class
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.folder import FleetFolder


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
