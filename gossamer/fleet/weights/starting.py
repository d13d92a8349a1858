"""Read the weights that `model.weights` names, and check that they fit the fleet (docs/fleets/fleet-tuning.md).

A bare `.npy` file has neither classes nor scaling, and is refused. Numbered classes can be given names in their order.
The front end must be that of the training; only `step` may differ, except for sound and with `mean_of`. Batch
normalization and the run's scaling are converted, so that boards give the run's answers. Weights are refused if their
scaling clips or rounds away most features of the traces.

Runs, searches and journals give outlines, but a private run does not, and `fleet fetch --broker` passes on only those
of the boards' image.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.experiment import as_toml_line
from gossamer.fleet.config.defaults import former_line
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.weights import MODEL_FILE_WAYS, SOURCES, is_model_file
from gossamer.fleet.folder.folder import FleetFolder, is_fleet_folder
from gossamer.fleet.folder.sample_privacy import samples_block_of
from gossamer.fleet.image.frozen import describe_frozen
from gossamer.fleet.image.image import build_fleet_image, scaling_of
from gossamer.fleet.image.outlines import outlines_in
from gossamer.fleet.image.recordings import _LEAST_SPREAD, Say, channel_names, measure_scaling, to_stderr
from gossamer.fleet.image.regression import of_regression
from gossamer.fleet.image.row_tables import overruled_ranges
from gossamer.fleet.image.samples_file import read_samples
from gossamer.fleet.image.trained_on import U8, TrainedOn, choose_samples, samples_that_fit
from gossamer.fleet.image.weights_file import BYTES_PER_UNIT, F32, WEIGHTS_FILE, Given, front_of
from gossamer.fleet.replay.fetch import given_of
from gossamer.fleet.replay.recall import recall
from gossamer.fleet.traces.sample_files import wanted_columns
from gossamer.fleet.traces.targets import TARGET
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.weights.adapting import INPUT_RMS, adapted, root_mean_square
from gossamer.fleet.weights.classes import for_classes
from gossamer.fleet.weights.recorded_lessons import with_lessons
from gossamer.hil.idf.partition_tables import image_room_bytes
from gossamer.record import read_run
from gossamer.results.recorded import is_run, way_to_weights
from gossamer.spec.constants import Task
from gossamer.spec.image import parse_image
from gossamer.spec.nn import Model
from gossamer.util.details import Detail

_RATE_MAX: Final = 0.1
_NODES_COMPARED: Final = 16
_MEAN_LOSS_MOST: Final = 0.02  # The accuracy that a run's mean weights may lose against its typical node.
_MEAN_ERROR_MOST: Final = 1.01  # The same for a regression, as a factor of the error.


def source_of(fleet: Fleet) -> Path | None:
    """Return the file or folder that `model.weights` names."""
    name = fleet.rules.model.weights
    return None if name is None else fleet.path.parent / name


def image_of(fleet: Fleet, read: Mapping[Path, Trace], scaling: F32 | None = None, say: Say = to_stderr) -> bytes:
    """Return a fleet's image. Given weights bring their own scaling, which replaces `scaling`. Raises RunError."""
    if (given := read_given(fleet)) is None:
        return with_lessons(fleet, build_fleet_image(fleet, read, scaling), say)
    for note in given.notes:
        say(f"model.weights: {note}")
    scaling = given.scaling
    # The test traces of a project from recordings are mostly rest, which says nothing about the scaling.
    has_traces = (fleet.path.parent / fleet.own.scaling).exists() and fleet.own.traces.scored_from_s is None
    if given.front is None or has_traces:
        measured = _measured_scaling(fleet, given, read)
        _check_columns(fleet, given)
        if measured is not None:
            scaling = _checked_scaling(fleet, given, measured)
    return image_with_given(fleet, replace(given, scaling=scaling), say)


def _measured_scaling(fleet: Fleet, given: Given, read: Mapping[Path, Trace]) -> tuple[F32, F32] | None:
    """Return the scaling of the fleet's own data, or None if its rows need no comparison with that of the weights.

    Stated ranges are no data. If they are those of the weights, the owner has accepted these for the tables.
    """
    own = fleet.own
    if own.features:
        is_accepted = own.ranges and "fleet.ranges" not in overruled_ranges(fleet, given.scaling)
        if is_accepted or not (fleet.path.parent / own.scaling).exists():
            return None
        fleet = replace(fleet, own=own.model_copy(update={"ranges": ()}))
    return measure_scaling(fleet, read)


def image_with_given(fleet: Fleet, given: Given, say: Say = lambda note: None) -> bytes:
    """Return the image for checked weights, with as much for rehearsal as a board has room for. Raises RunError."""

    def build(kept: Given) -> bytes:
        return build_fleet_image(
            fleet, {}, kept.scaling, kept.weights, added=kept.added, outlines=kept.outlines, trained_on=kept.trained_on
        )

    room_bytes = image_room_bytes()
    image = build(given)
    fitting = samples_that_fit(fleet.own.front.features, room_bytes - len(image) + len(samples_block_of(image)))
    if fitting < (wanted := given.trained_on.sample_count):
        say(f"warning: model.samples: the image has room for only {fitting:,} of the {wanted:,} samples")
        given = given.with_samples(choose_samples(given.trained_on.samples, fitting))
        image = build(given)
    if len(image) > room_bytes and given.outlines:
        say("model.weights: the image has no room for their outlines")
        image = build(replace(given, outlines={}))
    return image


def read_given(fleet: Fleet) -> Given | None:
    """Return the weights that a fleet file names, if any, with their samples. Raises RunError unless they fit it."""
    if (path := source_of(fleet)) is None:
        return None
    with _reading(fleet, "model.weights", path):
        given = _read(path)
    _check_kind(fleet, given)
    if np.isfinite(given.weights).all() and np.isfinite(given.scaling).all():
        with _reading(fleet, "model.weights", path):
            given = adapted(fleet, given)
        given = given.with_samples(_samples_of(fleet, given))
        with _reading(fleet, "model.weights", path):
            given = for_classes(given, fleet.own.classes)
    check_given(fleet, given)
    return given


def _check_kind(fleet: Fleet, given: Given) -> None:
    """Raise RunError if only one of the two answers with a number."""
    if given.target and not fleet.own.target:
        raise _refusal(fleet, "answers with a number", "replace fleet.classes by fleet.target")
    if fleet.own.target and not given.target:
        raise _refusal(fleet, "answers with classes", "replace fleet.target by fleet.classes")
    if given.target and (features := given.scaling.shape[1] + TARGET) != fleet.own.row_values:
        raise _refusal(fleet, f"was trained on {features} features, not {fleet.own.row_values}", "train it again")


def _samples_of(fleet: Fleet, given: Given) -> dict[str, U8]:
    """Return the samples that `model.samples` names. A clone lacks their file, of which `sample_cautions` warns."""
    path = fleet.path.parent / fleet.samples_file
    if not fleet.samples_file or not path.exists():
        return {}
    with _reading(fleet, "model.samples", path):
        return read_samples(path, given)


@contextmanager
def _reading(fleet: Fleet, option: str, path: Path) -> Iterator[None]:
    """Make errors name the fleet file, and the option that leads to `path`."""
    try:
        yield
    except RunError as error:
        what = f"{option}: {error.where or path} {error.what}"
        raise RunError(what, str(fleet.path), error.mend or SOURCES) from error


def describe_start(fleet: Fleet) -> Iterator[str]:
    """Yield what the owner should know about a fleet's given weights, if it has any."""
    if (weights := fleet.rules.model.weights) is None:
        return
    yield Detail(f"boards start from the weights of {weights}, and use their scaling")
    if fleet.rules.network.frozen:
        yield describe_frozen(fleet.rules.network)
    if (rate := fleet.rules.train.lr) > _RATE_MAX:
        yield f"warning: train.lr is {rate}, which can destroy given weights; 0.05 or less is safer"


def check_output(fleet: Fleet, out: Path) -> None:
    """Raise RunError if emptying the folder `out` would delete the weights that the fleet starts from."""
    if (path := source_of(fleet)) is not None and path.resolve().is_relative_to(out.resolve()):
        raise _refusal(fleet, f"would be deleted, because the results go to {out}", "choose another folder with --out")


def given_in(folder: FleetFolder) -> Given | None:
    """Return the weights that a folder's boards started from, if they were given."""
    weights = parse_image(folder.image).given
    if not weights.size:
        return None
    given = Given.of_fleet(folder.fleet, scaling_of(folder.image), weights)
    trained_on = TrainedOn.in_image(folder.image, given.classes)
    return replace(given, outlines=outlines_in(folder.image, given.classes), trained_on=trained_on)


def given_for(folder: FleetFolder, fleet: Fleet) -> F32 | None:
    """Return the weights that a folder's boards would have started from with other settings. Raises RunError."""
    if fleet.rules.model.weights != folder.fleet.rules.model.weights:
        given = read_given(replace(fleet, path=Path(fleet.path.name)))  # typed on the command line, so relative to here
    elif (given := given_in(folder)) is not None:
        check_given(fleet, given)
    recorded = scaling_of(folder.image)
    if given is not None and not any(np.array_equal(own, recorded) for own in _in_counts(fleet, given)):
        raise _refusal(fleet, "has another scaling than the recorded samples", "compare it with `gossamer fleet try`")
    return None if given is None else given.weights


def check_given(fleet: Fleet, given: Given) -> None:
    """Raise RunError unless weights were trained with the fleet's front end, classes and layers."""
    if not (np.isfinite(given.weights).all() and np.isfinite(given.scaling).all()):
        raise _refusal(fleet, "holds NaN or infinity", "train again with a lower train.lr")
    own = front_of(fleet)
    if given.front is not None and given.front != own:
        key = next(key for key in own | given.front if own.get(key) != given.front.get(key))
        what = f"was trained with front.{key} = {given.front.get(key)!r}, not {own.get(key)!r}"
        is_new_default = fleet.unstated.get(f"front.{key}")
        fix = f"write {former_line(f'front.{key}')}" if is_new_default else "use the same fleet.front"
        raise _refusal(fleet, what, f"{fix}, or train again")
    if (features := given.scaling.shape[1]) != fleet.own.front.features:
        what = f"was trained on {features} features, but fleet.front gives {fleet.own.front.features}"
        raise _refusal(fleet, what, "train on the fleet's own traces with `gossamer fit`")
    names = fleet.own.features if isinstance(fleet.own.features, tuple) else ()
    if any(name in names and names.index(name) != place for place, name in enumerate(given.features)):
        fix = f"write features = {as_toml_line(given.features)}, and pass rows in that order"
        raise _refusal(fleet, "was trained with another order of the features", fix)
    if given.classes != fleet.own.classes:
        is_order = sorted(given.classes) == sorted(fleet.own.classes)
        what = f"was trained with {'another order of classes' if is_order else 'other classes'}"
        raise _refusal(fleet, what, f"write classes = {as_toml_line(given.classes)}, or train again")
    if _shape(given.network) != _shape(fleet.rules.network):
        raise _refusal(fleet, "was trained with other layers", "remove model.layers and model.input to use its own")
    if given.added and fleet.rules.network.layers[-1].frozen:
        what = f"lacks the class {given.added[0]!r}, which boards cannot learn while the last layer is frozen"
        raise _refusal(fleet, what, "add that layer to train.trainable")


def _shape(model: Model) -> object:
    return model.input, [replace(layer, frozen=False, rate24=0) for layer in model.layers]


def _in_counts(fleet: Fleet, given: Given) -> list[F32]:
    """Return the weights' scaling as it is and, if they may have been trained in the traces' units, for counts."""
    front, factors = fleet.own.front, fleet.own.traces.counts_per_unit
    if given.front is not None or front.kind != "raw" or not factors:
        return [given.scaling]
    counts = np.resize(factors, front.channels).repeat(front.window)
    return [given.scaling, (given.scaling * np.array([counts, 1 / counts])).astype(np.float32)]


def _checked_scaling(fleet: Fleet, given: Given, measured: tuple[F32, F32]) -> F32:
    """Return the scaling under which the fleet's traces look like the training samples.

    Raises: RunError if it would clip most of what the traces hold, or round it away.
    """
    own_mean, own_gain = measured
    spread = np.maximum(BYTES_PER_UNIT / own_gain - (0 if fleet.own.features else _LEAST_SPREAD), 0)
    usual = 1.0 if given.samples is None else root_mean_square(given.samples)

    def size_under(scaling: F32) -> float:
        mean, gain = scaling
        return root_mean_square((np.hypot(own_mean - mean, spread) * gain / BYTES_PER_UNIT)[: fleet.own.row_values])

    least, most = INPUT_RMS
    fitting = [scaling for scaling in _in_counts(fleet, given) if least <= size_under(scaling) <= most]
    if not fitting:
        effect = "are clipped" if size_under(given.scaling) > most else "vanish in rounding"
        what = f"was trained with another scaling, under which the features of {fleet.own.scaling} {effect}"
        raise _refusal(fleet, what, "check that the sensor and the units are those of the training data")
    return min(fitting, key=lambda scaling: abs(math.log(size_under(scaling) / usual)))


def _check_columns(fleet: Fleet, given: Given) -> None:
    """Raise RunError if the traces have the columns of the training table in another order."""
    front = fleet.own.front
    trained = () if given.interface is None else given.interface.features
    if front.kind not in ("raw", "rows") or len(trained) != wanted_columns(fleet)[1]:
        return
    has_tables = (fleet.path.parent / fleet.own.scaling).exists()
    own = fleet.own.traces.channels or (channel_names(fleet) if has_tables else ())
    if own != trained and sorted(own) == sorted(trained):
        fix = f"write channels = {as_toml_line(trained)} under [fleet.traces], and let boards read them in that order"
        if fleet.own.features:
            fix = f"write features = {as_toml_line(trained)}, and pass rows in that order"
        elif fleet.own.traces.counts_per_unit is not None:
            fix += "; a list in counts_per_unit needs that order too"
        raise _refusal(fleet, f"was trained with another order of the columns {', '.join(own)}", fix)


def _refusal(fleet: Fleet, what: str, fix: str) -> RunError:
    return RunError(f"model.weights: {fleet.rules.model.weights} {what}", str(fleet.path), fix)


def _read(path: Path) -> Given:
    if not path.exists():
        raise RunError("does not exist")
    if is_model_file(path):
        raise RunError("is a model file, which boards cannot train", None, MODEL_FILE_WAYS)
    if path.is_file() and path.suffix != ".npy":
        return Given.read(path)
    folder = path if path.is_dir() else path.parent
    if path.is_file() and (path.name != "weights.npy" or not (is_run(folder) or (folder / WEIGHTS_FILE).is_file())):
        raise RunError("does not say which classes and scaling its weights were trained with")
    if (folder / WEIGHTS_FILE).is_file():
        return Given.read(folder / WEIGHTS_FILE)
    if is_fleet_folder(folder):
        return _of_fleet(FleetFolder.read(folder))
    if is_run(folder):
        return _of_run(folder)
    raise RunError("holds no weights")


def _of_fleet(folder: FleetFolder) -> Given:
    """Return the mean of what a fleet's boards have learned; without journals, what they started from."""
    if folder.has_journals:
        return given_of(folder, list(recall(folder).values()))
    if (given := given_in(folder)) is None:
        raise RunError("has no journals", None, "ask its boards with `gossamer fleet fetch`, and name that folder")
    return given


def _of_run(folder: Path) -> Given:
    """Return the mean of the nodes' last weights or, if that has lost what they learned, those of the best node."""
    from gossamer.models.inference import Inference
    from gossamer.models.modules.obstacles import check_inference
    from gossamer.models.prepare import load_weights
    from gossamer.results.inference_job import inference_job  # Only this source needs the package `models`.

    run = read_run(folder)
    if run.of_fleet:
        raise RunError("does not record the scaling of its boards", None, "run `gossamer fleet fetch` again")
    check_inference(run.experiment)
    if (weights := run.weights()) is None:
        raise RunError("keeps no weights", None, way_to_weights(run))
    try:
        trained = load_weights(folder / "weights.npy", run.experiment.network.parameters)
    except ValueError as error:
        raise RunError("holds NaN or infinity", None, "train again with a lower train.lr") from error
    notes = (
        () if run.is_finished else (f"the run is unfinished, so these are its weights after {run.progress()} rounds",)
    )
    job = inference_job(run)
    inference = Inference(job)
    x, y = inference.shards[0]
    nodes = np.arange(run.nodes)[:: -(-run.nodes // _NODES_COMPARED)]
    _, (of_mean, *of_nodes) = inference.evaluate(x, y, np.column_stack([trained, weights[:, nodes]]))
    if run.experiment.network.task is Task.REGRESSION:
        is_spoiled = of_mean > _MEAN_ERROR_MOST * np.median(of_nodes)
        chosen = weights[:, nodes[np.argmin(of_nodes)]] if is_spoiled else trained
        given = of_regression(run.experiment, inference, inference.with_frozen(chosen))
        return replace(given, notes=(*notes, *given.notes))
    given = Given.of_experiment(run.experiment, job.interface(), inference.with_frozen(trained))
    if of_mean < np.median(of_nodes) - _MEAN_LOSS_MOST:
        node = nodes[np.argmax(of_nodes)]
        note = (
            f"boards start from node {node}, which gets {max(of_nodes):.1%} of the training samples right; "
            f"the nodes differ so much that the mean of their weights gets {of_mean:.1%}"
        )
        given = replace(given, weights=inference.with_frozen(weights[:, node]), notes=(note,))
    labels = None if run.experiment.train.is_private else y
    return replace(given, samples=x, labels=labels, notes=(*notes, *given.notes))
