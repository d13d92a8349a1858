"""Make a problem of a fleet's labelled traces, seen through its front end.

With a `background` class, windows that touch no event belong to it. In a trace without `truth`, they must also be
quieter than all its labelled events. About a quarter of the traces is set aside for validation. If that would leave out
a class, stretches of time are set aside instead.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError
from gossamer.experiment import Tables
from gossamer.fitting.problem import Problem, Unlabelled, input_shape
from gossamer.fitting.samples import Samples, derived_seed, hold_out, shuffled
from gossamer.fitting.space import Architecture
from gossamer.fleet.config.fleet import Fleet, FleetLoader, FleetSection
from gossamer.fleet.image.image import FEATURE_OFFSET, FEATURE_SCALE
from gossamer.fleet.image.recordings import Recordings, TraceReader, measure_scaling
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.image.windows import BACKGROUND_TIMES, Labels, Windows
from gossamer.fleet.traces.folders import is_held_out
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.runs.watching import Watcher
from gossamer.spec.learners import learner_named
from gossamer.spec.nn import F32, I64, Shape

_VALIDATION: Final = 0.25
_STRETCHES: Final = 12  # into which each trace is cut if whole traces cannot be held out
_LABELLED_MAX, _UNLABELLED_MAX = 20_000, 2_000
_MEDIA_SHARE: Final = 4  # of those numbers, as sound and pictures cost far more per window


class _Loader(FleetLoader):
    """Read a fleet file without its models, which may be missing, or be the ones that are about to be written."""

    input: Any = None
    declines_outlines = False

    def _complete_front(self, tables: Tables) -> None:
        super()._complete_front(tables)
        if isinstance(fleet := tables.get("fleet"), dict) and isinstance(fleet.get("ask"), dict):
            fleet["ask"].pop("models", None)
        own, model = self._validate_own(tables, "fleet"), tables.get("model", {})
        trains = isinstance(model, dict) and learner_named(model.get("kind", "network")).trains
        if isinstance(own, FleetSection) and trains:
            self.input = model.get("input")
            self.declines_outlines = model.get("outlines") is False
            names = "bursts", "burst_rounds", "broadcast"
            pacing: dict[str, Any] = {name: model[name] for name in names if name in model}
            tables["model"] = {"layers": [own.front.features, len(own.classes)], **pacing}
            if isinstance(tables["train"], dict):
                tables["train"].pop("trainable", None)


@dataclass(frozen=True, eq=False)
class _Chosen:
    """Hold some windows of all traces: each one's trace, its number there, and its class."""

    trace: I64
    window: I64
    y: NDArray[np.uint8]

    def __getitem__(self, rows: NDArray[Any]) -> _Chosen:
        return _Chosen(self.trace[rows], self.window[rows], self.y[rows])

    def at_most(self, count: int, seed: int) -> _Chosen:
        return self[np.sort(shuffled(seed, len(self.y))[:count])] if len(self.y) > count else self


def fleet_problem(source: Path, overrides: Sequence[str], seed: int, watcher: Watcher) -> Problem:
    """Read the traces of `fleet.scaling`, and split their labelled windows. Raises GossamerError."""
    loader = _Loader(source)
    fleet = loader.load(overrides)
    if not fleet.learner.trains:
        what = f"has the learner '{fleet.kind.name.lower()}', which has no network to search for"
        raise GossamerError(what, str(source), 'use model.kind = "network", or tune it with `gossamer fleet try`')
    if fleet.own.features:
        fix = "give `gossamer fit` a table of these features instead, and name its result in model.weights"
        raise GossamerError("has fleet.features, but the search reads only a front end's traces", str(source), fix)
    front, folder = fleet.own.front, fleet.path.parent / fleet.own.scaling
    known = Shape(front.channels, front.window, 1) if front.kind == "raw" else None
    shape = input_shape(loader.input, front.features, known)
    traces, classes = _read(fleet, folder, watcher)
    windows = [Windows(fleet, trace) for trace in traces.values()]
    labels = [
        own.labels_of_clip(classes.get(path, NOBODY)) if classes else own.labels_with_background()
        for path, own in zip(traces, windows, strict=True)
    ]
    share = _MEDIA_SHARE if front.is_sound or front.picture else 1
    chosen = _balanced(fleet, _gather([own.classes != NOBODY for own in labels], labels), seed)
    chosen = chosen.at_most(_LABELLED_MAX // share, seed)
    _check_classes(fleet, chosen, folder)
    are_held_out = [path in classes and is_held_out(path, folder, fleet.own.truths) for path in traces]
    is_test = np.array(are_held_out)[chosen.trace]
    is_test &= not is_test.all()
    validation, train, split = _split(fleet, chosen[~is_test], windows, derived_seed(seed, "validation"))
    if not len(validation.y):
        raise GossamerError("has too few labels to set some aside for validation", str(folder), "label more moments")
    scaling = np.array(measure_scaling(fleet, Recordings(traces, traces)))
    free = _gather([own.is_free & (own.classes == NOBODY) for own in labels], labels)
    free = free[_is_apart(fleet, free, validation, windows, split)].at_most(_UNLABELLED_MAX // share, seed)
    names = [path.relative_to(folder).as_posix() for path in traces]
    moments = [(names[at], int(windows[at].middle_ms[row])) for at, row in zip(free.trace, free.window, strict=True)]  # ty: ignore[invalid-argument-type]
    taught = _samples(train, windows, scaling)
    given = Given.of_fleet(fleet, scaling, np.zeros(0, np.float32))
    if not loader.declines_outlines:
        taught_as = np.array(given.classes)[taught.y]
        given = replace(given.with_outlines(taught.x, taught_as), trained_on=TrainedOn.counting(taught_as))
    return Problem(
        name=fleet.name,
        linear=Architecture(shape, len(fleet.own.classes)),
        train=taught,
        validation=_samples(validation, windows, scaling),
        test=_samples(chosen[is_test][shuffled(seed, int(is_test.sum()))], windows, scaling),  # Only a part may count.
        split=split,
        independent=_independent(fleet, validation, windows),
        given=given,
        fleet=fleet,
        unlabelled=Unlabelled(_samples(free, windows, scaling).x, moments) if moments else None,
    )


def _read(fleet: Fleet, folder: Path, watcher: Watcher) -> tuple[dict[Path, Trace], dict[Path, int]]:
    """Return the traces, and the class of each if they are recordings by class."""
    reader = TraceReader(fleet)
    listing = reader.listing(folder)
    traces = reader.read(listing.files)
    reader.warn(watcher.say)
    return traces, {} if listing.is_by_name and reader.with_labels else listing.classes


def _gather(masks: Sequence[NDArray[np.bool_]], labels: Sequence[Labels]) -> _Chosen:
    rows = [np.flatnonzero(mask) for mask in masks]
    classes = [own.classes[some] for own, some in zip(labels, rows, strict=True)]
    return _Chosen(np.repeat(np.arange(len(rows)), list(map(len, rows))), np.concatenate(rows), np.concatenate(classes))


def _balanced(fleet: Fleet, chosen: _Chosen, seed: int) -> _Chosen:
    """Thin out the background, on which a model that never reports anything would score well."""
    if fleet.own.background is None:
        return chosen
    quiet = np.flatnonzero(chosen.y == fleet.own.classes.index(fleet.own.background))
    most = BACKGROUND_TIMES * (len(chosen.y) - len(quiet))
    if not 0 < most < len(quiet):
        return chosen
    return chosen[np.delete(np.arange(len(chosen.y)), quiet[shuffled(seed, len(quiet))[most:]])]


def _check_classes(fleet: Fleet, chosen: _Chosen, folder: Path) -> None:
    if absent := [name for label, name in enumerate(fleet.own.classes) if label not in chosen.y]:
        fix = "add a column label or truth, or a folder per class; presses of a button (gpio0) are not read as labels"
        raise GossamerError(f"has no labelled window of {', '.join(absent)}", str(folder), fix)


def _stretches(fleet: Fleet, chosen: _Chosen, windows: Sequence[Windows]) -> tuple[I64, I64]:
    """Return the numbers of the stretches in which each window begins and ends."""
    span = fleet.own.front.span
    totals = np.array([own.starts.max(initial=0) + span for own in windows])[chosen.trace]
    starts = np.array([windows[at].starts[row] for at, row in zip(chosen.trace, chosen.window, strict=True)], np.int64)  # ty: ignore[invalid-argument-type]
    first, last = (chosen.trace * _STRETCHES + at * _STRETCHES // totals for at in (starts, starts + span - 1))
    return first, last


def _split(fleet: Fleet, chosen: _Chosen, windows: Sequence[Windows], seed: int) -> tuple[_Chosen, _Chosen, str]:
    """Hold out whole traces if they have every class, and else stretches of time that share no reading."""
    held, rest = hold_out(chosen.y, chosen.trace, _VALIDATION, seed)
    if set(chosen.y[held]) == set(chosen.y):
        return chosen[held], chosen[rest], "by trace"
    first, last = _stretches(fleet, chosen, windows)
    whole = chosen[first == last]
    if set(whole.y) != set(chosen.y):  # the recordings are hardly longer than a window
        return chosen[held], chosen[rest], "by trace"
    held, rest = hold_out(whole.y, first[first == last], _VALIDATION, seed)
    return whole[held], whole[rest], "by stretch of time"


def _is_apart(
    fleet: Fleet, chosen: _Chosen, validation: _Chosen, windows: Sequence[Windows], split: str
) -> NDArray[np.bool_]:
    """Tell which windows lie outside the traces or stretches that are held out."""
    if split == "by trace":
        return ~np.isin(chosen.trace, validation.trace)
    held = _stretches(fleet, validation, windows)[0]
    first, last = _stretches(fleet, chosen, windows)
    return ~np.isin(first, held) & ~np.isin(last, held)


def _independent(fleet: Fleet, chosen: _Chosen, windows: Sequence[Windows]) -> int:
    """Count the windows that are left when overlapping ones are dropped."""
    count, free_from = 0, (-1, 0)
    for trace, row in sorted(zip(chosen.trace.tolist(), chosen.window.tolist(), strict=True)):
        if (trace, start := int(windows[trace].starts[row])) >= free_from:
            count, free_from = count + 1, (trace, start + fleet.own.front.span)
    return count


def _samples(chosen: _Chosen, windows: Sequence[Windows], scaling: F32) -> Samples:
    x = np.zeros((len(chosen.y), scaling.shape[1]), np.uint8)
    for trace in np.unique(chosen.trace).tolist():
        is_own = chosen.trace == trace
        x[is_own] = windows[trace].features(chosen.window[is_own], scaling)
    return Samples(x, chosen.y, FEATURE_SCALE, FEATURE_OFFSET)
