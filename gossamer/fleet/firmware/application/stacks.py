"""Compare an application's deepest chains of calls with the stacks of their tasks on the chip.

Of the libraries, only printing and logging count, with the least that they take. So what is found overflows for
certain, and a program without a finding may still overflow.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.fleet.esp_idf.sdkconfig import declared
from gossamer.fleet.firmware.application.program import Entry, Function, Program
from gossamer.util.obstacle import Obstacle

_RESERVE_BYTES: Final = 512  # For interrupts. A run on the whole chip demands as much (gs_margins.c).
_SENSING_BYTES: Final = 4096  # As in gs_os_idf.c.
_LOOP_BYTES: Final = 8192  # Arduino's default.
_EXTRA_BYTES: Final = 512  # ESP-IDF adds this to the options of two of its tasks.
_FEEDERS: Final = {"gossamer_feed", "gossamer_feed_picture"}  # These call `on_window`.
# The bytes that a call takes with newlib, and with a smaller printf. Source: the stack pointers in the backtrace of
# ESP-IDF's issue 1733, where ESP_LOGI is 1,424 bytes deep at the console's lock, of which vfprintf's frame has 784.
# ESP-IDF's migration guide for 6.0 measures 1,748 bytes for fprintf with newlib, and 802 with picolibc.
_LIBRARY_BYTES: Final = {
    r"v?f?printf|gs_pc_log|ESP_LOG[EWI]|log_[ewi]": (1400, 600),
    r"v?(?:sn?|as)printf": (900, 200),
    r"f?puts|putchar|fputc|fwrite|fflush": (500, 300),
}
_DECORATION: Final = re.compile(r"^(?:__mingw_|__)|_chk$")  # The PC's C library may add these to a name.
_SMALL_PRINTF: Final = ("NEWLIB_NANO_FORMAT", "LIBC_NEWLIB_NANO_FORMAT", "LIBC_PICOLIBC")

Chain = tuple[Function, ...]


@dataclass(frozen=True)
class _Stack:
    task: str  # In words.
    size_bytes: int | None
    option: str = ""  # What enlarges it, if anything does.


def overflows(program: Program, settings: Mapping[str, str]) -> Iterator[Obstacle]:
    """Yield the overflows of a program under the options of its sdkconfig."""
    calls = _Calls(program, any(settings.get(option) == "y" for option in _SMALL_PRINTF))
    has_reader = any(entry.member.startswith("read") for entry in program.entries)
    is_fed = not has_reader and any(_FEEDERS.intersection(function.calls) for function in program.functions)
    started = {
        (function, _stack_of(entry, settings)): None
        for entry in program.entries
        if (function := calls.find(entry.function, entry.file)) is not None
        and not (is_fed and entry.member == "on_window")
    }
    chains = [(calls.deepest(function), stack) for function, stack in started]
    sizes = [stack.size_bytes for _, stack in started]
    if None not in sizes:  # The other functions are called through pointers, by any task.
        largest = _Stack("the largest task", max(filter(None, (*sizes, _learning_stack(settings).size_bytes))))
        for function in sorted(set(program.functions) - calls.reached, key=lambda function: function.line):
            chains.append(((function,), largest))
    for chain, stack in chains:
        needed_bytes = sum(function.frame_bytes for function in chain) + _RESERVE_BYTES
        if stack.size_bytes is not None and needed_bytes > stack.size_bytes:
            yield Obstacle("stack", _describe(chain, needed_bytes, stack), needed_bytes, stack.size_bytes)


def _describe(chain: Chain, needed_bytes: int, stack: _Stack) -> str:
    own = [function for function in chain if function.file]
    largest = max(own, key=lambda function: function.frame_bytes)
    fix = f"make the large variables of {largest.name} static, or allocate them"
    if chain[-1].frame_bytes > largest.frame_bytes:
        largest = own[-1]
        fix = f"{chain[-1].name} alone takes about {chain[-1].frame_bytes:,}, so call it from another task"
    else:
        chain = chain[: chain.index(largest) + 1]
    path = " > ".join(function.name for function in chain)
    return (
        f"{largest.file}:{largest.line}: {path} needs at least {needed_bytes:,} bytes of stack, but on the chip "
        f"{stack.task} has {stack.size_bytes:,}; {fix}" + (f", or raise {stack.option}" if stack.option else "")
    )


def _stack_of(entry: Entry, settings: Mapping[str, str]) -> _Stack:
    """Return the stack of an entry's task. Source of the defaults: ESP-IDF 5's Kconfig files."""
    match entry.task:
        case "callback" if entry.member == "on_round":
            return _learning_stack(settings)
        case "callback":
            return _Stack(f"the task that calls `{entry.member}`", _SENSING_BYTES)
        case "main":
            return _configured("the main task", "ESP_MAIN_TASK_STACK_SIZE", 3584, settings, _EXTRA_BYTES)
        case "esp_timer":
            return _configured("the task of esp_timer", "ESP_TIMER_TASK_STACK_SIZE", 3584, settings, _EXTRA_BYTES)
        case "timer":
            return _configured("the timers' task", "FREERTOS_TIMER_TASK_STACK_DEPTH", 2048, settings)
        case "loop" | "resized loop":
            size_bytes = _LOOP_BYTES if entry.task == "loop" else entry.stack_bytes
            return _Stack("the task of loop()", size_bytes, "it with SET_LOOP_TASK_STACK_SIZE")
    return _Stack("its task", entry.stack_bytes, "the size in xTaskCreate")


def _learning_stack(settings: Mapping[str, str]) -> _Stack:
    return _configured("the learning task", "GOSSAMER_STACK_BYTES", declared("GOSSAMER_STACK_BYTES")[1], settings)


def _configured(task: str, option: str, default: int, settings: Mapping[str, str], extra_bytes: int = 0) -> _Stack:
    value = settings.get(option, "")
    return _Stack(task, (int(value) if value.isdecimal() else default) + extra_bytes, f"CONFIG_{option}")


class _Calls:
    """Follows the direct calls of a program. `reached` has the functions that it has visited."""

    def __init__(self, program: Program, has_small_printf: bool) -> None:
        self._has_small_printf = has_small_printf
        self.reached: set[Function] = set()
        self._functions = program.functions
        self._on_window = [entry for entry in program.entries if entry.member == "on_window"]
        self._deepest: dict[Function, Chain] = {}

    def find(self, name: str, file: str) -> Function | None:
        """Return the function that a name means in a file."""
        named = [function for function in self._functions if function.name == name]
        return next((function for function in named if function.file == file), named[0] if named else None)

    def deepest(self, function: Function) -> Chain:
        """Return the chain of calls from a function that takes the most stack. Recursion counts once."""
        if function not in self.reached:
            self.reached.add(function)
            below = max(map(self.deepest, self._called(function)), key=_chain_bytes, default=())
            self._deepest[function] = (function, *below)
        return self._deepest.get(function, ())

    def _called(self, function: Function) -> list[Function]:
        found = [self.find(name, function.file) or self._of_library(name) for name in function.calls]
        if _FEEDERS.intersection(function.calls):
            found += [self.find(entry.function, entry.file) for entry in self._on_window]
        return [called for called in found if called is not None]

    def _of_library(self, symbol: str) -> Function | None:
        """Return a library's function, which has no file, if its use of the stack is known."""
        name = _DECORATION.sub("", symbol)
        for names, sizes in _LIBRARY_BYTES.items():
            if re.fullmatch(names, name):
                return Function(name.replace("gs_pc_log", "ESP_LOG"), "", 0, sizes[self._has_small_printf], ())
        return None


def _chain_bytes(chain: Sequence[Function]) -> int:
    return sum(function.frame_bytes for function in chain)
