"""Fit a data set to another task than classification: its targets, and the groups that partitions deal."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from gossamer.errors import Problem
from gossamer.experiment import Experiment
from gossamer.models.dataset import Dataset
from gossamer.models.last_activation import last_activation
from gossamer.models.objects import Objects
from gossamer.models.partition import Indices
from gossamer.spec.nn import Shape, task_words
from gossamer.util.text import counted

_NAMES_SHOWN = 8


def for_task(experiment: Experiment, dataset: Dataset) -> Dataset:
    """Return the data set with its targets as nodes store them, and the task's strata as its classes."""
    task = experiment.network.objective
    if not task.has_targets:
        return replace(dataset, targets=np.zeros((len(dataset.x), 0), task.target_type))
    if task.has_grid and dataset.objects is not None:
        dataset = _on_grid(dataset, dataset.objects, *task.shape[:2])
    if task.takes_logits and task.width == 1 and dataset.targets is None and dataset.classes == 2:
        dataset = replace(dataset, targets=dataset.y[:, None], target_names=dataset.class_names[1:])
    if task.has_classes or dataset.targets is None:
        return dataset
    targets = dataset.targets.astype(task.target_type)
    called = list(dataset.target_names or map(str, range(targets.shape[1])))
    groups, names = task.strata(targets, called) or (np.zeros(len(targets)), [])
    return replace(dataset, targets=targets, y=groups.astype(np.uint8), classes=len(names), class_names=tuple(names))


def _on_grid(dataset: Dataset, objects: Objects, rows: int, columns: int) -> Dataset:
    """Make targets of the objects, and note how many are lost because they share a cell."""
    targets, notes = objects.on_grid(len(dataset.x), rows, columns), dataset.notes
    if lost := len(objects.label) - np.count_nonzero(targets):
        what = f"{lost:,} of {len(objects.label):,} objects share a cell of the {rows} x {columns} grid"
        notes += (f"{what} with a larger one, and count neither in training nor in F1; a larger input has more cells",)
    return replace(dataset, targets=targets, target_names=objects.names, notes=notes)


def other_task(experiment: Experiment, dataset: Dataset) -> str:
    """Return the end of the fix for a classifier with one output: the task for which one output is right."""
    if experiment.network.classes != 1:
        return ""
    if dataset.classes != 2:
        return ', or set train.task = "regression" to predict a number'
    steps = ['set train.task = "multi_label"']
    if last := last_activation(experiment.network):
        steps.append(f"remove the last {last.name}, as that loss applies a sigmoid itself")
    if experiment.data.set is None and dataset.class_names != ("0", "1"):
        steps.insert(0, "give the labels as 0 and 1")
    return f"; or, for a binary classifier with one output, {' and '.join(steps)}"


def needs_detection(experiment: Experiment) -> Problem:
    """Return the problem of another task with images that have boxes."""
    what = f"is '{experiment.network.task.name.lower()}', but {experiment.data.called} has objects in images"
    return Problem("", "train.task", what, 'set it to "detection"')


def object_misfits(experiment: Experiment, objects: Objects) -> Iterator[Problem]:
    """Yield the ways in which images with objects do not suit the task or the model."""
    network, name, classes = experiment.network, experiment.data.called, len(objects.names)
    shown = ", ".join(objects.names[:_NAMES_SHOWN]) + ", ..." * (classes > _NAMES_SHOWN)
    if network.objective.has_targets and not network.objective.has_grid:
        yield needs_detection(experiment)
    elif tuple(network.input) != objects.shape and network.objective.has_grid:
        what = f"is {network.input}, but the images of {name} are {Shape(*objects.shape)}"
        yield Problem("", "model.input", what, f"give {list(objects.shape)}")
    elif network.objective.has_grid and (own := network.shapes[-1].channels - 1) != classes:
        what = f"the model detects {counted(own, 'kind')} of object, and {name} has {classes}: {shown}"
        if experiment.model.architecture is None:
            yield Problem("", "model.layers", what, f"end with {classes + 1} filters, the first for the background")
        else:
            yield Problem("", "model.classes", what, f"give {classes}")


def task_misfits(experiment: Experiment, dataset: Dataset) -> Iterator[Problem]:
    """Yield the ways in which a data set from `for_task` does not suit the task's model or the partition."""
    task, name, data = experiment.network.objective, experiment.train.task, experiment.data
    if dataset.targets is None:
        mend = "give images with boxes" if task.has_grid else "give a .csv, .parquet or .npz file with targets"
        yield Problem("", "train.task", f"is '{name}', but {dataset.name} has one class for each sample", mend)
    elif (width := dataset.targets.shape[1]) != task.width:
        what = f"the model predicts {counted(task.width, 'target')}, {dataset.name} has {width:,} for each sample"
        mend = f"end the model with {counted(width, 'output')}, or name other targets in data.label"
        yield Problem("", "model.layers", what, mend)
    elif data.deals_classes and not dataset.classes:
        what = f"'{data.partition}' partitions by class, but the targets of '{name}' have no classes"
        yield Problem("", "data.partition", what, "choose 'iid', 'quantity' or 'groups'")


def fitted_words(experiment: Experiment, dataset: Dataset, samples: Indices) -> dict[str, int | float]:
    """Return the task's words of the image, with the constants that it takes from these samples."""
    model = experiment.network
    fitted = () if dataset.targets is None else dataset.target_scaling or model.objective.fit(dataset.targets[samples])
    return task_words(model.task, (*model.constants, *fitted))
