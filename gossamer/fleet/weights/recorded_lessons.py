"""Turn the labels in the trace folders of `fleet.lessons` into examples that boards start with (SPEC.md 15.21).

Which windows a label means, and whether it is refused, is decided by the firmware. So the traces are played to boards
on this PC, and the examples are what those boards have stored afterwards.
"""

from __future__ import annotations

import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.folder import JOURNAL
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.image import build_fleet_image, data_key, given_rows_of, scaling_of
from gossamer.fleet.image.recordings import Say, read_recordings
from gossamer.fleet.protocol.journal import SAMPLE, read_journal
from gossamer.fleet.protocol.lessons import describe_lesson
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.protocol.owner import Owner
from gossamer.fleet.traces.cells import UnknownClassError
from gossamer.fleet.traces.trace import NOBODY
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.native import FIRMWARE
from gossamer.spec.constants import EXAMPLES_MAX, KEY_BYTES, Note, Trouble
from gossamer.spec.given import Row

IDLE_APP: Final = FIRMWARE / "port/pc/idle"
_KEY: Final = bytes(KEY_BYTES)  # The frames of these boards never leave this process.
_SETTLE_MS: Final = 3000  # A label may wait for further windows.
SLOW_STEP_MS: Final = 60_000  # A slow sensor's traces last for days.
_EXPLAINED: Final = (0, 6)  # These are GOSSAMER_OK, and GOSSAMER_REFUSED, whose reason a board reports.


def _folders(fleet: Fleet) -> list[Path]:
    return [fleet.path.parent / name for name in fleet.own.lessons]


def lesson_warnings(fleet: Fleet, played: Path | None) -> Iterator[str]:
    """Yield a warning if `fleet try` is to score boards on recordings that they start with."""
    folder = played or fleet.path.parent / fleet.own.scaling
    if folder.resolve() in [lessons.resolve() for lessons in _folders(fleet)]:
        yield f"warning: the boards start with the lessons of {folder}, so their score there is too good for new data"


def with_lessons(fleet: Fleet, image: bytes, say: Say) -> bytes:
    """Return a fleet's image with the examples of `fleet.lessons`; `say` gets warnings. Raises RunError, BuildError."""
    for folder in _folders(fleet):
        rows = given_rows_of(image)
        # A later download from the page repeats the recordings of an earlier one, and they must not count twice.
        examples = list((Counter(rows.examples) | _learn(fleet, image, folder, say)).elements())
        if len(examples) > EXAMPLES_MAX:
            what = f"fleet.lessons gives {len(examples):,} examples, but an image holds {EXAMPLES_MAX:,}"
            raise RunError(what, str(fleet.path), "name fewer folders, or remove labels")
        image = build_fleet_image(fleet, scaling=scaling_of(image), rows=rows._replace(examples=examples))
    return image


def _learn(fleet: Fleet, image: bytes, folder: Path, say: Say) -> Counter[Row]:
    """Return the samples that boards with an image hold after the labels of a folder."""
    if not folder.exists():
        raise RunError("does not exist", str(folder), "unpack or record the lessons there, or correct fleet.lessons")
    try:
        recordings = read_recordings(fleet, folder, say, with_scaling=False)
    except UnknownClassError as error:
        fix = f"add the class again, or rename or delete its labels in all files of {folder}, which fleet.lessons names"
        raise RunError(error.what, error.where, fix) from error
    traces = [trace for trace in recordings.values() if (trace.said != NOBODY).any()]
    if not traces:
        fix = "add a label column or NAME.told.txt to its traces, or remove the folder from fleet.lessons"
        raise RunError("has no labels, so it teaches nothing", str(folder), fix)
    end_ms = max(int(trace.ms[trace.said != NOBODY][-1]) for trace in traces) + _SETTLE_MS
    program = build_board(IDLE_APP, front_sources(fleet.own.front), image=image)
    with tempfile.TemporaryDirectory(prefix="gossamer-") as scratch:
        with Air(program, image, _KEY, traces, Path(scratch)) as air:
            air.idle_step_ms = SLOW_STEP_MS if fleet.own.front.definition.is_slow else 0
            for number, ms, complaint in _play(air, end_ms, fleet, Owner(data_key(image, _KEY))):
                say(f"warning: {folder / traces[number].name}, at {ms / 1000:.1f} s: {complaint}")
        rows: Counter[Row] = Counter()
        for board in air.boards:
            rows |= Counter(stored_samples(board.folder / JOURNAL))  # Boards also hold the samples of their peers.
    if not rows:
        raise RunError("teaches nothing, because boards refuse all its lessons", str(folder), "see the warnings")
    return rows


def _play(air: Air, end_ms: int, fleet: Fleet, owner: Owner) -> list[tuple[int, int, str]]:
    """Run the boards, and return the board, the time and the words for each lesson that went wrong. Raises RunError."""
    classes = fleet.own.classes
    complaints = []
    full_boards: set[int] = set()

    def hear(ms: int, frame: bytes) -> None:
        if (heard := owner.hear(ms, frame)) is None:
            return
        for entry in heard.told:
            if entry.kind is Note.LESSON:
                complaints.append((heard.board, ms, describe_lesson(entry.data, classes)))
        if heard.here and heard.here.trouble & Trouble.FULL and heard.board not in full_boards:
            full_boards.add(heard.board)
            complaints.append(
                (heard.board, ms, "the store is full, so the oldest samples are dropped; raise fleet.keep")
            )

    air.owner = hear
    for event in air.run(end_ms):
        if event.kind == Line.FAILED:
            raise RunError(f"boards do not start: {event.text}", str(fleet.path))
        if event.kind == Line.LABEL and event.error not in _EXPLAINED:
            ignored = f"the label {classes[event.label]!r} is ignored, because the board has no window for it"
            complaints.append((event.board, event.ms, ignored))
    return sorted(complaints)


def stored_samples(journal: Path) -> list[Row]:
    """Return the label and features of each sample that a board holds at the end of its journal."""
    places = {}
    for entry in read_journal(journal).entries:
        if entry.kind is Note.SAMPLE:
            place, label, _ = SAMPLE.unpack_from(entry.data)
            places[place] = label, entry.data[SAMPLE.size :]
    return [row for row in places.values() if row[1]]  # A place without features was freed.
