"""Write the C that computes one strip of a layer at each step of its group."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gossamer.codegen.ir import Tensor
from gossamer.codegen.rows.schedule import row_bytes
from gossamer.codegen.rows.strips import DENSE, ROW_MEMBERS, Strip, has_windows


def strip_function(call: Strip, name: str, parameters: str, ctypes: Sequence[str], slide: str | None) -> Iterator[str]:
    """Define a function of the step and the kernel's pointers; `ctypes` are those of its inputs and its output."""
    names = [*(f"in{number}" for number in range(len(call.inputs))), "out"]
    pointers = [f"{'const ' * (own != 'out')}{ctype} *{own}" for own, ctype in zip(names, ctypes, strict=True)]
    pace, output = call.pace, call.stage.output
    yield ""
    yield f"GS_STRIP void {name}(int32_t step, {', '.join(pointers)}{', int8_t *scratch' * bool(call.scratch_bytes)})"
    yield "{"
    if pace.kept:
        source = f"out + {pace.per_step * output.size // output.shape[1]}"
        count = pace.kept if slide else pace.kept * row_bytes(output)
        yield f"    {slide or 'memmove'}(out, {source}, {count});"
    first = _line(pace.per_step, "step", pace.ahead)
    yield f"    const gs_rows_t made = gs_rows({first}, {pace.per_step}, {output.shape[1]});"
    yield from (f"    {line}" for line in (_windows if has_windows(call.operator) else _rows)(call, parameters, names))
    yield "}"


def in_loop(call: Strip, name: str, addresses: Sequence[str], is_first: bool, is_last: bool) -> Iterator[str]:
    """Call a strip's function; the first of a group opens the loop, and the last closes it."""
    steps = call.schedule.steps
    yield from [f"for (int32_t step = {steps.start}; step < {steps.stop}; ++step) {{"] * is_first
    yield f"    {name}({', '.join(['step', *addresses])});"
    yield from ["}"] * is_last


def _windows(call: Strip, parameters: str, names: Sequence[str]) -> Iterator[str]:
    stage, ctype = call.stage, call.parameters.ctype
    (source,) = stage.sources
    yield "if (made.count > 0) {"
    yield f"    {ctype} strip = {parameters};"
    if ctype == DENSE:
        yield f"    strip.columns = made.count * {source.shape[2]};"
        yield f"    {_statement(call, 'strip', names, ['made.first'] * 2)}"
    else:
        count = _line(stage.stride, "made.count", stage.reach - stage.stride)
        yield f"    const int32_t top = {_line(stage.stride, 'made.first', -stage.pad)};"
        yield f"    const gs_rows_t seen = gs_rows(top, {count}, {source.shape[1]});"
        for member, value in zip(ROW_MEMBERS[ctype], ("seen.count", "made.count", "seen.first - top"), strict=True):
            yield f"    strip.{member} = {value};"
        yield f"    {_statement(call, 'strip', names, ['seen.first', 'made.first'])}"
    yield "}"


def _rows(call: Strip, parameters: str, names: Sequence[str]) -> Iterator[str]:
    yield "for (int32_t row = made.first; row < made.first + made.count; ++row) {"
    yield f"    {_statement(call, parameters, names, ['row'] * len(names))}"
    yield "}"


def _statement(call: Strip, parameters: str, names: Sequence[str], rows: Sequence[str]) -> str:
    pointers = [_pointer(call, *each) for each in zip(names, call.images, rows, strict=True)]
    return f"{call.kernel}({', '.join([f'&{parameters}', *pointers, *['scratch'] * bool(call.scratch_bytes)])});"


def _pointer(call: Strip, name: str, image: Tensor | None, row: str) -> str:
    """Point to a row of an image, in its line buffer if it has one."""
    if image is None:
        return name
    pace = call.schedule.paces.get(image)
    if pace is not None and pace.kept is not None:
        row = f"({row} - {_line(pace.per_step, 'step', pace.kept - pace.ahead)})"  # less the buffer's first row
    return f"{name} + {row} * {image.size // image.shape[1]}"


def _line(factor: int, variable: str, offset: int) -> str:
    product = variable if factor == 1 else f"{factor} * {variable}"
    return f"{product} {'-' if offset < 0 else '+'} {abs(offset)}" if offset else product
