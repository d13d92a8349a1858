"""Order instructions around the pipeline's interlocks, and merge loads into arithmetic instructions.

Both passes work within basic blocks and keep every dependence on a register or on memory, so results do not change.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from gossamer.codegen.vector.effects import MEMORY, Effects, effects, split

FUSED_STEPS: Final = range(-512, 512, 16)  # address increments that a fused load can encode
_ANY_STEP: Final = ("ee.vmulas.s8.qacc", "ee.vmulas.s16.qacc", "ee.vmulas.s8.accx")
_NEXT_VECTOR: Final = ("ee.vsmulas.s8.qacc", "ee.vadds.s8", "ee.vadds.s16", "ee.vmul.s16", "ee.vmax.s8", "ee.vmin.s8")
_LOOKBACK: Final = 24  # instructions that a load may move up

_Ready = dict[str, int]  # by register: the first cycle in which stage 1 can read it


@lru_cache(maxsize=256)
def scheduled(lines: tuple[str, ...]) -> tuple[str, ...]:
    """Reorder every basic block; a hardware loop's body is also scheduled against its own previous iteration."""
    found: list[str] = []
    runs = [(moves, list(run)) for moves, run in itertools.groupby(lines, lambda line: effects(line) is not None)]
    for number, (moves, run) in enumerate(runs):
        if moves:
            start = re.match(r"\s*loop\w* \w+, (\S+)", found[-1]) if found else None
            is_loop = bool(start and runs[number + 1][1][0] == f"{start[1]}:")
            run = _best_order(run, is_loop)
        found += run
    return tuple(found)


def cycles(block: Sequence[str], *, is_loop: bool = False) -> int:
    """Count the cycles of a basic block, or of one iteration in the steady state of a hardware loop."""
    known = _known(block)
    return _issue(known, _issue(known, {})[1] if is_loop else {})[0]


def _known(block: Sequence[str]) -> list[Effects]:
    return [effects(line) or Effects() for line in block]


def _earliest(instruction: Effects, ready: _Ready, now: int) -> int:
    return max([now, *(ready.get(name, 0) - stage + 1 for name, stage in instruction.reads.items())])


def _issue(block: Sequence[Effects], pending: _Ready) -> tuple[int, _Ready]:
    """Return the cycles of a block, and the results that are still pending at its end."""
    now, ready = 0, dict(pending)
    for instruction in block:
        now = _earliest(instruction, ready, now)
        ready |= {name: now + stage for name, stage in instruction.writes.items()}
        now += 1
    return now, {name: cycle - now for name, cycle in ready.items() if cycle > now}


def _best_order(block: list[str], is_loop: bool) -> list[str]:
    best, least = block, cycles(block, is_loop=is_loop)
    pending: _Ready = {}
    for _ in range(1 + is_loop):
        if least == len(block):
            break
        ordered = _list_schedule(block, pending)
        pending = _issue(_known(ordered), {})[1]
        if (count := cycles(ordered, is_loop=is_loop)) < least:
            best, least = ordered, count
    return best


def _dependences(block: Sequence[Effects]) -> list[dict[int, int]]:
    """Return for each instruction those that must follow it, with the least distance in cycles."""
    followers: list[dict[int, int]] = [{} for _ in block]
    writer: dict[str, int] = {}
    readers: dict[str, list[int]] = {}
    for at, instruction in enumerate(block):
        for name in instruction.writes:
            for earlier in (*readers.get(name, ()), *([writer[name]] if name in writer else ())):
                followers[earlier].setdefault(at, 1)
        for name, stage in instruction.reads.items():
            if name in writer:
                gap = block[writer[name]].writes[name] - stage + 1
                followers[writer[name]][at] = max(followers[writer[name]].get(at, 1), gap)
            readers.setdefault(name, []).append(at)
        for name in instruction.writes:
            writer[name], readers[name] = at, []
    return followers


def _list_schedule(block: Sequence[str], pending: _Ready) -> list[str]:
    """Issue, of the instructions that need not wait, the one with the longest path behind it."""
    known = _known(block)
    followers = _dependences(known)
    path, waits_for = [0] * len(block), [0] * len(block)
    for at in reversed(range(len(block))):
        path[at] = max((path[later] + gap for later, gap in followers[at].items()), default=0)
        for later in followers[at]:
            waits_for[later] += 1
    earliest = [_earliest(instruction, pending, 0) for instruction in known]
    free = [at for at, count in enumerate(waits_for) if not count]
    now, ordered = 0, []
    while free:
        now, _, at = min((max(now, earliest[at]), -path[at], at) for at in free)
        free.remove(at)
        ordered.append(block[at])
        for later, gap in followers[at].items():
            earliest[later] = max(earliest[later], now + gap)
            waits_for[later] -= 1
            if not waits_for[later]:
                free.append(later)
        now += 1
    return ordered


def fused(lines: Sequence[str]) -> list[str]:
    """Merge each vector load into the earliest preceding arithmetic instruction that can carry it."""
    found: list[str] = []
    for line in lines:
        name, operands = split(line)
        host = _host(found, operands) if name in ("ee.vld.128.ip", "ee.vld.128.xp") else None
        if host is None:
            found.append(line)
            continue
        arithmetic, factors = split(found[host])
        kind, operands = (name[-2:], operands) if arithmetic in _ANY_STEP else ("incp", operands[:2])
        found[host] = f"    {arithmetic}.ld.{kind} {', '.join((*operands, *factors))}"
    return found


def _host(lines: Sequence[str], load: Sequence[str]) -> int | None:
    """Find the instruction for a load. A fused load writes its register after the arithmetic has read it."""
    vector, address, step = load
    fits = step.startswith("a") or int(step) in FUSED_STEPS
    host = None
    for at in range(len(lines) - 1, max(-1, len(lines) - 1 - _LOOKBACK), -1):
        other = effects(lines[at])
        if other is None or address in other.reads or {vector, address, step, MEMORY} & other.writes.keys():
            break
        name = split(lines[at])[0]
        if (name in _ANY_STEP and fits) or (name in _NEXT_VECTOR and step == "16"):
            host = at
        if vector in other.reads:
            break
    return host
