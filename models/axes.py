"""Refuse samples whose axes contradict the shape in which a model reads them."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import accumulate
from operator import mul

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import Experiment
from gossamer.models.dataset import Dataset


def axes_contradict(axes: Sequence[int], shape: Sequence[int]) -> bool:
    """Tell whether two shapes of the same size differ by more than joining neighbouring axes of one of them."""
    own, wanted = ({1, *accumulate(sizes, mul)} for sizes in (axes, shape))
    return max(own) == max(wanted) and not (own <= wanted or wanted <= own)


def check_axes(experiment: Experiment, dataset: Dataset) -> None:
    """Raise ExperimentError if the model would see the values of a sample scrambled."""
    if axes_contradict(dataset.axes, shape := list(experiment.network.input)):
        what = f"is {shape}, but a sample of {dataset.name} is {list(dataset.axes)}, so its values would be scrambled"
        fix = "transpose x to samples, height, width and channels, or flatten each sample if its order is meant"
        raise ExperimentError([Problem("", "model.input", what, fix)])
