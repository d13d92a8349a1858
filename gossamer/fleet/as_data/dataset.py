"""Make the data set of an experiment whose `data.file` is a fleet file.

The common test set has up to 2,000 windows of all boards that have a truth or a label. Each begins after the split, so
it shares no reading with a training sample. An event gives up to three windows, and the background at most four for
each of those.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import Experiment
from gossamer.fleet.as_data.differences import differences
from gossamer.fleet.as_data.rehearsal import OUTLINED_SAMPLES, draw_stand_ins, rehearsed_outlines
from gossamer.fleet.as_data.samples import BoardSamples, board_samples
from gossamer.fleet.as_data.tables import load_sampled_fleet, read_fleet, sampled_digest
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.image import FEATURE_OFFSET, FEATURE_SCALE
from gossamer.fleet.traces.targets import TARGET, read_rows, stored_inputs, stored_targets
from gossamer.fleet.weights.starting import read_given
from gossamer.models import Dataset
from gossamer.models.scaling import Scaling
from gossamer.models.stand_ins import StandIns
from gossamer.spec.constants import Task
from gossamer.spec.front import BYTES_PER_UNIT
from gossamer.spec.nn import I64


def fleet_dataset(experiment: Experiment) -> Dataset:
    """Return the boards' samples, grouped by board. Raises ExperimentError, RunError, BuildError."""
    data, nodes = experiment.data, experiment.experiment.nodes
    path = Path(data.files[0])
    sampled = load_sampled_fleet(path)
    target = sampled.own.target
    if experiment.network.task is not (Task.REGRESSION if target else Task.CLASSIFICATION):
        what = f"is {experiment.train.task!r}, but a fleet's samples have classes"
        if target:
            what = f"is {experiment.train.task!r}, but the samples of {path.name} have a numeric target"
        raise ExperimentError([Problem("", "train.task", what, 'set it to "regression"' if target else "remove it")])
    with_weights = bool(data.fleet_weights)
    if (sha256 := sampled_digest(path, with_weights)) != data.sha256:
        weights = "the weights, " if with_weights else ""
        what = f"the traces, {weights}the application or [fleet] of {path.name} have changed"
        raise ExperimentError(
            [Problem("", "data.sha256", what, "restore them, or start a new run without this option")]
        )
    fleet = read_fleet(path)
    samples = board_samples(sampled, sha256, with_weights)
    if data.partition == "nodes" and 1 < nodes < (boards := len(samples.has_truth)):
        what = f"is {nodes}, but {path.name} has traces for {boards} boards"
        raise ExperimentError([Problem("", "experiment.nodes", what, f"give {boards}")])
    # `data.test_max` takes the first test samples, so those must come from all boards and times.
    order = np.random.RandomState(0).permutation(len(samples.y))
    stand_ins = _stand_ins(experiment, fleet)
    dataset = Dataset(
        name=path.name,
        x=samples.x[order],
        y=samples.y[order],
        classes=len(fleet.own.classes),
        feature_scale=FEATURE_SCALE,
        feature_offset=FEATURE_OFFSET,
        source=str(path),
        licence="",
        test=samples.is_test[order],
        groups=samples.board[order],
        class_names=fleet.own.classes,
        notes=tuple(_notes(experiment, fleet, samples, stand_ins is not None)),
        board_scaling=samples.scaling,
        stand_ins=stand_ins,
    )
    return _with_targets(dataset, target, samples, order) if target else dataset


def _with_targets(dataset: Dataset, name: str, samples: BoardSamples, order: I64) -> Dataset:
    """Separate the targets from the features, which become floats. Nodes scale both as the boards do."""
    scaling = samples.scaling
    x, targets = stored_inputs(samples.x, scaling), stored_targets(samples.x, scaling)
    x[samples.is_test] = read_rows(samples.test_values, scaling)
    targets[samples.is_test] = samples.test_values[:, TARGET]
    mean, gain = scaling.astype(np.float64)
    return replace(
        dataset,
        x=x[order],
        feature_scale=1.0,
        feature_offset=0.0,
        scaling=Scaling(mean[:TARGET], BYTES_PER_UNIT / gain[:TARGET]),
        targets=targets[order, None],
        target_names=(name,),
        board_scaling=scaling[:, :TARGET],
        target_scaling=(float(mean[TARGET]), float(BYTES_PER_UNIT / gain[TARGET])),
    )


def _stand_ins(experiment: Experiment, fleet: Fleet) -> StandIns | None:
    """Return what the boards rehearse, unless that would lengthen epochs or replace common samples. Raises RunError."""
    data = experiment.data
    if not data.fleet_weights or data.common_validation or experiment.train.local_epochs is not None:
        return None
    given = read_given(fleet)
    assert given is not None
    if not (outlines := rehearsed_outlines(fleet, given)):
        return None
    rows, labels = draw_stand_ins(given, outlines)
    return StandIns(rows, labels, OUTLINED_SAMPLES * len(outlines))


def _notes(experiment: Experiment, fleet: Fleet, samples: BoardSamples, rehearses: bool) -> Iterator[str]:
    yield from samples.notes.tolist()
    for verb, half, labels in (
        ("learns", "first", samples.y[~samples.is_test]),
        ("is tested on", "second", samples.y[samples.is_test]),
    ):
        is_known = fleet.own.target or (verb == "learns" and rehearses)  # Starting weights know every class.
        if not is_known and (absent := [name for label, name in enumerate(fleet.own.classes) if label not in labels]):
            yield f"no node {verb} {', '.join(absent)}; label every class in the {half} half of the traces"
    if reasons := list(differences(experiment, fleet, samples, rehearses)):
        yield (
            f"this run may not predict the score of `fleet try`, because {', and '.join(reasons)}; "
            f'measure the fleet itself in a study with experiment = "{fleet.path.name}"'
        )
