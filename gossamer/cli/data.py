"""Do `gossamer experiment data`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.cli.printing import note, warn
from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment import Experiment, place_problems
from gossamer.report import holdings_page, write_page
from gossamer.report.objects import IMAGES_SHOWN, objects_card
from gossamer.runs.jobs import load
from gossamer.util.text import counted

if TYPE_CHECKING:
    from gossamer.models import Column, Dataset, Dealt

_FEATURES_SHOWN: Final = 30


def show(path: Path, overrides: Sequence[str], out: Path | None) -> None:
    """Draw who holds what."""
    from gossamer import models

    experiment = load(path, overrides)
    try:
        dealt = models.deal(experiment)
    except ExperimentError as error:
        raise place_problems(error, path, overrides) from error
    for text in dealt.warnings():
        warn(text)
    for text in dealt.notes():
        note(text)
    task, sizes = experiment.network.objective, np.array([len(own) for own in dealt.shards])
    counts, names = (
        _objects_held(dealt, task.shape[2]) if task.has_grid else (dealt.counts(), dealt.dataset.class_names)
    )
    out = out or Path("runs") / f"{experiment.experiment.name}-data.html"
    more, images = (_show_objects(experiment, dealt.dataset), sizes) if task.has_grid else ("", None)
    write_page(holdings_page(experiment, counts, len(dealt.test), dealt.filled, names, more, images), out)
    _print_columns(dealt.dataset.columns)
    held, kinds = (counts > 0).sum(axis=1), counts.shape[1] if task.has_grid else dealt.dataset.classes
    noun = "groups of targets" if task.has_targets and not (task.has_classes or task.has_grid) else "classes"
    of_all, of_one = (f" of {kinds} {noun}", f", of {held.min()} to {held.max()} {noun}") if kinds else ("", "")
    print(f"{sizes.sum():,} samples{of_all} on {len(counts)} nodes, {len(dealt.test):,} to test with")
    print(f"a node has {sizes.min():,} to {sizes.max():,} samples{of_one}")
    if experiment.data.samples_per_node is not None:
        print(f"the shards may overlap, and hold {len(np.unique(np.concatenate(dealt.shards))):,} different samples")
    if len(dealt.common):
        print(f"all nodes validate on {len(dealt.common):,} further samples")
    print(f"picture: {out}")


def _objects_held(dealt: Dealt, channels: int) -> tuple[NDArray[np.int64], tuple[str, ...]]:
    """Count each node's objects of each class, and name the classes."""
    dataset = dealt.dataset
    counts = np.stack([np.bincount(dataset.samples(own)[1].ravel(), minlength=channels) for own in dealt.shards])
    return counts[:, 1:], dataset.objects.names if dataset.objects else tuple(map(str, range(1, channels)))


def _show_objects(experiment: Experiment, dataset: Dataset) -> str:
    """Print how many objects of each class a detector's data has; return markup that shows some images."""
    objects, network = dataset.objects, experiment.network
    if objects is None or dataset.targets is None:
        return ""
    rows, columns, _ = network.shapes[-1]
    for label, name in enumerate(objects.names):
        images = objects.image[objects.label == label]
        print(f"{name:<24} {counted(len(images), 'object')} in {counted(len(set(images.tolist())), 'image')}")
    empty = np.count_nonzero(~dataset.targets.any(axis=1))
    print(f"{len(dataset.x):,} images of {network.input}, {empty:,} without objects, on a grid of {rows} x {columns}")
    shown = np.unique(np.linspace(0, len(dataset.x) - 1, IMAGES_SHOWN).astype(np.int64))
    boxes = [np.column_stack([objects.label, objects.box])[objects.image == number] for number in shown]
    pixels, grids = dataset.x[shown].reshape(-1, *objects.shape), dataset.targets[shown].reshape(-1, rows, columns)
    return objects_card(pixels, grids, boxes, objects.names)


def _print_columns(columns: Sequence[Column]) -> None:
    """Print how the columns of the user's table were read; of many features, the first."""
    features = [column for column in columns if column.use == "feature"]
    others = [column for column in columns if column.use != "feature"]
    for column in (*features[:_FEATURES_SHOWN], *others):
        print(f"{column.name:<24} {column.kind:<8} {column.values:<32} {column.use}")
    if len(features) > _FEATURES_SHOWN:
        print(f"... {len(features) - _FEATURES_SHOWN:,} more features")


def list_sets() -> None:
    """Print the known sets, those that are not installed with what is missing."""
    from gossamer import models

    for name in models.DATA_SETS:
        try:
            data = models.load(name)
        except GossamerError as error:
            print(f"{name:<16} {error.mend}")
            continue
        kind = "bytes" if data.x.dtype.itemsize == 1 else "floats"
        classes, use = (len(data.objects.names), "; for object detection") if data.objects else (data.classes, "")
        sizes = f"{len(data.x):>6,} samples of {data.x.shape[1]:>3} {kind:<6}  {classes:>2} classes"
        print(f"{name:<16} {sizes}  {data.source}{use}")
