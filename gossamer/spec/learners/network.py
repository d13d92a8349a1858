"""The learner `network`: boards train the layers of [model] and merge their weights (SPEC.md 15.6)."""

from __future__ import annotations

from gossamer.spec.learners import FleetLearner


class Network(FleetLearner):
    """Take all settings from the node's words of the image; the arithmetic is that of any node."""

    trains = True
    requests = ("undo",)
