"""Read recordings, and cut them into examples of one class each."""

from __future__ import annotations

import hashlib
import io
import tempfile
import zipfile
import zlib
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from itertools import pairwise
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import WORKBOOKS
from gossamer.fleet.traces.audio import frame_powers, is_silent, read_audio
from gossamer.fleet.traces.columns import Reference
from gossamer.fleet.traces.decoders import PHONE_AUDIO, PHONE_PICTURES, NoDecoderError
from gossamer.fleet.traces.folders import stated_labels
from gossamer.fleet.traces.formats import CAPTURES, TABLES
from gossamer.fleet.traces.importing.finding import Found, Namer
from gossamer.fleet.traces.importing.memos import split_memo
from gossamer.fleet.traces.importing.target import ARRAYS, Example, Notes, Sense, Target
from gossamer.fleet.traces.pictures import read_frame, read_picture
from gossamer.fleet.traces.reading import Wanted, read_recording
from gossamer.fleet.traces.rows import NOBODY, Rows, is_gap
from gossamer.fleet.traces.sounds import TRUTH
from gossamer.fleet.traces.tracks import read_track
from gossamer.models.files import refuse_sensors
from gossamer.util.packed import check_unpacked, stated_bytes

_GAP_ROWS: Final = 4  # between the recordings of one array
_NOT_SQUARE: Final = (
    "is not square, so fleet.front.region marks another place in it than in the starter's square frames; "
    "crop it to what your board sees"
)
_LOUD: Final = 0.1  # of the power of a clip's loudest tenth of a second
_CLIP_WINDOWS: Final = 4  # a longer file is no clip; those of data sets of sounds have up to 5 s
_PHONES: Final = (*PHONE_AUDIO, *PHONE_PICTURES)
_UNREAD: Final = {  # what phones record, and the format to convert it to
    Sense.SOUND: ((".mov", ".qta"), "WAV"),
    Sense.PICTURES: ((".avif", ".dng"), "JPEG"),
    Sense.READINGS: ((*WORKBOOKS, ".cbor"), "CSV"),
}
_Marks = Sequence[tuple[int, int, str]]  # first reading, end, and label


def spread[T](items: Sequence[T], most: int) -> list[T]:
    """Return at most so many items, evenly spread and in order."""
    count = min(len(items), most)
    return [items[turn * len(items) // count] for turn in range(count)]


def _as_csv(array: NDArray[np.generic]) -> bytes:
    """Return one or several recordings as a table, with a gap after each."""
    readings, channels = array.shape[-2:]
    header = ",".join(f"c{channel}" for channel in range(channels)) + "\n"
    row = ",".join(["%s"] * channels) + "\n"
    template = row * readings + row.replace("%s", "nan") * _GAP_ROWS
    tables = (template % tuple(recording.ravel().tolist()) for recording in array.reshape(-1, readings, channels))
    return (header + "".join(tables)).encode()


class Cutter:
    """Read files for one target. `notes` gets the warnings, and `changes` what was converted."""

    def __init__(self, target: Target, namer: Namer) -> None:
        self._target, self._namer = target, namer
        self._reference: Reference | None = None
        self._held_out: set[Path] = set()
        self.notes: Notes = []
        self.changes: Notes = []
        self.no_decoder: NoDecoderError | None = None  # of the first file that was left out for that

    def cut(self, files: Sequence[Found], most: int) -> list[Example]:
        """Return the examples; of a class with many files only `most` per group are read. Raises RunError."""
        tracks = {one.entry.path.with_suffix(""): one for one in files if one.kind == TRUTH}
        shelves: dict[object, list[tuple[Found, Found | None]]] = defaultdict(list)
        chosen = self._recordings(files)
        if self._target.sense is Sense.READINGS:
            refuse_sensors([one.entry.path for one in chosen], "fleet.traces.files", self._target.classes)
        self._held_out = self._namer.held_out(chosen)
        self.changes += [
            (str(path), "is set aside for testing; to teach it, rename its path") for path in sorted(self._held_out)
        ]
        for one in chosen:
            track = tracks.get(one.entry.path.with_name(one.stem)) if self._target.sense is Sense.SOUND else None
            name, group = self._name(one)
            is_whole = track or name is None or one.kind == ARRAYS or self._target.learn_s
            shelves[one.entry.path if is_whole else (name, group, one.entry.path in self._held_out)].append(
                (one, track)
            )
        used = {one.entry.path for shelf in shelves.values() for pair in shelf for one in pair if one}
        strays = [one for one in files if one.entry.path not in used and self._is_asked(one)]
        self.notes += [(str(one.entry), self._why_stray(one)) for one in strays]
        examples, seen = [], dict[bytes, str]()
        for one, track, is_alone in ((*pair, len(own) == 1) for own in shelves.values() for pair in spread(own, most)):
            for example in self._read(one, track, is_alone):
                digest = hashlib.sha256(np.ascontiguousarray(example.values[example.first : example.end]).data).digest()
                if digest in seen and example.name:  # a copy could be both taught and judged
                    self.notes.append((str(one.entry), "repeats another example exactly: left out"))
                else:
                    examples.append(example)
                    seen[digest] = str(one.entry)
        return examples

    def _why_stray(self, one: Found) -> str:
        sense = self._target.sense
        kinds, better = _UNREAD[sense]
        if one.kind in _PHONES and one.kind in sense.value:
            return "has been converted to a file of the same name, which is read instead"
        if one.kind in kinds:
            return f"is in a format that cannot be read: left out; convert it to {better}"
        what = {Sense.SOUND: "a recording of sound, or a label track of one", Sense.PICTURES: "a picture"}
        return f"is not {what.get(sense, 'a table of readings')}: left out"

    def _is_asked(self, one: Found) -> bool:
        pattern = self._target.fleet and self._target.fleet.own.traces.files
        name = one.entry.path.name
        return fnmatchcase(name.casefold(), pattern.casefold()) if pattern else name != "info.labels"  # ty: ignore[missing-union-attribute]

    def _recordings(self, files: Sequence[Found]) -> list[Found]:
        found = [one for one in files if one.kind in self._target.sense.value and self._is_asked(one)]
        if any(one.kind in (*TABLES, ARRAYS) for one in found):  # then text files are notes, not serial logs
            found = [one for one in found if one.kind not in (*CAPTURES, ".json")]
        converted = {one.entry.path.with_name(one.stem) for one in found if one.kind not in _PHONES}
        return [one for one in found if one.kind not in _PHONES or one.entry.path.with_name(one.stem) not in converted]

    def _name(self, one: Found) -> tuple[str | None, str]:
        name, group = self._namer.of_path(one.folders, one.stem)
        if not one.entry.archive and (stated := stated_labels(one.entry.path.parent).get(one.entry.path.name)):
            return self._namer.of_word(stated) or stated, ""
        return name, group

    def _read(self, one: Found, track: Found | None, is_alone: bool) -> Iterator[Example]:
        """Yield the examples of a file; `is_alone` says that its person has no other file of its class."""
        name, group = self._name(one)
        whole = Example(
            np.zeros(0, np.int16), 0, 0, name, group, str(one.entry.path.parent), one.entry.path in self._held_out
        )
        if self._target.sense is Sense.READINGS:
            yield from self._arrays(one, whole) if one.kind == ARRAYS else self._table(one, whole)
        elif (values := self._decode(one)) is None:
            return
        elif track is None:
            yield from self._unmarked(replace(whole, values=values, end=len(values)), str(one.entry), is_alone)
        else:
            notes, rate_hz = list[str](), self._target.rate_hz
            spans = read_track(track.entry, len(values) / rate_hz, notes, self._namer.classes)
            marks = [(round(span.begin_s * rate_hz), round(span.end_s * rate_hz), span.name) for span in spans]
            if not marks:
                notes.append("has no labels")
            self.notes += [(str(track.entry), note) for note in notes]
            for example in self._marked(replace(whole, values=values, group=str(one.entry)), marks, str(track.entry)):
                if example.name and is_silent(example.values[example.first : example.end]):
                    self.notes.append((str(track.entry), "labels of silent audio are left out"))
                else:
                    yield example

    def _unmarked(self, whole: Example, where: str, is_alone: bool) -> list[Example]:
        """Return the utterances of a voice memo, and any other file as one example."""
        target, own, name = self._target, self._target.fleet and self._target.fleet.own, whole.name
        is_event = not target.is_state and name in (target.classes or (name,)) and not (own and own.background == name)  # ty: ignore[missing-union-attribute]
        if target.sense is not Sense.SOUND or name is None or not is_event:
            return [whole]
        has_several = self._has_several_events(whole.values)
        if whole.end > (2 if is_alone else _CLIP_WINDOWS) * target.window:
            memo = split_memo(whole.values, target.rate_hz, 2 * target.window)
            if len(memo.spans) >= (2 if has_several else 3):  # one loud tap hides the words from `has_several`
                self.changes.append((where, f"{memo.describe(target.rate_hz)}; they count as '{name}'"))
                if memo.is_doubtful:
                    fix = "if the count is wrong, record it in a quieter place, or label each example in Audacity"
                    self.notes.append((where, f"has sounds of very different lengths; {fix}"))
                parts = self._marked(whole, [(*span, name) for span in memo.spans], where)
                return [replace(part, name=name) for part in parts if part.name]
        if has_several:
            what = "has sound for longer than two windows, but counts as one example"
            fix = "record the examples in one longer memo with pauses of a second, or label each one in Audacity"
            self.notes.append((where, f"{what}; {fix}"))
        return [whole]

    def _has_several_events(self, samples: NDArray[np.int16]) -> bool:
        """Tell whether the loud parts of a clip are too far apart for one event. Silence around them is harmless."""
        target = self._target
        frame = max(1, target.rate_hz // 10)
        if len(samples) <= max(frame, 2 * target.window):
            return False
        powers = frame_powers(samples, frame)
        loud = np.flatnonzero(powers >= _LOUD * powers.max())
        return bool((loud[-1] - loud[0]) * frame > 2 * target.window)

    def _decode(self, one: Found) -> NDArray[np.int16] | None:
        """Return the samples or the picture of a file; None, with a warning, if it is of no use."""
        where, target, changes = str(one.entry), self._target, list[str]()
        try:
            if target.fleet and target.fleet.own.front.region:
                values = read_frame(one.entry, changes)[None].astype(np.int16)  # so that the region can still be moved
                if values.shape[1] != values.shape[2]:
                    changes.append(_NOT_SQUARE)
            elif target.sense is Sense.PICTURES:
                values = read_picture(one.entry, target.shape, changes)[None].astype(np.int16)
            else:
                audio = read_audio(one.entry, target.rate_hz, target.channels)
                if is_silent(audio.samples):
                    raise RunError("is silent", where, "check the microphone and its gain")
                values, changes = audio.samples, audio.changes
                self.notes += [(where, fault) for fault in audio.faults]
        except RunError as error:
            self.notes.append((where, "; ".join(filter(None, (f"{error.what}: left out", error.mend)))))
            if isinstance(error, NoDecoderError):
                self.no_decoder = self.no_decoder or error
            return None
        self.changes += [(where, change) for change in changes]
        return values

    def _marked(self, whole: Example, marks: _Marks, where: str) -> Iterator[Example]:
        """Yield each labelled part with what surrounds it, and the long stretches without a label."""
        margin, total = self._target.window // 2, len(whole.values)
        reached = np.maximum.accumulate([0, *(end for _, end, _ in marks)]).tolist()
        following = [*(first for first, _, _ in marks), total]
        for at, (first, end, word) in enumerate(marks):
            if reached[at] - first > (end - first) // 4:  # it could be both taught and judged
                self.notes.append((where, "labels that overlap an earlier one are left out"))
                continue
            first = max(first, reached[at])
            low = max(first - margin, (reached[at] + first) // 2 if at else 0)
            high = min(end + margin, max(end, (end + following[at + 1]) // 2) if at + 1 < len(marks) else total)
            if end > first:
                name = self._namer.of_word(word) or word
                yield replace(whole, values=whole.values[low:high], first=first - low, end=end - low, name=name)
        for low, high in zip(reached, following, strict=True):
            if high - low >= 2 * margin + self._target.window:
                rest = whole.values[low + margin : high - margin]
                yield replace(whole, values=rest, end=len(rest), name=None)

    def _table(self, one: Found, whole: Example) -> Iterator[Example]:
        rows = self._rows(one.entry.path.name, one.entry.read() if one.entry.archive else None, one.entry.path)
        truth = "truth" if (rows["truth"] != NOBODY).any() else "said"
        is_labelled = (rows[truth] != NOBODY).any()
        if is_labelled and truth == "said" and whole.name is None and np.mean(rows["said"] != NOBODY) < 0.1:
            fix = "it is already a board's trace, so put it into the folder of traces; or add a column truth"
            raise RunError("has labels in single rows", str(one.entry), fix)
        for run in self._runs(rows):
            own = replace(whole, values=run["readings"], end=len(run))
            if not is_labelled or whole.name in self._target.classes:
                yield own
                continue
            edges = pairwise([0, *(1 + np.flatnonzero(np.diff(run[truth]))).tolist(), len(run)])
            marks = [
                (first, end, self._target.classes[run[truth][first]])
                for first, end in edges
                if run[truth][first] != NOBODY
            ]
            yield from self._marked(replace(own, group=str(one.entry)), marks, str(one.entry))

    def _arrays(self, one: Found, whole: Example) -> Iterator[Example]:
        """Read named arrays [readings, channels] or [recordings, readings, channels] as if each were a table."""
        fix = "save arrays [readings, channels] with numpy.savez, each named after its class"
        stream = io.BytesIO(one.entry.read())
        check_unpacked(stated_bytes(stream), one.entry)
        try:
            arrays = dict(np.load(stream, allow_pickle=False).items())
        except (OSError, ValueError, EOFError, AttributeError, zipfile.BadZipFile, zlib.error) as error:
            raise RunError("cannot be read as arrays", str(one.entry), fix) from error
        for key, array in arrays.items():
            path = one.entry.path / key
            if array.ndim not in (2, 3) or array.dtype.kind not in "iuf" or array.shape[-1] != self._target.channels:
                what = f"has {array.dtype} {list(array.shape)}, but the fleet has {self._target.channels} channels"
                raise RunError(what, str(path), fix)
            name = self._namer.of_path(("",), key)[0] or whole.name or key
            for run in self._runs(self._rows("array.csv", _as_csv(array), path, has_no_time=True)):
                yield Example(run["readings"], 0, len(run), name, str(one.entry), str(path), whole.is_held_out)

    def _rows(self, name: str, content: bytes | None, path: Path, *, has_no_time: bool = False) -> Rows:
        """Read a table in counts and at the fleet's rate; `content` is for one that is not a file on disk."""
        assert self._target.fleet is not None
        wanted = replace(Wanted.of(self._target.fleet), row_front=None)
        if has_no_time:
            stated = {"rate_hz": wanted.options.rate_hz or wanted.rate_hz, "channels": (), "time": None, "decimal": "."}
            wanted = replace(wanted, options=wanted.options.model_copy(update=stated | {"rows": None}))
        with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
            file = path if content is None else Path(folder) / name.removesuffix(".gz")
            if content is not None:
                file.write_bytes(content)
            try:
                recording = read_recording(file, wanted, None if has_no_time else self._reference)
            except RunError as error:
                raise RunError(error.what, (error.where or "").replace(str(file), str(path)), error.mend) from error
        if self._reference is None and recording.layout.is_named and not has_no_time:
            self._reference = Reference(name, recording.layout.channels)
        self.notes += [(str(path), note) for note in recording.notes if "most rows have a label" not in note]
        return recording.rows

    def _runs(self, rows: Rows) -> list[Rows]:
        """Return the stretches of readings without a gap."""
        read = rows[rows["is_read"]]
        cuts = 1 + np.flatnonzero(is_gap(np.diff(read["ms"].astype(np.int64)), self._target.rate_hz))
        return [run for run in np.split(read, cuts) if len(run)]
