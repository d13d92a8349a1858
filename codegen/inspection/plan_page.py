"""Write a page about the memory of a model: each arena as a picture, what its peak is made of, and the flash."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from html import escape
from typing import Final

from gossamer.codegen.arena.memory import Plan
from gossamer.codegen.arena.names import short_names
from gossamer.codegen.arena.storage import Region, Storage, buffers
from gossamer.codegen.inspection.cut_sizes import HEAD, cut_rows
from gossamer.codegen.inspection.plan_chart import Memory, chart
from gossamer.codegen.program import Program, Target
from gossamer.codegen.rows.planner import Arrangement
from gossamer.codegen.rows.strips import Strip
from gossamer.report import asset, document
from gossamer.util.text import counted

__all__ = ["Memory", "page", "program_page"]

_KIB: Final = 1024
_RUNGS: Final = 6  # limits between the smallest arena and that of whole layers

STYLE: Final = asset("plan.css")


def program_page(program: Program, more: str = "") -> str:
    """Return the page about a compiled model; `more` is HTML that follows the memories."""
    settings = program.settings
    memories = [_memory("Internal RAM", program, Region.ARENA, program.arena, settings.ram_limit_bytes)]
    if settings.psram:
        memories.append(_memory("PSRAM", program, Region.PSRAM, program.psram, None))
    calls = [call.operator.kind for call in program.calls]
    lead = f"{program.file}, SHA-256 {program.graph.sha256 or 'unknown'}"
    more += _trade_off(program) + _cuts(program)
    return page(f"Memory of {settings.name}", lead, memories, calls, program.flash_rows(), more)


def page(
    title: str,
    lead: str,
    memories: Sequence[Memory],
    calls: Sequence[str],
    flash: Sequence[tuple[str, str, int]],
    more: str = "",
) -> str:
    """Return one self-contained HTML page, without scripts.

    `calls` names the kernels in order; the buffers' `first` and `last` count them. `flash` lists (owner, role, bytes).
    `more` is HTML that follows the memories.
    """
    body = [
        f'<h1>{escape(title)}</h1><p class="lead"><code>{escape(lead)}</code></p>',
        _tiles(memories, calls, flash),
        *(_section(memory, calls, f"memory{number}") for number, memory in enumerate(memories)),
        more,
        _flash(flash),
    ]
    return document(title, "".join(body), style=STYLE)


def _trade_off(program: Program) -> str:
    """Tabulate what other values of --ram-limit would give; nothing if none gives a smaller arena."""
    planner, settings = program.planner, program.settings
    if planner is None or planner.smallest is planner.whole():
        return ""
    own = None if settings.psram else settings.ram_limit_bytes
    most, least = planner.whole().arena_bytes, planner.smallest.arena_bytes
    unit = _KIB if least >= 4 * _KIB else 1
    ladder = (least * (most / least) ** (rung / _RUNGS) for rung in range(_RUNGS))
    limits = {math.ceil(size / unit) * unit for size in ladder} | {own or most}
    rows = [_way("none", planner.whole())]
    for limit in sorted((limit for limit in limits if limit < most), reverse=True):
        name = f"{limit // _KIB}k" if limit % _KIB == 0 else str(limit)
        if limit == own:  # whose arena may have given way to --fast-bytes
            rows.append(_way(f"{name}, this export", planner.within(limit - _asked_bytes(program))))
        else:
            rows.append(_way(name, planner.within(limit)))
    head = ("--ram-limit", "arena, bytes", "layers row by row", "kernel calls", "extra cycles, estimated")
    count = len(head) - (settings.target is not Target.ESP32S3)
    note = (
        "With a lower limit, more layers run row by row, in smaller strips. No row is computed twice, but kernels are "
        "called more often and line buffers are copied. The arena holds neither the input nor the output."
    )
    card = table("Effect of other limits", head[:count], [row[:count] for row in rows])
    return f'<h2>RAM against time</h2><p class="note">{note}</p>{card}'


def _cuts(program: Program) -> str:
    if not (rows := list(cut_rows(program.graph))):
        return ""
    note = (
        "With --cut and --split, a board can run the head and another machine the tail. Every tensor that crosses the "
        "cut must be sent, including skip connections."
    )
    return f'<h2>Cuts</h2><p class="note">{note}</p>{table("Bytes of each cut", HEAD, rows)}'


def _asked_bytes(program: Program) -> int:
    return program.placement.fast_bytes if program.settings.fast_bytes else 0


def _way(name: str, found: Arrangement) -> tuple[str, ...]:
    strips = [call for call in found.layout.calls if isinstance(call, Strip)]
    calls = len(found.layout.calls) - len(strips) + sum(call.kernel_calls for call in strips)
    return name, f"{found.arena_bytes:,}", str(len(strips)), f"{calls:,}", f"{round(found.cycles, -3):,}"


def _memory(title: str, program: Program, region: Region, plan: Plan, limit_bytes: int | None) -> Memory:
    mine = [place for place in program.layout.in_arena if place.region is region]
    places = zip(buffers(mine), mine, strict=True)
    named = tuple(replace(buffer, name=_names(place)) for buffer, place in places)
    return Memory(title, named, plan, limit_bytes)


def _names(place: Storage) -> str:
    """Name all tensors that share a storage, each once, in order of time; or say whose scratch it is."""
    return ", ".join(dict.fromkeys(tensor.name for tensor in place.tensors)) or f"scratch of call {place.first}"


def _tiles(memories: Sequence[Memory], calls: Sequence[str], flash: Sequence[tuple[str, str, int]]) -> str:
    tiles = []
    for memory in memories:
        tiles.append((memory.title, f"{memory.plan.peak_bytes:,} B", _quality(memory.plan)))
    tiles.append(("Flash, without code", f"{sum(size for _, _, size in flash):,} B", counted(len(flash), "table")))
    tiles.append(("Kernel calls", f"{len(calls)}", counted(len(set(calls)), "kind")))
    cells = [
        f'<div class="card tile"><span>{escape(name)}</span><strong>{value}</strong><span>{escape(note)}</span></div>'
        for name, value, note in tiles
    ]
    return f'<div class="tiles">{"".join(cells)}</div>'


def _quality(plan: Plan) -> str:
    if plan.peak_bytes == plan.lower_bound_bytes:
        return "packed without gaps"
    if plan.proved_optimal:
        return f"optimal packing; at most {plan.lower_bound_bytes:,} B are live at once"
    return f"{plan.ratio:.3f} times the {plan.lower_bound_bytes:,} B that are live at once"


def _section(memory: Memory, calls: Sequence[str], name: str) -> str:
    if not memory.plan.peak_bytes:
        return ""
    note = (
        "Kernel calls run from left to right, and addresses from bottom to top. Each box is a buffer during its "
        "lifetime. The line is the total size of the live buffers."
    )
    return (
        f'<h2>{escape(memory.title)}</h2><figure class="card"><p class="note">{note}</p>'
        f'<div class="scroll" tabindex="0">{chart(memory, calls, name)}</div></figure>'
        f'<div class="tables">{_peak_table(memory, calls)}{_all_table(memory)}</div>'
    )


def _peak_table(memory: Memory, calls: Sequence[str]) -> str:
    call = memory.busiest
    alive = [(buffer, offset) for buffer, offset in memory.alive(call) if buffer.size_bytes]
    kernel = f" ({calls[call]})" if call < len(calls) else ""
    rows = [
        (memory.short[buffer.name], f"{buffer.size_bytes:,}", f"{buffer.room_bytes / memory.plan.peak_bytes:.0%}")
        for buffer, _ in alive
    ]
    total = sum(buffer.room_bytes for buffer, _ in alive)
    foot = ("total, with alignment", f"{total:,}", f"{total / memory.plan.peak_bytes:.0%}")
    head = f"Live buffers at the peak, call {call}{kernel}"
    return f"<div>{table(head, ('tensors', 'bytes', 'of the peak'), rows, foot)}</div>"


def _all_table(memory: Memory) -> str:
    pairs = sorted(zip(memory.plan.offsets, memory.buffers, strict=True), key=lambda pair: (pair[0], pair[1].first))
    rows = [
        (
            memory.short[buffer.name],
            f"{offset:,}",
            f"{buffer.size_bytes:,}",
            "always" if buffer.pinned else f"{buffer.first} to {buffer.last}",
        )
        for offset, buffer in pairs
    ]
    return f"<div>{table('All buffers, by offset', ('tensors', 'offset', 'bytes', 'calls'), rows)}</div>"


def _flash(flash: Sequence[tuple[str, str, int]]) -> str:
    if not flash:
        return ""
    total = sum(size for _, _, size in flash)
    largest = sorted(flash, key=lambda row: (-row[2], row[0], row[1]))
    short = short_names(owner for owner, _, _ in flash)
    rows = [(short[owner], role, f"{size:,}", f"{size / max(1, total):.1%}") for owner, role, size in largest]
    foot = ("total", "", f"{total:,}", "")
    return f"<h2>Flash</h2>{table('Constants, largest first', ('owner', 'role', 'bytes', 'share'), rows, foot)}"


def table(title: str, head: Sequence[str], rows: Sequence[Sequence[str]], foot: Sequence[str] | None = None) -> str:
    """Return a card with a table; columns of words are set left and may wrap, those of numbers right."""
    words = {"tensors": ' class="name"', "owner": ' class="name"', "role": "", "--ram-limit": "", "after": ""}
    styles = [words.get(name, ' class="n"') for name in head]

    def line(cells: Sequence[str], tag: str) -> str:
        pairs = zip(cells, styles, strict=True)
        return f"<tr>{''.join(f'<{tag}{style}>{escape(cell)}</{tag}>' for cell, style in pairs)}</tr>"

    body = "".join(line(row, "td") for row in rows)
    end = f"<tfoot>{line(foot, 'td')}</tfoot>" if foot else ""
    return (
        f'<div class="card"><h3>{escape(title)}</h3><div class="scroll" tabindex="0"><table><thead>{line(head, "th")}'
        f"</thead><tbody>{body}</tbody>{end}</table></div></div>"
    )
