"""Do `gossamer board calibrate --on hil` without an experiment: measure boards, print the table, and write the file."""

from __future__ import annotations

import re
import statistics
import sys
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

from gossamer import __version__
from gossamer.cli.judge import aside, print_object
from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment.measurements import MEASURED_CHIP, Measurements, implausible
from gossamer.hil.bench import Port
from gossamer.runs.bench import BenchRequest
from gossamer.runs.dialog import TerminalDialog
from gossamer.runs.measuring import Survey, measure_boards, measure_emulated
from gossamer.util.files import write_whole
from gossamer.util.outputs import check_outputs
from gossamer.util.settings import read_toml
from gossamer.util.text import counted

_LABELS: Final = {
    "training_cycles": "training, cycles",
    "sharing_cycles": "sharing, cycles",
    "merging_cycles": "merging, cycles",
    "inference_cycles": "inference, cycles",
    "int8_inference_cycles": "int8 inference, cycles",
    "sector_erase_us": "erasing a sector, us",
    "page_program_us": "writing a page, us",
    "unicast_kbps": "ESP-NOW to one peer, kbit/s",
    "unicast_loss_percent": "ESP-NOW to one peer, % lost",
    "broadcast_kbps": "ESP-NOW broadcast, kbit/s",
    "broadcast_loss_percent": "ESP-NOW broadcast, % lost",
    "heap_free_bytes": "heap beside Wi-Fi, bytes",
    "heap_block_bytes": "its largest block, bytes",
}
_HEAP: Final = ("heap_free_bytes", "heap_block_bytes")
_WIDE_SPREAD: Final = 0.25
_ADVICE: Final = "to predict with it, name it as time.measured in an experiment, relative to the experiment's file"


@dataclass(frozen=True)
class _Row:
    """One figure. `measured` is the median of the boards, and `spread` their range divided by it."""

    predicted: float
    measured: float
    ratio: float | None
    spread: float | None
    lowest: float
    highest: float
    boards: int


def measure(request: BenchRequest, clock_mhz: int, out: Path, *, as_json: bool) -> bool:
    """Measure, print and write; return whether every measurement succeeded. Raises GossamerError."""
    _check_out(out, is_emulated=bool(request.virtual))
    with TerminalDialog(show=partial(print, file=sys.stderr, flush=True)) as dialog:
        if request.virtual:
            survey = measure_emulated(dialog)
        else:
            survey = measure_boards(request.ports, clock_mhz, dialog, partial(_show_step, dialog))
    _drop_implausible(survey, clock_mhz)
    rows = _rows(survey)
    faults = sorted(survey.faults)
    problems = {"left_out": survey.left_out, "faults": faults, "warnings": survey.warnings}
    if not rows:
        print(*_problems(survey), f"Nothing was measured, so {out} was not written.", sep="\n", file=sys.stderr)
        if as_json:
            print_object({"file": None, "boards": 0, "figures": {}, **problems})
        return False
    file = _measurements({key: row.measured for key, row in rows.items()}, survey, clock_mhz)
    with aside(as_json):  # The table comes first, in case the file cannot be written.
        print(*_table(rows, survey), *_remarks(rows, survey, file), sep="\n")
        write_whole(out, file.dumps())
        print(f"wrote {out}; " + ("it is marked as emulated" if survey.is_emulated else _ADVICE))
    if as_json:
        about = file.model_dump(include={"chip", "clock_mhz", "firmware", "boards", "source"})
        figures = {key: asdict(row) for key, row in rows.items()}
        print_object({"file": out, **about, "figures": figures, **problems})
    return not survey.faults


def _show_step(dialog: TerminalDialog, port: Port, text: str) -> None:
    """Show what a board does. It is flashed five times, so percentages become bars, and the loader's lines go."""
    if percent := re.fullmatch(r"(\d+) %", text):
        dialog.progress(port.path, int(percent[1]), 100)
    elif not re.fullmatch(r"ready|\S+, MAC \S+", text):
        dialog.say(f"{port.path}: {text}")


def _check_out(out: Path, *, is_emulated: bool) -> None:
    """Refuse now what could not be written after the measurement, or would replace something of value."""
    if not out.parent.is_dir():
        raise GossamerError("its folder does not exist", str(out), "give another --out")
    check_outputs([out], lambda path: _read_table(path).keys() >= {"format", "chip", "source"})
    if is_emulated and _read_table(out).get("source", "emulator") != "emulator":
        raise GossamerError("holds figures of real boards, which emulated ones would replace", str(out), "give --out")


def _read_table(path: Path) -> dict[str, Any]:
    try:
        return read_toml(path).tables
    except ExperimentError:
        return {}


def _measurements(figures: Mapping[str, float], survey: Survey, clock_mhz: int) -> Measurements:
    values: dict[str, Any] = {key: round(value, _decimals(key) or None) for key, value in figures.items()}
    for key in figures:
        if key.endswith("_cycles"):
            values[key.replace("_cycles", "_modelled_cycles")] = round(survey.predicted[key])
        elif key in _HEAP:
            values["heap_program_bytes"] = survey.heap_program_bytes
    return Measurements(
        chip=MEASURED_CHIP,
        clock_mhz=clock_mhz,
        firmware=__version__,
        boards=max(sum(map(bool, survey.boards.values())), 1),
        source="emulator" if survey.is_emulated else "boards",
        **values,
    )


def _decimals(key: str) -> int:
    return int(key.endswith(("_kbps", "_percent")))


def _drop_implausible(survey: Survey, clock_mhz: int) -> None:
    """Turn the figures of a board that no experiment would accept into faults."""
    for name, figures in survey.boards.items():
        for path, what, _ in list(implausible(_measurements(figures, survey, clock_mhz))):
            if path:
                key = str(path[0])
                survey.faults.append(f"{name}: {key} {what}, so it was left out; measure again")
                for dropped in _HEAP if key.startswith("heap_") else [key]:
                    figures.pop(dropped, None)


def _rows(survey: Survey) -> dict[str, _Row]:
    rows = {}
    for key in _LABELS:
        if values := [figures[key] for figures in survey.boards.values() if key in figures]:
            predicted, median, lowest, highest = (
                survey.predicted[key],
                statistics.median(values),
                min(values),
                max(values),
            )
            spread = (highest - lowest) / median if len(values) > 1 and median else None
            rows[key] = _Row(
                predicted, median, median / predicted if predicted else None, spread, lowest, highest, len(values)
            )
    return rows


def _table(rows: Mapping[str, _Row], survey: Survey) -> Iterator[str]:
    yield f"{'':<28}{'predicted':>12}{'emulated' if survey.is_emulated else 'measured':>12}{'ratio':>8}{'spread':>12}"
    for key, row in rows.items():
        style = f">12,.{_decimals(key)}f"
        ratio = "-" if row.ratio is None else f"{row.ratio:.2f}"
        if key.endswith("_percent") and row.boards > 1:
            spread = f"{row.highest - row.lowest:.1f} points"
        else:
            spread = "-" if row.spread is None else f"{row.spread:.1%}"
        yield f"{_LABELS[key]:<28}{row.predicted:{style}}{row.measured:{style}}{ratio:>8}{spread:>12}"


def _remarks(rows: Mapping[str, _Row], survey: Survey, file: Measurements) -> Iterator[str]:
    if survey.is_emulated:
        yield "EMULATED: the emulator counts instructions and no stalls, so this says nothing about a real board"
    else:
        yield (
            f"measured: the median of {counted(file.boards, 'board')} at {file.clock_mhz} MHz; ratio: measured / "
            "predicted; spread: from the lowest board to the highest"
        )
    for key, row in rows.items():
        if not key.endswith("_percent") and (row.spread or 0) > _WIDE_SPREAD:
            what = f"the boards differ in {key}, from {row.lowest:,.0f} to {row.highest:,.0f}"
            yield f"warning: {what}; to measure each kind of board by itself, choose them with --port"
    yield from _problems(survey)


def _problems(survey: Survey) -> Iterator[str]:
    yield from (f"warning: {text}" for text in survey.warnings)
    yield from (f"left out: {what}: {why}" for what, why in survey.left_out.items())
    yield from (f"FAULT: {fault}" for fault in sorted(survey.faults))
