"""Read the console of an emulated or real board, and explain the faults that ESP-IDF reports there."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from gossamer.crashes.reports import PANIC, RESET, Fault, first_backtrace, parse_panic
from gossamer.crashes.symbols import Symbols

STARTED: Final = "The application starts."  # The stand-ins print these two lines.
ALL_TASKS: Final = "The backtraces of all tasks:"

_COLOUR: Final = re.compile(r"\x1b\[[0-9;]*m|\r")
_LOG: Final = re.compile(r"([EWIDV]) \((\d+)\) (.*)")
_FIRMWARE: Final = "gossamer: "
_HALTED: Final = re.compile(r"^(CPU halted\.|Rebooting\.\.\.)", re.MULTILINE)
_FRAMES_SHOWN: Final = 16
_LINES_SHOWN: Final = 6
_WAIT: Final = "wait_for_turn"
_HIDDEN_FUNCTIONS: Final = re.compile(r"__wrap_|gs_virtual_|gs_clock_|gs_turn_|gs_rtos_|run_in_turn$|vPortTaskWrapper$")


def plain(output: bytes) -> str:
    """Return a console's output without colours and carriage returns."""
    return _COLOUR.sub("", output.decode("utf-8", "replace"))


def log_lines(text: str) -> Iterator[tuple[int | None, str]]:
    """Yield each line before a fault, as the PC prints it, with its time in ms if it has one."""
    for line in filter(None, text.split("\n")):
        if line == ALL_TASKS or PANIC.search(line):
            return
        found = _LOG.fullmatch(line)
        if found is None:
            yield None, line
        elif not found[3].startswith(_FIRMWARE):
            yield int(found[2]), f"{found[1]} {found[3]}"
        elif found[1] != "I":  # At that level, the firmware logs what the PC is told as events.
            yield int(found[2]), f"{found[1].replace('W', 'I')} {found[3]}"


def has_stopped(text: str) -> bool:
    """Tell whether a chip has halted or was reset, from what it has printed since it was switched on."""
    return bool(_HALTED.search(text)) or len(RESET.findall(text)) > 1


def find_fault(text: str) -> Fault | None:
    """Return the first panic, watchdog or reset in what a chip has printed."""
    fault, resets = parse_panic(text), list(RESET.finditer(text))
    if fault is not None or len(resets) < 2:
        return fault
    before = text[: resets[1].start()].split("ESP-ROM:")[-2:][0]
    return Fault(f"the chip was reset ({resets[1][1]}) after: {last_lines(before)}")


def backtrace_of(text: str, task: str) -> Sequence[str]:
    """Return the addresses of a task among the backtraces of all tasks; none if it has ended."""
    return first_backtrace(text.rpartition(ALL_TASKS)[2].partition(f"\n{task}\n")[2])


def last_lines(text: str) -> str:
    """Return the end of a console's output as one line."""
    return " | ".join([line for line in text.split("\n") if line.strip()][-_LINES_SHOWN:])


def explain(fault: Fault, symbols: Symbols) -> str:
    """Return a fault with its fix, and below it one line for each call; without addr2line, the addresses."""
    headline = f"{fault.what}; {fault.fix}" if fault.fix else fault.what
    calls = [call for frame in symbols.decode(fault.addresses) or () for call in frame]
    waits = [at for at, call in enumerate(calls) if call.function == _WAIT]
    calls = calls[waits[0] + 1 :] if waits else calls  # The inner calls are those of the stand-in's wait.
    shown = [str(call) for call in calls if not _HIDDEN_FUNCTIONS.match(call.function)][:_FRAMES_SHOWN]
    return "\n  ".join(filter(None, [headline, *(shown or [" ".join(fault.addresses)])]))
