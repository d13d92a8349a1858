"""Keep the samples of a private run from shaping each other before the noisy step.

Whatever is fitted to data, such as a scaling, is fitted to the held-out samples, which the guarantee leaves out.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import Experiment
from gossamer.experiment.public_rows import public_rows_problem
from gossamer.models import partition
from gossamer.models.dataset import Dataset
from gossamer.models.partition import Indices
from gossamer.models.scaling import Scaling
from gossamer.util.text import counted

_FEW_HELD_OUT: Final = 20


def fleet_refusal() -> Problem:
    """Return the problem of a private run on a fleet's recordings."""
    what = "private training cannot use a fleet's recordings, whose windows overlap and share one fitted scaling"
    return Problem("", "data.file", what, "give a table or an array of separate samples, or remove the dp_ options")


def restandardized(dataset: Dataset, held_out: Indices) -> Dataset:
    """Replace the scaling of a built-in set, if it has one, by that of the held-out samples."""
    if dataset.scaling is None:
        return dataset
    values = dataset.original_features()
    scaling = Scaling.standard(values[held_out])
    return replace(dataset, x=scaling.apply(values), scaling=scaling)


def split_held_out(experiment: Experiment, dataset: Dataset, held_out: Indices) -> tuple[Indices, Indices]:
    """Divide the held-out samples into those for common validation and those for the test. Raises ExperimentError."""
    count = experiment.data.common_validation or 0
    if count >= len(held_out):
        what = f"is {count:,}, but a private run takes these from its {counted(len(held_out), 'held-out sample')}"
        raise ExperimentError([Problem("", "data.common_validation", what, "lower it, or hold out more samples")])
    # The strata of other tasks, such as the deciles of a target, are computed from all samples.
    classes = dataset.y if experiment.network.objective.has_classes else np.zeros_like(dataset.y)
    return partition.split_common(experiment.experiment.seed, classes, held_out, count)


def check_public_rows(experiment: Experiment, dataset: Dataset) -> None:
    """Refuse a private run whose held-out rows nobody has declared public. Raises ExperimentError."""
    has_own_test = dataset.test is not None and dataset.before_test is None
    if problem := public_rows_problem(experiment, has_own_test=has_own_test):
        raise ExperimentError([problem])


def check_classes(experiment: Experiment, dataset: Dataset, held_out: Indices) -> None:
    """Refuse classes whose names and numbers are known only from private samples. Raises ExperimentError."""
    if not dataset.has_inferred_classes:
        return
    task = experiment.network.objective
    if task.has_grid and dataset.objects is not None:
        names = dataset.objects.names
        seen = dataset.objects.label[np.isin(dataset.objects.image, held_out)]
    elif task.has_classes:
        names = dataset.class_names
        seen = dataset.y[held_out].astype(np.int64)
    else:
        return
    are_output_numbers = names == tuple(map(str, range(len(names))))
    unseen = [name for label, name in enumerate(names) if label not in seen]
    if unseen and not are_output_numbers:
        what = f"is missing, and only private samples have the class {unseen[0]!r}, which the model would reveal"
        raise ExperimentError([Problem("", "data.classes", what, "list all classes there")])


def private_notes(experiment: Experiment, dataset: Dataset, held_out: Indices) -> Iterator[str]:
    """Yield what the guarantee leaves out of a user's data, and warn of a scaling from too few samples."""
    data = experiment.data
    if dataset.scaling is not None and not dataset.scaling.by_sample and len(held_out) < _FEW_HELD_OUT:
        yield (
            f"a private run fits its scaling to only {counted(len(held_out), 'held-out sample')}; "
            'hold out more, or scale with known constants and set data.scaling = "none"'
        )
    if data.file is None:
        return
    if data.deals_classes and experiment.experiment.nodes > 1:
        yield (
            f"the partition {data.partition!r} reads the labels without noise, so epsilon holds only for the shards "
            "as dealt; to protect the labels fully, choose 'iid', 'quantity', 'groups' or 'nodes'"
        )
