"""Read the recordings of a fleet, and measure its feature scaling on them."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.front import front_features, without_darkness
from gossamer.fleet.image.row_tables import row_scaling, row_traces
from gossamer.fleet.traces.by_row import SampleTable, at_own_times, deal_rows, needs_dealing
from gossamer.fleet.traces.columns import Reference, column_of
from gossamer.fleet.traces.folders import Listing, is_held_out, list_recordings
from gossamer.fleet.traces.label_runs import with_runs_as_lessons
from gossamer.fleet.traces.lessons import Clip, deal_clips
from gossamer.fleet.traces.media import is_media, list_media, read_media
from gossamer.fleet.traces.notes import say_once
from gossamer.fleet.traces.reading import Recording, Wanted, read_recording
from gossamer.fleet.traces.rows import Rows, Spool, spans
from gossamer.fleet.traces.sample_files import SampleFiles, has_class_columns, names_sample_files, read_sample_files
from gossamer.fleet.traces.synthetic.voices import lacks_recordings, synthetic_traces
from gossamer.fleet.traces.trace import Trace, trace_of
from gossamer.spec.constants import SIGNATURE_BYTES
from gossamer.util.files import sorted_paths, split_name

F32 = NDArray[np.float32]
Say = Callable[[str], None]
_LEAST_SPREAD: Final = 0.5  # what hardly changes where the traces were made may well do so elsewhere
_GRAVITY_ROWS, _GRAVITY_RATIO = 2000, 5
_BATCH_NUMBERS: Final = 1 << 20
_MEDIA_WINDOWS: Final = 512  # they give a mean to within 5 % of the spread


class Recordings(dict[Path, Trace]):
    """Hold a trace per board. `scaling` has the files of `fleet.scaling`, which need not be these traces."""

    def __init__(self, boards: Mapping[Path, Trace], scaling: Mapping[Path, Trace]) -> None:
        super().__init__(boards)
        self.scaling = scaling
        self.is_synthetic = False


class TraceReader:
    """Read files for one fleet: the first with named columns sets the order of the channels."""

    def __init__(self, fleet: Fleet) -> None:
        self._fleet, self._wanted = fleet, Wanted.of(fleet)
        self._reference: Reference | None = None
        self._gravity: tuple[Path, float] | None = None
        self._folder, self._spare = Path(), set[Path]()  # of the last listing
        self.notes: list[tuple[Path, str]] = []
        self.with_labels: list[Path] = []  # files with a column for labels, the truth or a pin
        self._tables: dict[Path, SampleTable] = {}  # of the files in which each row is a sample
        self._tests: Rows | None = None

    def read_folder(
        self, folder: Path, known: Mapping[Path, Trace], *, with_labels: bool = True
    ) -> tuple[Listing, dict[Path, Trace]]:
        """List and read a folder, except for the `known` traces. Raises RunError.

        If the fleet takes rows as samples, files that are no traces are read as the tables of an experiment.
        """
        self._tables, self._tests, notes = {}, None, len(self.notes)
        if self._fleet.own.features or names_sample_files(self._wanted.options):
            return self._as_samples(folder, read_sample_files(self._fleet, folder, self._reference))
        try:
            listing = self.listing(folder)
            new = self.read((path for path in listing.files if path not in known), with_labels=with_labels)
        except RunError as error:
            if self._wanted.row_front is None or self._wanted.options.rows or self._wanted.options.truth:
                raise
            del self.notes[notes:]
            return self._as_samples(folder, read_sample_files(self._fleet, folder, self._reference, error))
        classes = self._fleet.own.classes
        is_unlabelled = bool(new) and len(new) == len(listing.files) and new.keys().isdisjoint(self.with_labels)
        if self._wanted.row_front and is_unlabelled and all(has_class_columns(path, classes) for path in new):
            del self.notes[notes:]
            return self._as_samples(folder, read_sample_files(self._fleet, folder, self._reference))
        return listing, {path: known[path] for path in listing.files if path in known} | new

    def _as_samples(self, folder: Path, found: SampleFiles) -> tuple[Listing, dict[Path, Trace]]:
        self._tables, self._tests = found.tables, found.tests
        if self._reference is None and found.channels:
            columns = tuple(column_of(place, name) for place, name in enumerate(found.channels))
            self._reference = Reference(next(iter(found.tables)).name, columns)
        self.notes += [(folder, note) for note in found.notes]
        traces = {
            path: replace(trace_of(path.stem, table.rows), is_by_row=True) for path, table in found.tables.items()
        }
        return Listing(list(traces)), traces

    def played(self, files: Mapping[Path, Trace], folder: Path, say: Say, *, tests: bool) -> Mapping[Path, Trace]:
        """Return the boards' traces for the files of the last folder, of which some may be tables of samples.

        Without `tests`, none of their rows is held out.
        """
        if not self._tables:
            return files
        if tests and len(self._tables) == len(files) and needs_dealing(self._tables.values(), self._tests):
            traces, told = deal_rows(self._fleet, self._tables, self._tests, str(folder))
            say(told)
            return traces
        say("each row is a sample, and a label names only its own row")
        front = self._fleet.own.front
        own = {
            path: at_own_times(files[path].name, table.rows, front, str(path)) for path, table in self._tables.items()
        }
        return {**files, **own}

    @property
    def channel_names(self) -> tuple[str, ...]:
        """The order of the channels; empty until a file with named columns has been read."""
        return () if self._reference is None else tuple(column.name for column in self._reference.channels)

    def listing(self, folder: Path) -> Listing:
        """Find the recordings in a folder, or take a single export, as the files that `read` may be given."""
        if self._wanted.is_slow and folder.is_file():  # an export, as it was downloaded
            self._folder, self._spare = folder.parent, set()
            return Listing([folder])
        found = list_media(self._fleet, folder) or list_recordings(
            folder, self._wanted.classes, self._wanted.options.files
        )
        self.notes += found.notes
        self._folder, self._spare = folder, found.spare
        return found

    def read(self, paths: Iterable[Path], *, with_labels: bool = True) -> dict[Path, Trace]:
        """Read files of the last listing; those of sound and pictures can be read without labels. Raises RunError."""
        traces = {}
        for path in paths:
            try:
                traces[path] = self._trace(path, with_labels)
            except RunError as error:
                if path not in self._spare:
                    raise
                self.notes.append((path, f"is not read, because it does not look like a trace ({error.what})"))
        what = "is read as a trace like the .csv files, and so changes the scaling; move it away if it is none"
        self.notes += [(path, what) for path in traces if path in self._spare]
        return traces

    def _trace(self, path: Path, with_labels: bool) -> Trace:
        if not is_media(path):
            recording = self._read(path)
            if recording.is_by_row:
                self._tables[path] = SampleTable(recording.rows, is_log=recording.layout.time is not None)
            trace = trace_of(split_name(path)[0], recording.rows)
            if not recording.is_by_row and self._fleet.own.labels == "state":
                trace = self._with_runs_as_lessons(path, trace)
            return replace(trace, began_s=recording.began_s, is_by_row=recording.is_by_row)
        trace, notes = read_media(self._fleet, path, with_labels=with_labels)
        self.notes += [(path, note) for note in notes]
        return trace

    def _with_runs_as_lessons(self, path: Path, trace: Trace) -> Trace:
        front = self._fleet.own.front
        window_ms, step_ms = 1000 * (front.window - 1) // front.rate_hz, -(-1000 * front.step // front.rate_hz)
        trace = with_runs_as_lessons(trace, max(window_ms, 1), step_ms)
        if trace.has_label_runs:
            self.notes.append((path, "a run of rows with one label teaches only the windows that lie inside it"))
        return trace

    def _read(self, path: Path) -> Recording:
        recording = read_recording(path, replace(self._wanted, is_lenient=path.parent == self._folder), self._reference)
        layout = recording.layout
        if self._reference is None and layout.is_named:
            self._reference = Reference(path.name, layout.channels)
        if layout.label or layout.truth or layout.pins:
            self.with_labels.append(path)
        self.notes += [(path, note) for note in recording.notes]
        self._compare_gravity(path, recording)
        return recording

    def _compare_gravity(self, path: Path, recording: Recording) -> None:
        """Warn where two files of three axes have a steady magnitude, as gravity gives, but not the same one."""
        rows = recording.rows[:_GRAVITY_ROWS]
        sizes = np.linalg.norm(rows["readings"][rows["is_read"]].astype(np.float64), axis=-1)
        if self._wanted.channels != 3 or len(sizes) < _GRAVITY_ROWS // 20:
            return
        low, size, high = np.percentile(sizes, (25, 50, 75))
        if high - low >= size / 4:
            return
        first, usual = self._gravity = self._gravity or (path, float(size))
        if max(size / usual, usual / size) > _GRAVITY_RATIO:
            what = f"its readings are {size / usual:.2g} times those of {first.name}"
            self.notes.append((path, f"{what}; if the units differ, convert the files to one unit"))

    def warn(self, say: Say) -> None:
        """Print the notes that have been collected since the last call, each once."""
        say_once(self.notes, say)
        self.notes.clear()


def to_stderr(text: str) -> None:
    """Print a note where it does not mix with the output of a command."""
    print(text, file=sys.stderr)


def read_recordings(fleet: Fleet, folder: Path | None, say: Say, *, with_scaling: bool = True) -> Recordings:
    """Return one trace per board from a folder, by default `fleet.scaling`; `say` gets warnings. Raises RunError."""
    if fleet.own.features:
        return Recordings(row_traces(fleet, folder, say), {})
    reader, home = TraceReader(fleet), fleet.path.parent / fleet.own.scaling
    if folder is None and lacks_recordings(fleet):
        words = "which say the typed commands" if fleet.own.commands.names else "with a made-up word for each class"
        say(f"there is no folder {home}, so the boards hear synthetic voices, {words}")
        voices = _read_voices(fleet)
        made_up = Recordings(voices, voices)
        made_up.is_synthetic = True
        return made_up
    folder = folder or home
    is_home = folder.resolve() == home.resolve()
    needs_scaling = with_scaling and not is_home and fleet.own.front.definition.scaling() is None
    scaling = _for_scaling(fleet, reader, {}) if needs_scaling else {}
    listing, files = reader.read_folder(folder, {})
    scaling = files if is_home else scaling
    with_labels = [path for path in reader.with_labels if path in files]
    if not listing.classes or (listing.is_by_name and with_labels):
        if fleet.own.links and list(files) != sorted_paths(files):
            what = "its files go to the boards with their numbers in order (2.csv before 10.csv); check fleet.links"
            reader.notes.append((folder, what))
        reader.warn(say)
        return Recordings(reader.played(files, folder, say, tests=with_scaling), scaling)
    reader.notes += [
        (path, "its labels, truth and pins are not used, because the whole file belongs to one class")
        for path in with_labels
    ]
    reader.notes += [
        (path, "is not played, because it belongs to no class") for path in files if path not in listing.classes
    ]
    if absent := [name for place, name in enumerate(fleet.own.truths) if place not in listing.classes.values()]:
        reader.notes.append((folder, f"has no recordings of {', '.join(absent)}"))
    reader.warn(say)
    tests = {path for path in files if is_held_out(path, folder, fleet.own.truths)}
    clips = [Clip(files[path], label, path in tests) for path, label in listing.classes.items() if path in files]
    traces, told = deal_clips(fleet, clips, str(folder))
    say(told)
    return Recordings({folder / trace.name: trace for trace in traces}, scaling)


def _read_voices(fleet: Fleet) -> dict[Path, Trace]:
    reader = TraceReader(fleet)
    with synthetic_traces(fleet) as folder:
        return reader.read(reader.listing(folder).files)


def _for_scaling(fleet: Fleet, reader: TraceReader, read: Mapping[Path, Trace]) -> dict[Path, Trace]:
    """Return the traces that the scaling is measured on, of which some may have been `read` already."""
    folder = fleet.path.parent / fleet.own.scaling
    if lacks_recordings(fleet):
        what = "does not exist, so the scaling is measured on synthetic voices"
        reader.notes.append((folder, f"{what}; import real sound with `gossamer fleet traces RECORDINGS`"))
        return _read_voices(fleet)
    # Lessons may bring other classes than these traces have, and the scaling does not depend on labels.
    return reader.read_folder(folder, read, with_labels=not fleet.own.lessons)[1]


def measure_scaling(fleet: Fleet, read: Mapping[Path, Trace], say: Say = to_stderr) -> tuple[F32, F32]:
    """Return mean and gain of each feature over all windows of the traces, unless they are fixed. Raises RunError.

    `read` are traces that were read already; `say` gets the warnings about the others.
    """
    front, folder = fleet.own.front, fleet.path.parent / fleet.own.scaling
    if (fixed := front.definition.scaling()) is not None:
        return fixed[0], fixed[1]
    if fleet.own.features:
        return row_scaling(fleet, (lambda warning: None) if isinstance(read, Recordings) else say)
    if isinstance(read, Recordings):
        traces = read.scaling
    else:
        reader = TraceReader(fleet)
        traces = _for_scaling(fleet, reader, read)
        reader.warn(say)
    spool = Spool(np.float32, (front.features,))
    for windows in _batches(fleet, [traces[path] for path in sorted_paths(traces)]):
        if len(shown := without_darkness(front, windows)):
            spool.add(front_features(front, shown))
    values = spool.array()
    if not len(values) and front.low_light:
        raise RunError("has no picture that is bright enough", str(folder), "add pictures that were taken by day")
    if not len(values):
        fix = "record longer ones, or lower fleet.front.window"
        raise RunError(f"no trace has {front.window} readings without a gap", str(folder), fix)
    mean = _mean(values, lambda rows: rows)
    spread = np.sqrt(_mean(values, lambda rows: np.square(rows - mean)))
    centre, gain = scaling_for_spread(mean, spread)
    if front.check_view:  # A signature is made of bytes, which are stored as they are.
        centre[-SIGNATURE_BYTES:] = 128
        gain[-SIGNATURE_BYTES:] = 1
    return centre, gain


def channel_names(fleet: Fleet) -> tuple[str, ...]:
    """Return the names of the channels in the traces of `fleet.scaling`, if they have any. Raises RunError."""
    reader = TraceReader(fleet)
    reader.read_folder(fleet.path.parent / fleet.own.scaling, {})
    return reader.channel_names


def scaling_for_spread(mean: NDArray[np.float64], spread: NDArray[np.float64]) -> tuple[F32, F32]:
    """Return the mean and gain that give features with this standard deviation a spread of 32 steps."""
    return mean.astype(np.float32), (32 / (spread + _LEAST_SPREAD)).astype(np.float32)


def _batches(fleet: Fleet, traces: Sequence[Trace]) -> Iterator[NDArray[np.int16]]:
    """Yield all windows; those of short recordings are joined, as each call of the front end takes milliseconds."""
    held, numbers = [], 0
    for windows in _windows(fleet, traces):
        held.append(windows)
        numbers += windows.size
        if numbers >= _BATCH_NUMBERS // 2:
            yield np.concatenate(held)
            held, numbers = [], 0
    if held:
        yield np.concatenate(held)


def _windows(fleet: Fleet, traces: Sequence[Trace]) -> Iterator[NDArray[np.int16]]:
    """Yield all windows of tables, and an even sample of those of sound and pictures, which cost far more each."""
    front = fleet.own.front
    if all(trace.is_table for trace in traces):
        for trace in traces:
            yield from trace.window_batches(front.rate_hz, front.window, 1 if trace.is_by_row else front.step)
        return
    starts = [trace.window_starts(front.window, front.step) for trace in traces]
    total = sum(map(len, starts))
    chosen = np.arange(min(total, _MEDIA_WINDOWS)) * total // max(1, min(total, _MEDIA_WINDOWS))
    for trace, own in zip(traces, starts, strict=True):
        yield from trace.windows_at(own[chosen[(chosen >= 0) & (chosen < len(own))]], front.window)
        chosen -= len(own)


def _mean(values: F32, term: Callable[[NDArray[np.float64]], NDArray[np.float64]]) -> NDArray[np.float64]:
    """Return the mean of a term over all rows. They are added one by one in order: the image depends on every bit."""
    total = np.zeros((0, values.shape[1]))
    for span in spans(values, rows=max(1, _BATCH_NUMBERS // values.shape[1])):
        total = np.concatenate([total, term(values[span].astype(np.float64))]).sum(axis=0, keepdims=True)
    mean: NDArray[np.float64] = total[0] / len(values)
    return mean
