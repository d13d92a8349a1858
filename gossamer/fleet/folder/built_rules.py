"""Keep the rules of a built fleet when a release has rewritten its method, or the parent of its class."""

from __future__ import annotations

from dataclasses import replace

from gossamer.experiment import TAGS, as_recorded
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.folder import FleetFolder


def with_built_rules(fleet: Fleet, built: FleetFolder) -> Fleet:
    """Return a fleet with the folder's copies of such rules.

    Rules are part of the boards' program, so with today's text no board could take an update without a cable.
    """
    sections = {
        name: as_recorded(getattr(fleet.rules, name), getattr(built.fleet.rules, name), built.path, name)
        for name in TAGS
    }
    if all(section is getattr(fleet.rules, name) for name, section in sections.items()):
        return fleet
    return replace(fleet, rules=fleet.rules.model_copy(update=sections))
