"""Split each board's trace in time: what the board stores before that moment trains, and later windows test.

The application and the firmware decide what a label or a press of the button means. The training samples therefore
come from boards on this PC, to which the first part of the traces is played.
"""

from __future__ import annotations

import hashlib
import tempfile
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer import __version__
from gossamer.errors import RunError
from gossamer.fleet.as_data.tables import read_fleet, with_weights_named
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.folder import JOURNAL
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.image import build_fleet_image, scaling_of
from gossamer.fleet.image.recordings import Recordings, read_recordings
from gossamer.fleet.image.windows import BACKGROUND_TIMES, Windows
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.machines.notices import teach_run
from gossamer.fleet.scoring.score import has_truth
from gossamer.fleet.traces.targets import check_lessons
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.fleet.twin.devices.setup import pack_device
from gossamer.fleet.weights.recorded_lessons import IDLE_APP, SLOW_STEP_MS, stored_samples
from gossamer.fleet.weights.starting import image_of
from gossamer.link.processes import files_for
from gossamer.spec.constants import KEY_BYTES
from gossamer.spec.given import Row
from gossamer.spec.nn import F32, I64, Bool
from gossamer.system import system
from gossamer.util.cache import building, cached, forget_unused, make_cache_folder, reuse

_TESTS_MAX: Final = 2000  # This counts all boards' windows. Every node has them in its image.
_STEP_MS: Final = 2000  # Steps can be long, because the boards send each other nothing.


class BoardSamples(NamedTuple):
    """The samples of all boards, and what else their traces show."""

    x: NDArray[np.uint8]  # [n, features]
    y: NDArray[np.uint8]
    board: I64
    is_test: Bool
    scaling: F32  # [2, features], as in a fleet's image
    has_truth: Bool  # [boards]
    is_taught_later: Bool  # [boards]: whether there are labels or presses in the part that tests
    lessons_ms: I64  # When the labels of the first part came.
    tests_ms: I64  # When the test windows begin.
    notes: NDArray[np.str_]
    test_values: F32  # With a numeric target, the test samples in their own units, since boards do not round them.


def app_of(fleet_file: Path) -> Path:
    """Return a fleet's application or, if it has none, one that only takes the traces' readings and labels."""
    main = fleet_file.parent / "main"
    return main if main.exists() else IDLE_APP


def board_samples(fleet: Fleet, sha256: str, with_weights: bool) -> BoardSamples:
    """Return the samples from the cache, or else collect them. Raises RunError, BuildError.

    `with_weights` is `data.fleet_weights`, for which `sha256` must have been computed.
    """
    folder = make_cache_folder(RunError) / "samples"
    folder.mkdir(exist_ok=True)
    key = f"{__version__} {sha256}"
    path = folder / f"{hashlib.sha256(key.encode()).hexdigest()}.npz"
    with building(path):
        if reuse(path):
            with suppress(OSError, TypeError), path.open("rb") as file:
                return BoardSamples(**np.load(file))
        samples = _collect(fleet, with_weights)
        with suppress(OSError):
            path.unlink(missing_ok=True)  # It may have other fields.
            cached(path, lambda made: np.savez(made, **samples._asdict()), is_shared=False)
    forget_unused(folder)
    return samples


def _collect(fleet: Fleet, with_weights: bool) -> BoardSamples:
    where = str(fleet.path.parent / fleet.own.scaling)
    said: list[str] = []
    recordings = read_recordings(fleet, Path(where), said.append)
    scaling = None
    if with_weights:
        scaling = scaling_of(image_of(read_fleet(fleet.path), recordings, say=lambda note: None))
        recordings = _new_to_weights(fleet, recordings, said.append)
    traces = teach_run(fleet, list(recordings.values()), said.append)
    image = build_fleet_image(fleet, recordings, scaling)
    check_lessons(fleet, traces, scaling_of(image))
    end_ms = max(int(trace.ms[-1]) for trace in traces)
    stated_s = fleet.own.traces.scored_from_s if with_weights else None
    splits_ms = [1000 * stated_s if stated_s else _split_ms(trace, end_ms) for trace in traces]
    stored, lessons_ms = _play(fleet, image, traces, splits_ms)
    _check_lessons(fleet, stored, lessons_ms, max(splits_ms), where, with_weights)
    rows = [(board, False, *row) for board, samples in enumerate(stored) for row in samples]
    tests_ms: list[int] = []
    # Boards share a table's test rows, so each must contribute other ones. The first row lies at the split.
    staggers = fleet.own.front.kind == "rows"
    test_values = [np.zeros((0, fleet.own.front.features), np.float32)]
    for board, (trace, split_ms) in enumerate(zip(traces, splits_ms, strict=True)):
        windows = Windows(fleet, trace)
        phase, after_ms = (board / len(traces), split_ms - 1) if staggers else (0.0, split_ms)
        chosen, labels = _test_windows(fleet, windows, after_ms, max(1, _TESTS_MAX // len(traces)), phase)
        features = windows.features(chosen, scaling_of(image))
        rows += [(board, True, label, row.tobytes()) for label, row in zip(labels, features, strict=True)]
        tests_ms += windows.first_ms[chosen].tolist()
        test_values += [windows.values(chosen)] if fleet.own.target else []
    if not tests_ms:
        what = f"has nothing to test on, because no window after {min(splits_ms) / 1000:.0f} s has a class"
        raise RunError(what, where, "add a column truth, or record more after the lessons")
    warnings = (line.removeprefix("warning: ") for line in said if line.startswith("warning: "))
    boards, is_test, y, x = zip(*rows, strict=True)
    return BoardSamples(
        x=np.frombuffer(b"".join(x), np.uint8).reshape(len(y), -1),
        y=np.array(y, np.uint8),
        board=np.array(boards, np.int64),
        is_test=np.array(is_test),
        scaling=scaling_of(image),
        has_truth=np.array(list(map(has_truth, traces))),
        is_taught_later=np.array(list(map(_is_taught_after, traces, splits_ms, strict=True))),
        lessons_ms=np.array(lessons_ms, np.int64),
        tests_ms=np.array(tests_ms, np.int64),
        notes=np.array(list(dict.fromkeys(warnings)), np.str_),
        test_values=np.concatenate(test_values),
    )


def _new_to_weights(fleet: Fleet, recordings: Recordings, say: Callable[[str], None]) -> Recordings:
    """Leave out the rows that the fleet's weights were learned from, as a trial does, unless no lesson would remain."""
    if not fleet.own.features:
        return recordings
    new = read_recordings(with_weights_named(fleet), None, say)
    if any((trace.said != NOBODY).any() for trace in new.values()):
        return new
    say(
        "warning: its weights were learned from all its rows, so boards keep them as they are, whereas the nodes learn "
        "those rows again; add a table of new rows, or start from random weights with data.fleet_weights = false"
    )
    return recordings


def _split_ms(trace: Trace, end_ms: int) -> int:
    """Return the time from which `fleet try` scores a network on this trace."""
    last_ms = int(trace.ms[-1])
    is_short = last_ms <= end_ms // 2 and has_truth(trace)
    return trace.tested_from_ms or (last_ms if is_short else end_ms) // 2


def _is_taught_after(trace: Trace, ms: int) -> bool:
    first = np.searchsorted(trace.ms, ms, "right")
    return bool((trace.said[first:] != NOBODY).any() or np.diff(trace.pins[first:]).any())


def _play(
    fleet: Fleet, image: bytes, traces: Sequence[Trace], splits_ms: Sequence[int]
) -> tuple[list[list[Row]], list[int]]:
    """Run each board until its split. Return the samples of each, and the times of all accepted labels."""
    app = app_of(fleet.path)
    program = build_board(app, front_sources(fleet.own.front), kind=next(iter(fleet.own.board), None), image=image)
    system.allow_open_files(files_for(len(traces)))
    lessons_ms = []
    with tempfile.TemporaryDirectory(prefix="gossamer-") as scratch:
        air = Air(program, image, bytes(KEY_BYTES), traces, Path(scratch))
        air.step_ms = SLOW_STEP_MS if fleet.own.front.definition.is_slow else _STEP_MS
        if app != IDLE_APP:
            air.attach_device(pack_device(fleet))
        with air:
            for board in sorted(air.boards, key=lambda board: splits_ms[board.number]):
                for event in air.run(splits_ms[board.number]):
                    if event.kind == Line.FAILED:
                        raise RunError(f"board {event.board} does not start: {event.text}", str(fleet.path))
                    if event.kind == Line.LABEL and not event.error:
                        lessons_ms.append(event.ms)
                air.stop(board)
        journals = [board.folder / JOURNAL for board in air.boards]
        return [stored_samples(path) if path.exists() else [] for path in journals], lessons_ms


def _check_lessons(
    fleet: Fleet,
    stored: Sequence[Sequence[Row]],
    lessons_ms: Sequence[int],
    split_ms: int,
    where: str,
    with_weights: bool,
) -> None:
    taught = {fleet.own.classes[label] for samples in stored for label, _ in samples}
    when = f"in its first {split_ms / 1000:.0f} s, from which the nodes learn"
    if not lessons_ms or not taught:
        fix = "add a column label, gpio0 for the button or a file NAME.told.txt, or use `gossamer fleet traces`"
        raise RunError(f"has no labels {when}", where, fix)
    if len(taught) == 1 and not with_weights and not fleet.own.target:
        raise RunError(f"teaches only {taught.pop()!r} {when}", where, "label another class, or set fleet.background")


def _test_windows(fleet: Fleet, windows: Windows, split_ms: int, most: int, phase: float) -> tuple[I64, list[int]]:
    """Return windows with their classes. They begin after the split, so they share no reading with a stored sample."""
    classes = windows.labels_with_background().classes
    chosen = np.flatnonzero((classes != NOBODY) & (windows.first_ms > split_ms))
    if fleet.own.background is not None:  # A model that never reports anything must not score well.
        is_quiet = classes[chosen] == fleet.own.classes.index(fleet.own.background)
        events = chosen[~is_quiet]
        chosen = np.union1d(events, _evenly(chosen[is_quiet], BACKGROUND_TIMES * max(1, len(events))))
    chosen = _evenly(chosen, most, phase)
    return chosen, classes[chosen].tolist()


def _evenly(rows: I64, most: int, phase: float = 0.0) -> I64:
    """Return evenly spaced rows, of which the first comes after the share `phase` of their spacing."""
    return rows if len(rows) <= most else rows[(np.arange(most) * len(rows) + int(phase * len(rows))) // most]
