"""Read the weights that `model.weights` names, and check that they fit the fleet (docs/fleets/fleet-tuning.md)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer._results.recorded import is_run, recorded_reading
from gossamer.errors import RunError
from gossamer.experiment import SOURCES, Fleet, as_toml_line
from gossamer.fleet._building.recorded_lessons import with_lessons
from gossamer.fleet._building.recordings import _LEAST_SPREAD, Say, measure_scaling, to_stderr
from gossamer.fleet._building.weights_file import BYTES_PER_UNIT, F32, WEIGHTS_FILE, Given, front_of, mean_of
from gossamer.fleet.folder import FleetFolder, is_fleet_folder
from gossamer.fleet.image import FEATURE_OFFSET, build_fleet_image, scaling_of
from gossamer.fleet.recall import recall
from gossamer.fleet.trace import Trace
from gossamer.record import read_run
from gossamer.spec.image import parse_image
from gossamer.spec.nn import Model

# Standardized inputs have a root mean square of 1. Far below it they vanish in rounding, and far above it they clip.
_INPUT_RMS: Final = (0.1, 2.5)
_RATE_MAX: Final = 0.1


def source_of(fleet: Fleet) -> Path | None:
    """Return the file or folder that `model.weights` names."""
    name = fleet.rules.model.weights
    return None if name is None else fleet.path.parent / name


def image_of(fleet: Fleet, read: Mapping[Path, Trace], scaling: F32 | None = None, say: Say = to_stderr) -> bytes:
    """Return a fleet's image. Given weights bring their own scaling, which replaces `scaling`. Raises RunError."""
    if (given := read_given(fleet)) is None:
        return with_lessons(fleet, build_fleet_image(fleet, read, scaling), say)
    if given.front is None or (fleet.path.parent / fleet.own.scaling).exists():
        _check_units(fleet, given, measure_scaling(fleet, read))
    return build_fleet_image(fleet, read, given.scaling, given.weights)


def read_given(fleet: Fleet) -> Given | None:
    """Return the weights that a fleet file names, if any. Raises RunError unless they fit the fleet."""
    if (path := source_of(fleet)) is None:
        return None
    try:
        given = _read(path)
    except RunError as error:
        what = f"model.weights: {error.where or path} {error.what}"
        raise RunError(what, str(fleet.path), error.mend or SOURCES) from error
    check_given(fleet, given)
    return given


def describe_start(fleet: Fleet) -> Iterator[str]:
    """Yield what the owner should know about a fleet's given weights, if it has any."""
    if (weights := fleet.rules.model.weights) is None:
        return
    yield f"boards start from the weights of {weights}, and use their scaling"
    if (rate := fleet.rules.train.lr) > _RATE_MAX:
        yield f"warning: train.lr is {rate}, which can destroy given weights; 0.05 or less is safer"


def check_output(fleet: Fleet, out: Path) -> None:
    """Raise RunError if emptying the folder `out` would delete the weights that the fleet starts from."""
    if (path := source_of(fleet)) is not None and path.resolve().is_relative_to(out.resolve()):
        raise _refusal(fleet, f"would be deleted, because the results go to {out}", "choose another folder with --out")


def given_in(folder: FleetFolder) -> Given | None:
    """Return the weights that a folder's boards started from, if they were given."""
    weights = parse_image(folder.image).given
    return Given.of_fleet(folder.fleet, scaling_of(folder.image), weights) if weights.size else None


def given_for(folder: FleetFolder, fleet: Fleet) -> F32 | None:
    """Return the weights that a folder's boards would have started from with other settings. Raises RunError."""
    if fleet.rules.model.weights != folder.fleet.rules.model.weights:
        given = read_given(replace(fleet, path=Path(fleet.path.name)))  # typed on the command line, so relative to here
    elif (given := given_in(folder)) is not None:
        check_given(fleet, given)
    if given is not None and not np.array_equal(given.scaling, scaling_of(folder.image)):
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
        raise _refusal(fleet, what, "use the same fleet.front, or train again")
    if (features := given.scaling.shape[1]) != fleet.own.front.features:
        what = f"was trained on {features} features, but fleet.front gives {fleet.own.front.features}"
        raise _refusal(fleet, what, "train on the fleet's own traces with `gossamer fit`")
    if given.classes != fleet.own.classes:
        is_order = sorted(given.classes) == sorted(fleet.own.classes)
        what = f"was trained with {'another order of classes' if is_order else 'other classes'}"
        raise _refusal(fleet, what, f"write classes = {as_toml_line(given.classes)}, or train again")
    if _shape(given.network) != _shape(fleet.rules.network):
        raise _refusal(fleet, "was trained with other layers", "remove model.layers and model.input to use its own")


def _shape(model: Model) -> object:
    return model.input, [replace(layer, frozen=False, rate24=0) for layer in model.layers]


def _check_units(fleet: Fleet, given: Given, measured: tuple[F32, F32]) -> None:
    """Raise RunError if the weights' scaling would clip most of what the fleet's traces hold, or round it away."""
    (mean, gain), (own_mean, own_gain) = given.scaling, measured
    spread = np.maximum(BYTES_PER_UNIT / own_gain - _LEAST_SPREAD, 0)
    sizes = np.minimum(np.hypot(own_mean - mean, spread) * np.abs(gain) / BYTES_PER_UNIT, -FEATURE_OFFSET)
    rms, (least, most) = float(np.sqrt(np.mean(sizes**2))), _INPUT_RMS
    if not least <= rms <= most:
        effect = "are clipped" if rms > most else "vanish in rounding"
        what = f"was trained with another scaling, under which the features of {fleet.own.scaling} {effect}"
        raise _refusal(fleet, what, "check that the sensor and the units are those of the training data")


def _refusal(fleet: Fleet, what: str, fix: str) -> RunError:
    return RunError(f"model.weights: {fleet.rules.model.weights} {what}", str(fleet.path), fix)


def _read(path: Path) -> Given:
    if not path.exists():
        raise RunError("does not exist")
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
        weights = mean_of([learned.weights for learned in recall(folder).values()])
        return Given.of_fleet(folder.fleet, scaling_of(folder.image), weights)
    if (given := given_in(folder)) is None:
        raise RunError("has no journals", None, "ask its boards with `gossamer fleet fetch`, and name that folder")
    return given


def _of_run(folder: Path) -> Given:
    """Return the mean of the nodes' last weights, with the frozen layers in their places."""
    from gossamer.models.prepare import deal, job_of, load_weights  # only this source needs the data sets

    run = read_run(folder)
    if run.of_fleet:
        raise RunError("does not record the scaling of its boards", None, "run `gossamer fleet fetch` again")
    if run.weights() is None:
        raise RunError("keeps no weights", None, "finish the run with --on sim, which gives the same results")
    experiment, model = run.experiment, run.experiment.network
    try:
        trained = load_weights(folder / "weights.npy", model.parameters)
    except ValueError as error:
        raise RunError("holds NaN or infinity", None, "train again with a lower train.lr") from error
    dealt = deal(experiment, reading=recorded_reading(folder))
    frozen = np.zeros(0, np.float32)
    if model.frozen:
        _, frozen = model.start(experiment.experiment.seed, experiment.init, job_of(experiment, dealt).given)
    weights = model.joined(trained, frozen)
    return Given.of_experiment(experiment, dealt.dataset, weights)
