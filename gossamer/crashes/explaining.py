"""Explain the crashes in a board's output, with the names from the build that the board says it runs."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Final

from gossamer.crashes.reports import ELF_HASH, PANIC, RESET, Fault, is_ordinary, parse_line, parse_panic, plain
from gossamer.crashes.symbols import find_symbols

EXPLANATION: Final = "crash: "  # It begins the line that is added to a board's output.

# A watchdog that only warns is followed by ordinary logging, or by its next report.
_ENDS_REPORT: Final = re.compile(rf"Rebooting\.\.\.|CPU halted\.|Entering gdb stub|ESP-ROM:|{RESET.pattern}")
_FOLLOWS_WARNING: Final = re.compile(r"[EWIDV] \(\d+\) (?!task_wdt:)|.*Task watchdog got triggered")
_ABORTING: Final = frozenset({"panic_abort", "esp_system_abort", "abort", "__assert_func", "_esp_error_check_failed"})
_CALLS_SHOWN: Final = 8
_REPORT_LINES_MAX: Final = 200
_LINE_CHARACTERS_MAX: Final = 4096


def explain(fault: Fault, projects: Sequence[Path] = ()) -> str:
    """Return one line with the cause and the calls, or with the reason why they have no names."""
    text = f"{fault.what.removeprefix('panic: ')} {_locate(fault, projects)}"
    return f"{text}; {fault.fix}" if fault.fix else text


def _locate(fault: Fault, projects: Sequence[Path]) -> str:
    address = f"at {fault.addresses[0]}"
    if not fault.build:
        return f"{address}, without names because the board has not said which build it runs"
    if (symbols := find_symbols(fault.build, projects)) is None:
        return f"{address}, without names because this computer does not have its build {fault.build}"
    if not (frames := symbols.decode(fault.addresses)):
        return f"{address}, without names because addr2line does not run (it is part of binutils)"
    if fault.may_lack_caller and all(frames) and frames[0][-1].function == frames[1][-1].function:
        del frames[1]
    calls = [str(call) for frame in frames for call in frame if call.function not in _ABORTING][:_CALLS_SHOWN]
    if frames[0] and calls:
        return f"in {', called from '.join(calls)}"
    return ", called from ".join([address, *calls])  # The first address is in the ROM, or is no code.


class CrashWatcher:
    """Follow the output of one board. `projects` are searched for builds that were flashed with other tools."""

    def __init__(self, projects: Sequence[Path] = ()) -> None:
        self._explain = lru_cache(maxsize=8)(partial(explain, projects=projects))  # A boot loop repeats its crash.
        self._unfinished = ""
        self._report: list[str] = []
        self._build = ""  # It was named since the last reset.

    def annotate(self, text: str) -> str:
        """Return the next output, which may begin or end within a line, with a line added after each crash."""
        *ended, rest = text.split("\n")
        if ended and not self._report and is_ordinary(self._unfinished + text):  # A flood is not read line by line.
            self._unfinished = rest[:_LINE_CHARACTERS_MAX]
            return text
        parts = []
        for piece in ended:
            line, self._unfinished = plain(self._unfinished + piece), ""
            parts += [self._explained(self._follow_console(line)), f"{piece}\n", self._explained(parse_line(line))]
        self._unfinished = (self._unfinished + rest)[:_LINE_CHARACTERS_MAX]
        return "".join([*parts, rest])

    def _explained(self, fault: Fault | None) -> str:
        if fault is None or not fault.addresses:
            return ""
        return f"{EXPLANATION}{self._explain(replace(fault, addresses=tuple(fault.addresses)))}\n"

    def _follow_console(self, line: str) -> Fault | None:
        """Take a line of ESP-IDF's console, and return the fault whose report has ended before it."""
        fault = None
        is_warned = _FOLLOWS_WARNING.match(line) and any("Backtrace:" in earlier for earlier in self._report)
        if _ENDS_REPORT.search(line) or is_warned or len(self._report) >= _REPORT_LINES_MAX:
            if fault := parse_panic("\n".join(self._report)):
                fault = replace(fault, build=fault.build or self._build)
            self._report.clear()
        if self._report or PANIC.search(line):
            self._report.append(line)
        if RESET.search(line):
            self._build = ""
        elif build := ELF_HASH.search(line):
            self._build = build[1]
        return fault
