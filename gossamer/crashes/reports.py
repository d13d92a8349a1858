"""Read the reports of a crash: ESP-IDF's on its console, and the lines that Gossamer's nodes send."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

PANIC: Final = re.compile(
    r"Guru Meditation Error|\*\*\*ERROR\*\*\* A stack overflow|task_wdt: Task watchdog got triggered|assert failed: "
    r"|abort\(\) was called|ESP_ERROR_CHECK failed|CORRUPT HEAP|Stack smashing protect failure"
)
RESET: Final = re.compile(r"rst:0x[0-9a-f]+ \((\w+)\)")  # The ROM prints this at every start.
ELF_HASH: Final = re.compile(r"ELF file SHA256: +([0-9a-f]{8,64})")  # ESP-IDF prints it at a start and at a panic.
_WORD: Final = "[0-9a-f]{8}"
# From firmware/port/esp_idf/main/last_panic.c.
EARLIER_PANIC: Final = re.compile(
    rf"panic before this start \((.*?)\), address ({_WORD}), build ([0-9a-f]*), backtrace((?: {_WORD})+)"
)
# From firmware/port/bare/main.c.
_TRAP: Final = re.compile(rf"cause (\d{{1,3}}), pc ({_WORD}), address ({_WORD}), build ({_WORD}), .*?a0 ({_WORD})")
_FRAME: Final = re.compile(r"(0x[0-9a-fA-F]{8}):0x[0-9a-fA-F]{8}")
_NOT_TEXT: Final = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f-\x9f\ufffd]")
_CALL_BYTES: Final = 3
_NULL_BYTES: Final = 1 << 16  # A lower address is taken for a null pointer with an offset.

# By EXCCAUSE: ESP-IDF's name, and the meaning. 17 and 25 are how QEMU's node finds a null pointer, and
# 65 and 66 are from gs_board.h.
# Source: ESP-IDF Programming Guide, "Fatal Errors".
_CAUSES: Final = {
    0: ("IllegalInstruction", "an illegal instruction"),
    2: ("InstructionFetchError", "a call through {pointer}"),
    3: ("LoadStoreError", "a load or store that this memory does not allow"),
    6: ("IntegerDivideByZero", "an integer division by zero"),
    9: ("LoadStoreAlignment", "an unaligned load or store"),
    17: ("InstTLBMultiHit", "a call through {pointer}"),
    20: ("InstrFetchProhibited", "a call through {pointer}"),
    25: ("LoadStoreTLBMultiHit", "a load or store through {pointer}"),
    28: ("LoadProhibited", "a load from {pointer}"),
    29: ("StoreProhibited", "a store to {pointer}"),
    65: ("Double exception", "a fault in the handler of another, often after a stack overflow"),
    66: ("Unhandled interrupt", "an interrupt that has no handler"),
}
_MEANINGS: Final = dict(_CAUSES.values()) | {
    "Coprocessor exception": "floating-point arithmetic in an interrupt handler",
    "Unhandled debug exception": "a watchpoint, usually that of a stack overflow",
    "abort": "a call of abort, a failed assertion or a stack overflow",
}
_WITH_ADDRESS: Final = frozenset(_CAUSES[cause][0] for cause in (2, 3, 9, 17, 20, 25, 28, 29))


@dataclass(frozen=True)
class Fault:
    """What went wrong on a board, what helps, and the addresses of the backtrace from the innermost call."""

    what: str
    fix: str | None = None
    addresses: Sequence[str] = ()
    build: str = ""  # The program's id, if the board has named it.
    may_lack_caller: bool = False  # The second address is from a0, which a function loses at its own first call.


def plain(line: str) -> str:
    """Return a line without colours and noise."""
    return _NOT_TEXT.sub("", line).strip()


def is_ordinary(text: str) -> bool:
    """Tell whether no line of a text begins a report of a crash, or tells of a reset or a build."""
    text = plain(text)
    return not any(pattern.search(text) for pattern in (PANIC, RESET, ELF_HASH, EARLIER_PANIC, _TRAP))


def parse_line(line: str) -> Fault | None:
    """Return the crash that one of Gossamer's nodes reports in a line."""
    if trap := _TRAP.search(line):
        cause, pc, address, build, a0 = trap.groups()
        name = _CAUSES[int(cause)][0] if int(cause) in _CAUSES else f"exception {cause}"
        call = max(0, int(a0, 16) - _CALL_BYTES)
        return Fault(_in_words(name, address), None, (f"0x{pc}", f"{call:#010x}"), build, may_lack_caller=True)
    if panic := EARLIER_PANIC.search(line):
        name, address, build, backtrace = panic.groups()
        return Fault(_in_words(name, address), None, tuple(f"0x{pc}" for pc in backtrace.split()), build)
    return None


def parse_panic(text: str) -> Fault | None:
    """Return the first panic or watchdog on ESP-IDF's console."""
    found = PANIC.search(text)
    if found is None:
        return None
    report = RESET.split(text[found.start() :])[0]
    build = ELF_HASH.search(report)
    return replace(_fault_of(report), build=build[1] if build else "")


def first_backtrace(text: str) -> Sequence[str]:
    """Return the addresses of the first backtrace in a text."""
    before, _, after = text.partition("Backtrace:")
    addresses = _FRAME.findall(after.partition("\n")[0])
    # ESP-IDF takes the first address for a return address too, which moves it into the instruction before the fault.
    pc = re.search(rf"\bPC +: (0x{_WORD})", before)
    if pc and addresses and int(pc[1], 16) == int(addresses[0], 16) + _CALL_BYTES:
        addresses[0] = pc[1]
    return addresses


def _fault_of(report: str) -> Fault:
    addresses = first_backtrace(report)
    if starved := re.search(r"task_wdt:  - .*\(CPU (\d)[^\n]*\n", report):
        running = re.search(rf"task_wdt: CPU {starved[1]}: (.+)", report)
        task = f"task {running[1]!r}" if running else "a task"
        backtrace = first_backtrace(report.partition(f"Print CPU {starved[1]}")[2])
        fix = "call vTaskDelay with at least one tick in its loop"
        return Fault(f"the task watchdog fired: {task} never waits", fix, backtrace or addresses)
    if overflow := re.search(
        r"stack overflow in task (.+) has been|Stack canary watchpoint triggered \((.+)\)", report
    ):
        return Fault(f"panic: task {overflow[1] or overflow[2]!r} has overflowed its stack", "enlarge it", addresses)
    line = report.partition("\n")[0].removeprefix("Guru Meditation Error: ").removesuffix(" Exception was unhandled.")
    if core := re.search(r"Interrupt wdt timeout on CPU(\d)", line):
        fix = "shorten the critical section or the interrupt handler"
        return Fault(f"the interrupt watchdog fired on core {core[1]}", fix, addresses)
    if name := re.search(r"panic'ed \((.+?)\)", line):
        address = re.search(rf"EXCVADDR *: 0x({_WORD})", report)
        line = _in_words(name[1], address[1] if address else "")
    return Fault(f"panic: {line.strip()}", None, addresses)


def _in_words(name: str, address: str) -> str:
    """Describe an exception. Its address is hexadecimal, or empty if the report lacks it."""
    if name not in _MEANINGS:
        return name
    pointer = "a null pointer" if address and int(address, 16) < _NULL_BYTES else "an invalid pointer"
    where = f" at address 0x{address}" if address and name in _WITH_ADDRESS else ""
    return f"{_MEANINGS[name].format(pointer=pointer)} ({name}{where})"
