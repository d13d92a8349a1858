"""Compare an application's deepest chains of calls with the stacks of their tasks on the chip.

The frames of Gossamer, ESP-IDF and the C library are not counted, so what is found overflows for certain, and a
program without a finding may still overflow.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer._util.obstacle import Obstacle
from gossamer.errors import RunError
from gossamer.fleet._config.fleet import Fleet
from gossamer.fleet._esp_idf.sdkconfig import declared, project_settings
from gossamer.fleet._firmware.stacks.compiled import read_compiled
from gossamer.fleet._firmware.stacks.program import Entry, Function, Program
from gossamer.fleet._firmware.stacks.sketches import read_sketch, sketches_in
from gossamer.fleet._twin.boards import app_flags, app_sources
from gossamer.fleet._weights.recorded_lessons import IDLE_APP
from gossamer.native import BuildError

_RESERVE_BYTES: Final = 512  # For interrupts. A run on the whole chip demands as much (gs_margins.c).
_SENSING_BYTES: Final = 4096  # As in gs_os_idf.c.
_LOOP_BYTES: Final = 8192  # Arduino's default.
_EXTRA_BYTES: Final = 512  # ESP-IDF adds this to the options of two of its tasks.
_FEEDERS: Final = {"gossamer_feed", "gossamer_feed_picture"}  # These call `on_window`.
_UNKNOWN: Final = "stack frames were not checked; that needs gcc or clang, and an application that builds for this PC"

Chain = tuple[Function, ...]


@dataclass(frozen=True)
class _Stack:
    task: str  # In words.
    size_bytes: int | None
    option: str = ""  # What enlarges it, if anything does.


def stack_obstacles(fleet: Fleet, app: Path) -> list[Obstacle]:
    """Return a finding for each task that an application, or else a project's sketch, overflows.

    Raises OSError.
    """
    if app == IDLE_APP:
        return [found for files in sketches_in(fleet.path.parent) for found in overflows(read_sketch(files), {})]
    try:
        program = read_compiled(app_sources(app), app_flags(app, next(iter(fleet.own.board), None)))
    except (BuildError, RunError):  # The build reports that, unless it is for the chip alone.
        program = None
    if program is None:
        return [Obstacle("stack", _UNKNOWN)]
    return list(overflows(program, {name: value for name, (value, _) in project_settings(app).items()}))


def overflows(program: Program, settings: Mapping[str, str]) -> Iterator[Obstacle]:
    """Yield the overflows of a program under the options of its sdkconfig."""
    calls = _Calls(program)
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
    largest = max(chain, key=lambda function: function.frame_bytes)
    path = " > ".join(function.name for function in chain[: chain.index(largest) + 1])
    fix = f"make the large variables of {largest.name} static, or allocate them"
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

    def __init__(self, program: Program) -> None:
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
        found = [self.find(name, function.file) for name in function.calls]
        if _FEEDERS.intersection(function.calls):
            found += [self.find(entry.function, entry.file) for entry in self._on_window]
        return [called for called in found if called is not None]


def _chain_bytes(chain: Sequence[Function]) -> int:
    return sum(function.frame_bytes for function in chain)
