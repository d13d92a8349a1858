"""Read the console of an emulated or real board, and explain the faults that ESP-IDF reports there."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

STARTED: Final = "The application starts."  # The stand-ins print these two lines.
ALL_TASKS: Final = "The backtraces of all tasks:"

_COLOUR: Final = re.compile(r"\x1b\[[0-9;]*m|\r")
_LOG: Final = re.compile(r"([EWIDV]) \((\d+)\) (.*)")
_FIRMWARE: Final = "gossamer: "
_FRAME: Final = re.compile(r"(0x[0-9a-fA-F]{8}):0x[0-9a-fA-F]{8}")
_RESET: Final = re.compile(r"^rst:0x\w+ \((\w+)\)", re.MULTILINE)
_HALTED: Final = re.compile(r"^(CPU halted\.|Rebooting\.\.\.)", re.MULTILINE)
_FAULT: Final = re.compile(
    r"Guru Meditation Error|\*\*\*ERROR\*\*\* A stack overflow|task_wdt: Task watchdog got triggered|assert failed: "
    r"|abort\(\) was called|ESP_ERROR_CHECK failed|CORRUPT HEAP|Stack smashing protect failure"
)
_DECODE_S: Final = 60
_FRAMES_SHOWN: Final = 16
_LINES_SHOWN: Final = 6
_WAIT: Final = "wait_for_turn"
_HIDDEN_FUNCTIONS: Final = re.compile(r"__wrap_|gs_virtual_|gs_clock_|gs_turn_|gs_rtos_|run_in_turn$|vPortTaskWrapper$")


@dataclass(frozen=True)
class Fault:
    """What went wrong on a board, what helps, and the addresses of the backtrace from the innermost call."""

    what: str
    fix: str | None = None
    addresses: Sequence[str] = ()


def plain(output: bytes) -> str:
    """Return a console's output without colours and carriage returns."""
    return _COLOUR.sub("", output.decode("utf-8", "replace"))


def log_lines(text: str) -> Iterator[tuple[int | None, str]]:
    """Yield each line before a fault, as the PC prints it, with its time in ms if it has one."""
    for line in filter(None, text.split("\n")):
        if line == ALL_TASKS or _FAULT.search(line):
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
    return bool(_HALTED.search(text)) or len(_RESET.findall(text)) > 1


def find_fault(text: str) -> Fault | None:
    """Return the first panic, watchdog or reset in what a chip has printed."""
    found = _FAULT.search(text)
    if found is None:
        resets = _RESET.findall(text)
        if len(resets) < 2:
            return None
        before = text[: [*_RESET.finditer(text)][1].start()].split("ESP-ROM:")[-2:][0]
        return Fault(f"the chip was reset ({resets[1]}) after: {last_lines(before)}")
    report = text[found.start() :]
    addresses = _first_backtrace(report)
    if starved := re.search(r"task_wdt:  - .*\(CPU (\d)[^\n]*\n", report):
        running = re.search(rf"task_wdt: CPU {starved[1]}: (.+)", report)
        task = f"task {running[1]!r}" if running else "a task"
        own = report.partition(f"Print CPU {starved[1]}")[2]
        fix = "call vTaskDelay with at least one tick in its loop"
        return Fault(f"the task watchdog fired: {task} never waits", fix, _first_backtrace(own) or addresses)
    if overflow := re.search(
        r"stack overflow in task (.+) has been|Stack canary watchpoint triggered \((.+)\)", report
    ):
        return Fault(f"panic: task {overflow[1] or overflow[2]!r} has overflowed its stack", "enlarge it", addresses)
    line = report.partition("\n")[0].removeprefix("Guru Meditation Error: ").removesuffix(" Exception was unhandled.")
    if core := re.search(r"Interrupt wdt timeout on CPU(\d)", line):
        fix = "shorten the critical section or the interrupt handler"
        return Fault(f"the interrupt watchdog fired on core {core[1]}", fix, addresses)
    if address := re.search(r"(?:Load|Store)Prohibited.*?EXCVADDR: (0x\w+)", report, re.DOTALL):
        line = f"{line.rstrip('. ')} at address {address[1]}"
    return Fault(f"panic: {line.strip()}", None, addresses)


def backtrace_of(text: str, task: str) -> Sequence[str]:
    """Return the addresses of a task among the backtraces of all tasks; none if it has ended."""
    return _first_backtrace(text.rpartition(ALL_TASKS)[2].partition(f"\n{task}\n")[2])


def last_lines(text: str) -> str:
    """Return the end of a console's output as one line."""
    return " | ".join([line for line in text.split("\n") if line.strip()][-_LINES_SHOWN:])


def _first_backtrace(text: str) -> Sequence[str]:
    return _FRAME.findall(text.partition("Backtrace:")[2].partition("\n")[0])


def explain(fault: Fault, elf: Path, addr2line: Path) -> str:
    """Return a fault with its fix, and below it one line for each call of its backtrace."""
    headline = f"{fault.what}; {fault.fix}" if fault.fix else fault.what
    return "\n  ".join([headline, *decode(fault.addresses, elf, addr2line)])


def decode(addresses: Sequence[str], elf: Path, addr2line: Path) -> list[str]:
    """Return one line per call with its function, file and line; without the tool, the addresses themselves."""
    if not addresses:
        return []
    with suppress(OSError, subprocess.SubprocessError):
        command = [str(addr2line), "--pretty-print", "--functions", "--inlines", "--demangle", "-e", str(elf)]
        done = subprocess.run([*command, *addresses], capture_output=True, check=True, timeout=_DECODE_S)
        calls = [line.removeprefix(" (inlined by) ") for line in plain(done.stdout).splitlines()]
        waits = [at for at, call in enumerate(calls) if call.startswith(f"{_WAIT} ")]
        calls = calls[waits[0] + 1 :] if waits else calls  # The inner calls are those of the stand-in's wait.
        known = [call for call in calls if not call.startswith("??") and not _HIDDEN_FUNCTIONS.match(call.split()[0])]
        if known:
            return [_tidy(call) for call in known[:_FRAMES_SHOWN]]
    return [" ".join(addresses)]


def _tidy(call: str) -> str:
    function, at, place = call.partition(" (discriminator ")[0].partition(" at ")
    return f"{function} at {os.path.normpath(place)}" if at else function
