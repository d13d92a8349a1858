"""Import recordings as traces."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.traces.cells import need_class
from gossamer.fleet.traces.formats import CAPTURES
from gossamer.fleet.traces.importing.cutting import Cutter
from gossamer.fleet.traces.importing.dealing import Lessons, Shares, deal
from gossamer.fleet.traces.importing.finding import Found, Namer, find_files
from gossamer.fleet.traces.importing.output import check_output, replacing
from gossamer.fleet.traces.importing.target import Sense, Target
from gossamer.fleet.traces.importing.writing import write_traces
from gossamer.fleet.traces.media import listens
from gossamer.fleet.traces.notes import say_once
from gossamer.spec.constants import PICTURE_COPIES
from gossamer.util.settings import read_text

_LABELS: Final = 3
_VIDEOS: Final = (".mp4", ".3gp", ".webm")  # they may hold sound, or lie beside photos and tables


@dataclass(frozen=True)
class ImportRequest:
    """Hold what is asked for; see `gossamer fleet traces --help`."""

    recordings: Sequence[Path]
    out: Path
    fleet: Path | None = None
    overrides: Sequence[str] = ()
    boards: int | None = None
    untaught: int | None = None
    labels: int | None = None
    judged: int = 30
    patterns: Sequence[str] = ()


@dataclass(frozen=True)
class Imported:
    """Hold what was written, and how long the longest trace lasts."""

    target: Target
    boards: list[Lessons]
    seconds: float

    @property
    def classes(self) -> str:
        """Return the classes that occur, as a fleet file lists them."""
        names = (one.name for board in self.boards for one in (*board.taught, *board.judged) if one.name)
        return json.dumps(list(dict.fromkeys(names)), ensure_ascii=False)


def import_recordings(request: ImportRequest, say: Callable[[str], None]) -> Imported:
    """Write a trace per board; `say` gets the warnings. Raises GossamerError, OSError."""
    fleet, where = _find_fleet(request), ", ".join(map(str, request.recordings))
    if any(root.resolve().is_relative_to(request.out.resolve()) for root in request.recordings):
        raise RunError(
            "holds the recordings, which would be replaced", str(request.out), "choose another folder with -o"
        )
    if fleet and fleet.own.front.kind == "levels" and [path.suffix for path in request.recordings] == [".csv"]:
        raise RunError("is one meter's history, which needs no import", where, f"use `fleet try --trace {where}`")
    check_output(request.out)
    labels = _labels_per_class(request, fleet)
    shares = Shares(request.boards, request.untaught, labels, request.judged)
    with ExitStack() as stack:
        files = find_files(request.recordings, stack)
        target = _target(fleet, files, where)
        namer = Namer(target.classes, [_pattern(text, target) for text in request.patterns], target.typed)
        cutter = Cutter(target, namer)
        try:
            examples = cutter.cut(files, most=(request.boards or 16) * labels + request.judged)
            if not examples and cutter.no_decoder:
                raise cutter.no_decoder
            if not examples:
                kinds = ", ".join(target.sense.value)
                raise RunError(f"has no usable recordings of {target.sense.name.lower()}", where, f"allowed {kinds}")
            for pattern in namer.unused:
                fix = "check its spelling, and put it before any wider pattern"
                say(f"warning: --class: the pattern {pattern!r} has no effect; {fix}")
            boards = deal(examples, target, shares, where, cutter.notes)
        finally:
            say_once(cutter.changes, say, "note")
            say_once(cutter.notes, say)
    if not any(one.name for board in boards for one in board.judged):
        raise RunError(
            "has no example left for testing", where, "record at least two of each class, with pauses between them"
        )
    taught = sum(len(board.taught) for board in boards)
    if fleet and fleet.own.front.low_light:
        taught *= 1 + PICTURE_COPIES
    if fleet and fleet.learner.shares_samples and taught > fleet.own.keep:
        say(f"warning: the boards are taught {taught:,} examples, but keep {fleet.own.keep}; raise fleet.keep")
    with replacing(request.out) as folder:
        seconds = write_traces(folder, [board for board in boards if board.taught or board.judged], target)
    return Imported(target, boards, seconds)


def _labels_per_class(request: ImportRequest, fleet: Fleet | None) -> int:
    if request.labels == 0 and not (fleet and fleet.own.commands.names):
        fix = "give 1 or more, or set typed = true in a fleet for spoken commands"
        raise RunError("is 0, so the boards would know no class", "--labels", fix)
    if request.labels is not None:
        return request.labels
    return (fleet and fleet.own.traces.labels_per_class) or _LABELS  # ty: ignore[invalid-explicit-return]


def _is_fleet_file(path: Path) -> bool:
    """Tell whether a file has the section [fleet], even if it has mistakes."""
    with suppress(UnicodeError):
        return bool(re.search(r"(?m)^\s*\[fleet[].]", read_text(path)))
    return False


def _find_fleet(request: ImportRequest) -> Fleet | None:
    """Load the fleet file that is named, or else the only one beside the traces."""
    beside = [] if request.fleet else sorted(request.out.parent.glob("*.toml"))
    files = [path for path in beside if _is_fleet_file(path)]
    if len(files) > 1:
        what = f"has several fleet files ({', '.join(path.name for path in files)})"
        raise RunError(what, str(request.out.parent), "choose one with --fleet")
    if file := request.fleet or next(iter(files), None):
        return load_fleet(file, request.overrides)
    if request.overrides:
        raise RunError("needs a fleet file", "--set", "name it with --fleet")
    return None


def _target(fleet: Fleet | None, files: Sequence[Found], where: str) -> Target:
    kinds = [one.kind for one in files if one.kind not in (*CAPTURES, *_VIDEOS)]
    counts = {sense: sum(kind in sense.value for kind in kinds) for sense in Sense}
    if fleet is None:
        sense = max(Sense, key=counts.__getitem__)
        if sense is Sense.READINGS:
            fix = "name the fleet file with --fleet, as it states the sensor's rate and channels"
            raise RunError("has tables of readings", where, fix)
        return Target(sense)
    if fleet.own.features:
        fix = "put the tables into the folder fleet.scaling as they are"
        raise RunError("has fleet.features, so it takes no recordings", str(fleet.path), fix)
    if fleet.own.front.picture:
        return Target.of(fleet, Sense.PICTURES)
    is_sound = listens(fleet) or counts[Sense.SOUND] > counts[Sense.READINGS]
    return Target.of(fleet, Sense.SOUND if is_sound else Sense.READINGS)


def _pattern(text: str, target: Target) -> tuple[str, str]:
    name, _, pattern = text.partition("=")
    if not name or not pattern:
        raise RunError(f"{text!r} is not NAME=PATTERN", "--class", 'write, for example, --class "anomaly=*_coin"')
    if target.classes:
        name = target.classes[need_class(name, target.classes, "--class", is_trace=False)]
    return name, pattern
