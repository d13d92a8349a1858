"""Find the limits that an experiment sets, but that its pace cannot enforce."""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np

from gossamer.experiment._explain import Finding
from gossamer.experiment.setup import Setup
from gossamer.spec.constants import PolicyKind


def ignored_limits(experiment: Setup) -> Iterator[Finding]:
    """Yield a finding for each such limit."""
    if (apart := out_of_range(experiment)) is not None:
        first, second, distance_m = apart
        what = (
            f"is {experiment.radio.range_m:g}, but nodes {first} and {second} stand {distance_m:.3g} m apart, "
            "and in lockstep all nodes receive each other's frames"
        )
        yield ("radio", "range_m"), what, 'choose experiment.pace = "free", or a range that covers all nodes'
    if has_free_batteries(experiment):
        what = "cannot stop free-running nodes, which would go on training when it is empty"
        fix = 'choose experiment.pace = "lockstep", or remove it to get the battery life per 1,000 mAh'
        yield ("energy", "battery_mah"), what, fix


def has_free_batteries(experiment: Setup) -> bool:
    """Tell whether free-running nodes have batteries."""
    return experiment.experiment.pace == "free" and experiment.energy.battery_mah is not None


def out_of_range(experiment: Setup) -> tuple[int, int, float] | None:
    """Return two nodes that share in lockstep although they are out of range, with their distance in metres."""
    head, range_m = experiment.experiment, experiment.radio.range_m
    if range_m is None or head.pace != "lockstep" or experiment.policy.kind is PolicyKind.LOCAL:
        return None
    places_m = experiment.field.first_places(head.seed, head.nodes)
    corner_m = np.maximum(places_m - places_m.min(axis=0), places_m.max(axis=0) - places_m)
    for node in np.flatnonzero(np.hypot(*corner_m.T) > range_m).tolist():  # The others reach every corner.
        distances_m = np.hypot(*(places_m - places_m[node]).T)
        if distances_m.max() > range_m:
            return node, int(distances_m.argmax()), float(distances_m.max())
    return None
