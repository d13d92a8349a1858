"""Read one recording into rows, in one pass and in bounded memory."""

from __future__ import annotations

import csv
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import chain
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.front import FrontSection
from gossamer.fleet.config.traces import TracesSection
from gossamer.fleet.traces.by_row import is_by_row, takes_rows
from gossamer.fleet.traces.cells import Page
from gossamer.fleet.traces.columns import HEADER_WORDS, ColumnsError, Layout, Reference, find_layout
from gossamer.fleet.traces.counts import Counts
from gossamer.fleet.traces.formats import is_imported, open_table
from gossamer.fleet.traces.history import HISTORY_TAIL_MS, history_table, is_history
from gossamer.fleet.traces.holding import hold_readings
from gossamer.fleet.traces.interleaved import check_one_sensor, select_rows
from gossamer.fleet.traces.plain import plain_layout, plain_table
from gossamer.fleet.traces.rates import F64, Rate, measure_rate, resample
from gossamer.fleet.traces.rows import MS_MAX, NOBODY, RELEASED, Rows, Spool, blank_rows, is_gap, spans
from gossamer.fleet.traces.sample_files import names_sample_files, wanted_columns
from gossamer.fleet.traces.times import Clock, Dates
from gossamer.models.files import MS_PER, Findings, RaggedError, UnreadableError
from gossamer.util.text import counted

_SLOWEST: Final = 0.9  # of the fleet's rate; a slower recording lacks frequencies that boards will see
_SLOWEST_UPSAMPLED: Final = 0.045
_FASTEST: Final = 200  # times the fleet's rate; beyond it, the time's unit is more likely wrong
_BUNCHED_MAX: Final = 0.25
_RISING_ROWS: Final = 100
_LATE_MS, _UPTIME_MS = 1000, 600_000  # a plain table that begins later gets a warning, or is played from its first row


@dataclass(frozen=True)
class Wanted:
    """Hold what a recording is read for. Without a fleet there is no rate, and fractions are rounded with a warning.

    With `is_lenient`, a plain table keeps its start time, and gets a warning where another file would be refused.
    """

    channels: int
    classes: Sequence[str]
    options: TracesSection
    rate_hz: int | None = None
    window: int | None = None
    is_lenient: bool = False
    is_slow: bool = False  # a reading lasts until the next
    upsamples: bool = False  # A slower recording is still of use, because the features need no scaling.
    row_front: FrontSection | None = None  # This is the front end, if it takes each row as a sample.

    @classmethod
    def of(cls, fleet: Fleet) -> Wanted:
        """Return what a fleet's file asks for. Raises RunError where its options do not fit its front end."""
        front, options = fleet.own.front, fleet.own.traces
        key, columns = wanted_columns(fleet)
        for option, allowed in (("channels", ()), ("counts_per_unit", (1,))):
            if (count := len(getattr(options, option))) not in (0, columns, *allowed):
                what = f"fleet.traces.{option} has {count} entries, but {key} is {columns}"
                raise RunError(what, str(fleet.path), "write one per channel")
        if names_sample_files(options) and not takes_rows(front):
            what = (
                "fleet.traces names test files, files of labels or several label columns, which need tables of samples"
            )
            raise RunError(what, str(fleet.path), "remove them, or use the front end 'raw' with window = 1")
        wanted = cls(front.channels, fleet.own.truths, options, front.rate_hz, front.window)
        wanted = replace(wanted, row_front=front if takes_rows(front) else None)
        return replace(wanted, is_slow=front.definition.is_slow, upsamples=front.kind == "vibration")


@dataclass(frozen=True)
class Recording:
    """Hold the rows of a file, how its columns were taken, and warnings."""

    rows: Rows
    layout: Layout
    notes: list[str]
    began_s: float | None = None  # the Unix time of a history's first row
    is_by_row: bool = False  # Each row is a sample, and is yet to be played as one (by_row.py).


def read_recording(path: Path, wanted: Wanted, reference: Reference | None = None) -> Recording:
    """Read a file; its channels are matched with those of `reference`. Raises RunError, which names the line."""
    if is_own := is_imported(path):
        wanted = replace(wanted, options=TracesSection())
    options = wanted.options
    is_stated = options.channels or options.time or options.time_unit or options.rate_hz or options.rows
    plain = plain_layout(path) if wanted.is_lenient and not (is_stated or options.label or options.truth) else None
    wanted = replace(wanted, is_lenient=plain is not None and len(plain.channels) == wanted.channels)
    try:
        found = _read(path, wanted, reference, None)
    except RunError as error:
        if plain is None or not wanted.is_lenient:
            raise
        try:
            found = _read(path, wanted, reference, plain)
        except RunError, UnicodeDecodeError:
            raise error from None
        names = ", ".join(repr(column.name) for column in plain.channels)
        what = f"is read as a plain table with the channels {names}, in this order"
        found.notes.insert(0, f"{what}, because the usual reading fails ({error.what})")
    places = [column.place for column in found.layout.channels]
    if reference and wanted.is_lenient and places != sorted(places):
        found.notes.append(f"its channels are in another order than in {reference.file}: matched by name")
    return replace(found, notes=[note for note in found.notes if not (is_own and note.startswith("line 1 above"))])


def has_columns(path: Path, channels: int) -> bool:
    """Tell whether a file is a table with a time and so many channels."""
    findings = Findings(str(path))
    with suppress(RunError), _explained(path, findings):
        table = open_table(path, HEADER_WORDS, findings)
        if (head := next(table.blocks(), None)) is not None:
            return find_layout(table, head, channels, TracesSection(), None, findings).time is not None
    return False


def _read(path: Path, wanted: Wanted, reference: Reference | None, plain: Layout | None) -> Recording:
    findings, options = Findings(str(path)), wanted.options
    with _explained(path, findings):
        header = HEADER_WORDS | {name.casefold() for name in options.channels}
        table = plain_table(path, wanted.classes) if plain else open_table(path, header, findings, wanted.classes)
        if is_export := is_history(table):
            table = history_table(table, options, findings)
        if options.rows:
            table = select_rows(table, options.rows, findings.where)
        blocks = table.blocks()
        if (head := next(blocks, None)) is None:
            raise RunError("has no rows", str(path))
        needs_time = not options.rate_hz and wanted.row_front is None
        layout = plain or find_layout(table, head, wanted.channels, options, reference, findings, needs_time)
        places = [column.place for column in (layout.time, *layout.channels) if column]
        mark = table.mark(places, "fleet.traces.decimal", findings) if options.decimal == "auto" else options.decimal
        if not is_export:
            check_one_sensor(table, Page(str(path), head, mark), layout, findings)
        clock = None
        if layout.time:
            dates = Dates.of(table, Page(str(path), head, mark), layout.time, layout.date, findings)
            clock = Clock(layout.time, Page(str(path), head, mark), options.time_unit, wanted.rate_hz, dates)
        else:
            _note_rising(Page(str(path), head, mark), layout, findings)
        pages = (Page(str(path), block, mark) for block in chain([head], blocks))
        rows, times_ms = _convert(pages, layout, clock, wanted, findings)
    by_row = wanted.row_front is not None and not is_export and is_by_row(rows, wanted.row_front)
    if by_row:
        if lost := np.count_nonzero(~rows["is_read"] & (rows["said"] != NOBODY)):
            findings.note(f"the labels of {counted(int(lost), 'row')} are not used, because a reading is missing")
    elif wanted.rate_hz is not None and (wanted.is_slow or (is_export and wanted.rate_hz == 1)):
        rows = hold_readings(rows, wanted.rate_hz, HISTORY_TAIL_MS if is_export else 0)
    elif wanted.rate_hz is not None:
        try:
            if wanted.window != 1:  # single readings have no rate
                rows = _at_rate(rows, times_ms, clock, wanted, wanted.rate_hz, findings)
        except RunError as error:
            if not wanted.is_lenient:
                raise
            findings.note(f"{error.what}: used as it is, so the features differ from a board's; {error.mend}")
        rows = _labels_after_readings(rows, wanted.rate_hz)
    if clock and wanted.is_lenient:
        rows = _from_start(rows, round(clock.first), findings)
    return Recording(rows, layout, findings.notes, clock.first if clock and is_export else None, by_row)


def _from_start(rows: Rows, start_ms: int, findings: Findings) -> Rows:
    """Return the rows of a plain table at their own times, unless those look like a board's uptime."""
    if not 0 < start_ms <= MS_MAX - int(rows["ms"][-1]):
        return rows
    begins = f"begins at {start_ms / 1000:,.0f} s"
    if start_ms > _UPTIME_MS:
        fix = "to keep the pause, add a first row with ms = 0 and empty cells"
        findings.note(f"{begins}, which is taken for an uptime: it plays from its first row; {fix}")
        return rows
    if start_ms >= _LATE_MS:
        fix = 'to play it from its first row, set fleet.traces.time = "ms"'
        findings.note(f"{begins}, so its board senses nothing until then; {fix}")
    spool = Spool(rows.dtype)
    for span in spans(rows):
        own = rows[span].copy()
        own["ms"] += start_ms
        spool.add(own)
    return spool.array()


def _note_rising(page: Page, layout: Layout, findings: Findings) -> None:
    """Warn about a channel that looks like the time, in a file that has no time column."""
    for column in layout.channels:
        values = page.numbers(column)
        if len(values) >= _RISING_ROWS and (np.diff(values) > 0).all():
            fix = f'if it is the time, set fleet.traces.time = "{column.name}"'
            findings.note(f"its channel {column.name!r} rises in every row; {fix}")


@contextmanager
def _explained(path: Path, findings: Findings) -> Iterator[None]:
    """Turn the errors of the table reader into a RunError."""
    try:
        yield
    except UnreadableError as error:
        problem = findings.problems()[0]
        raise RunError(problem.what, problem.where, problem.mend) from error
    except RaggedError as error:
        what = f"has {error.cells} columns, the first line {error.width}"
        raise RunError(what, f"{path}:{error.line}", "write a cell for each column") from error
    except (OSError, EOFError, zlib.error, csv.Error) as error:
        raise RunError(f"cannot be read: {error}", str(path)) from error


def _convert(
    pages: Iterator[Page], layout: Layout, clock: Clock | None, wanted: Wanted, findings: Findings
) -> tuple[Rows, F64]:
    """Return the rows, and their exact times."""
    given_hz = wanted.options.rate_hz or 0.0
    if clock is None and not given_hz:
        fix = "name it in fleet.traces.time, or state the rate at which the rows were recorded in fleet.traces.rate_hz"
        raise ColumnsError("has no time column, such as ms or time", findings.where, fix)
    may_round = wanted.rate_hz is None or wanted.is_lenient
    counts = Counts(layout.channels, wanted.options.counts_per_unit, may_round)
    spool, times = Spool(blank_rows(0, wanted.channels).dtype), Spool(np.float64)
    levels, done, read, labelled = np.uint64(RELEASED), 0, 0, 0
    for page in pages:
        rows = blank_rows(len(page.block.lines), wanted.channels)
        ms = clock.read(page) if clock else _even_times(done, len(rows), given_hz, findings.where)
        rows["ms"] = np.rint(ms) if clock and clock.unit == "ms" else _floored(ms)
        rows["readings"], rows["is_read"] = counts.read(page)
        _read_pins(rows, page, layout, levels)
        for field, column in (("said", layout.label), ("truth", layout.truth)):
            if column:
                rows[field] = page.classes(column, wanted.classes)
        spool.add(rows)
        times.add(ms)
        levels, done = rows["pins"][-1], done + len(rows)
        read += int(rows["is_read"].sum())
        labelled += int((rows["said"] != NOBODY).sum())
    counts.finish(findings)
    if wanted.window and wanted.window > 1 and 2 * labelled > max(read, wanted.window):
        what = "most rows have a label, and each is one press of a button"
        findings.note(f"{what}; call the column truth if it says what was happening, and label single rows")
    return spool.array(), times.array()


def _even_times(first: int, count: int, rate_hz: float, where: str) -> F64:
    ms = np.arange(first, first + count) * 1000 / rate_hz
    if ms[-1] > MS_MAX:
        raise RunError(f"lasts over 49 days at {rate_hz:g} Hz", where, "check fleet.traces.rate_hz, or split the file")
    return ms


def _floored(ms: F64) -> F64:
    """Round times down, as a board's clock does; the margin is for the rounding error of Unix times."""
    return np.floor(ms + 0.01)


def _read_pins(rows: Rows, page: Page, layout: Layout, before: np.uint64) -> None:
    """Set the levels of the rows. An empty cell keeps the level; `before` are those of the previous row."""
    for pin, column in layout.pins.items():
        level, bit = page.numbers(column), np.uint64(1 << pin)
        if (outside := (level < 0) | (level > 1)).any():
            row = int(outside.argmax())
            raise page.wrong(row, f"{column.name} is {level[row]:g}", "allowed 0 .. 1")
        is_low = level <= 0.5
        if (is_empty := np.isnan(level)).any():
            newest = np.maximum.accumulate(np.where(is_empty, -1, np.arange(len(rows))))
            is_low = np.where(newest >= 0, is_low[newest], not before & bit)
        rows["pins"][is_low] &= ~bit


def _at_rate(rows: Rows, times_ms: F64, clock: Clock | None, wanted: Wanted, rate_hz: int, findings: Findings) -> Rows:
    """Return the rows at the fleet's rate. Raises RunError where they cannot be brought to it."""
    rate, options = measure_rate(rows, times_ms), wanted.options
    if rate and rate.bunched > _BUNCHED_MAX:
        what = f"{rate.bunched:.0%} of its readings have about the time of the one before"
        if not options.rate_hz:
            fix = "state the sensor's rate in fleet.traces.rate_hz, which then replaces these times"
            raise RunError(what, findings.where, fix + (f" (about {rate.hz:.3g})" if rate.hz < np.inf else ""))
        findings.note(f"{what}: the times are replaced by fleet.traces.rate_hz = {options.rate_hz:g}")
        rows, times_ms = _retimed(rows, options.rate_hz, findings.where)
        rate, clock = measure_rate(rows, times_ms), None
    if rate is None:
        return rows
    if rate.other:
        at_ms, other_hz = rate.other
        findings.note(f"its rate is {other_hz:.3g} Hz near {at_ms / 1000:.0f} s, elsewhere {rate.steady_hz:.3g} Hz")
    if rate.matches(rate_hz):
        return rows
    unit = f" (its times taken as {clock.unit})" if clock and clock.is_inferred else ""
    what = f"is sampled at {float(f'{rate.hz:.3g}'):,g} Hz{unit}, but fleet.front.rate_hz is {rate_hz}"
    slowest = _SLOWEST_UPSAMPLED if wanted.upsamples else _SLOWEST
    if not slowest * rate_hz <= rate.hz <= _FASTEST * rate_hz:
        raise RunError(what, findings.where, _rate_fix(rate, clock, rate_hz))
    found = resample(rows, times_ms, rate.hz, rate_hz)
    if wanted.is_lenient and found["is_read"].sum() < (wanted.window or 0) <= rows["is_read"].sum():
        raise RunError(f"{what}, and it is too short to be resampled", findings.where, "record for longer")
    if rate.hz < _SLOWEST * rate_hz:
        findings.note(f"{what}: resampled, but it lacks the vibration above {rate.hz / 2:.0f} Hz that boards will see")
    else:
        findings.note(f"{what}: resampled")
    return found


def _rate_fix(rate: Rate, clock: Clock | None, rate_hz: int) -> str:
    for unit, ms in MS_PER.items():
        if clock and _SLOWEST <= rate.hz * MS_PER[clock.unit] / ms / rate_hz < 10:
            return f'if its times are in {unit}, set fleet.traces.time_unit = "{unit}"'
    if 1 <= rate.hz < rate_hz:
        return f"resampling cannot add higher frequencies: record faster, or set fleet.front.rate_hz = {rate.hz:.0f}"
    return f"record at {rate_hz} Hz, or check fleet.traces.{'time_unit' if clock else 'rate_hz'}"


def _retimed(rows: Rows, rate_hz: float, where: str) -> tuple[Rows, F64]:
    spool, times = Spool(rows.dtype), Spool(np.float64)
    for span in spans(rows):
        own = rows[span].copy()
        ms = _even_times(span.start, len(own), rate_hz, where)
        own["ms"] = _floored(ms)
        spool.add(own)
        times.add(ms)
    return spool.array(), times.array()


def _labels_after_readings(rows: Rows, rate_hz: int) -> Rows:
    """Delay a label in the last row before a gap by a period: it is about that reading, which the board needs first."""

    def early(span: slice) -> NDArray[np.intp]:
        own = rows[span]
        following = np.concatenate([own["ms"][1:], [rows["ms"][span.stop] if span.stop < len(rows) else MS_MAX]])
        is_last = is_gap(following.astype(np.int64) - own["ms"], rate_hz)
        return np.flatnonzero(is_last & own["is_read"] & (own["said"] != NOBODY))

    if not any(len(early(span)) for span in spans(rows)):
        return rows
    spool = Spool(rows.dtype)
    for span in spans(rows):
        own, places = rows[span].copy(), early(span)
        labels = own[places]
        labels["ms"] += 1000 // rate_hz + 1
        labels["is_read"], labels["readings"] = False, 0
        own["said"][places] = NOBODY
        spool.add(np.insert(own, places + 1, labels))
    return spool.array()
