"""Define the options of `[[boards]]` that say how a group's nodes learn."""

from __future__ import annotations

from typing import Literal

from gossamer.experiment.section import Count, Section


class GroupLearning(Section):
    """Hold the options of a group of boards that say how its nodes learn."""

    recompute: bool | None = None
    """Compute activations again in the backward pass instead of keeping them. It takes longer and gives the same
    weights. By default, a group recomputes if it does not fit otherwise."""
    frugal: bool | None = None
    """Merge each frame as it arrives, which needs about a third of the memory. By default, a group is frugal if it
    does not fit otherwise. Only for the policy `dpsgd`, without `robust` and `merge_momentum`."""
    last_layers: Count | None = None
    """Train only this many layers, counting those with parameters from the end, and get the others from neighbours.
    A larger number than the model has means all. By default, a group trains as many as fit.
    Setting it makes the group frugal."""
    merge_among: Literal["all", "trainers"] = "all"
    """Whose values count in the mean of a layer: those of `all` neighbours, or only of the `trainers` of that layer,
    as in DSparse. `trainers` makes the group frugal."""

    @property
    def frugal_option(self) -> str | None:
        """Name an option that makes the group frugal, if one is set."""
        given = {"frugal": self.frugal, "last_layers": self.last_layers, "merge_among": self.merge_among != "all"}
        return next((name for name, value in given.items() if value), None)
