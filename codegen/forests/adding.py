"""Write the function that adds up the trees, in any layout; it may stop as soon as the class is certain."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

import numpy as np

from gossamer.codegen.forests.branches import write_branches
from gossamer.codegen.forests.c_text import CTYPES, small, table
from gossamer.codegen.forests.program import ForestProgram
from gossamer.codegen.forests.scans import write_scans
from gossamer.codegen.forests.votes import write_votes
from gossamer.codegen.forests.walks import begin_walks
from gossamer.codegen.program import Target

_CHECKS = 8  # in code, where each one takes flash


def write_adding(program: ForestProgram) -> Iterator[str]:
    """Write add_up; where the trees are code, them too."""
    sums, outputs = program.sums, program.forest.outputs
    if program.index:
        has_vectors = program.settings.target is Target.ESP32S3
        yield from write_scans(program.index, program.splits, program.settings.input, has_vectors=has_vectors)
        unused = ["    (void)class_only;"] * bool(program.forest.classes)
        yield from _add_up(program, [*unused, f"    scan(x, {'&sum' if outputs == 1 else 'sums'});"])
        return
    if sums.class_bits:
        yield from write_votes(program)
        return
    if program.laid or program.mixed:
        yield "/* What leaves add. */"
        yield from table("int32_t values", sums.values.tolist())
    if program.has_bounds:
        yield "/* How much the trees behind each one can still change. */"
        yield from table("int32_t bounds", open_after(program)[program.coded_trees :])
    if outputs > 1 and (program.laid or _checks(program)):
        yield from _leading(outputs)
    if program.laid:
        yield from _add_up(program, _by_walks(program))
    else:
        yield from small(
            [*write_branches(sums, program.splits, program.mixed), *_add_up(program, _by_branches(program))]
        )


def _add_up(program: ForestProgram, body: Iterable[str]) -> Iterator[str]:
    forest, base, ctype = program.forest, (program.index or program.sums).base, CTYPES[program.settings.input]
    if forest.outputs == 1:
        yield f"static int32_t add_up(const {ctype} *x{', int class_only' if forest.classes else ''})"
        yield "{"
        yield f"    int32_t sum = {base[0]};"
    else:
        yield "/* Return the class, or -1 for that of the greatest sum. */"
        yield f"static int add_up(const {ctype} *x, int32_t *sums, int class_only)"
        yield "{"
        yield from (f"    sums[{kind}] = {value};" for kind, value in enumerate(base))
    yield from body
    yield f"    return {'sum' if forest.outputs == 1 else -1};"
    yield "}"
    yield ""


def _leading(outputs: int) -> Iterator[str]:
    yield "/* Return by how much the first of the greatest sums leads. */"
    yield "static int32_t lead_of(const int32_t *sums)"
    yield "{"
    yield "    int32_t first = INT32_MIN, second = INT32_MIN;"
    yield f"    for (int i = 0; i < {outputs}; ++i) {{"
    yield "        if (sums[i] > first) {"
    yield "            second = first;"
    yield "            first = sums[i];"
    yield "        } else if (sums[i] > second) {"
    yield "            second = sums[i];"
    yield "        }"
    yield "    }"
    yield "    return first - second;"
    yield "}"
    yield ""


def open_after(program: ForestProgram) -> list[int]:
    """Return, for each tree, by how much the trees behind it can still move a sum, or one against another."""
    factor = 1 if program.forest.outputs == 1 else 2
    left = factor * np.cumsum(program.sums.swing[::-1])[::-1]
    return [min(int(value), 2**31 - 1) for value in [*left[1:], 0]]


def _by_branches(program: ForestProgram) -> Iterator[str]:
    outputs, left = program.forest.outputs, open_after(program)
    lead = "lead_of(sums)" if outputs > 1 else "(sum < 0 ? -sum : sum)"
    checks = _checks(program) if program.forest.classes else ()
    if program.forest.classes and not checks:
        yield "    (void)class_only;"
    for number in range(program.coded_trees):
        yield f"    sum{f's[{number % outputs}]' if outputs > 1 else ''} += tree_{number}(x);"
        if number in checks:
            yield f"    if (class_only && {lead} > {left[number]}) {{"
            yield f"        return {'sum' if outputs == 1 else -1};"
            yield "    }"
    if program.mixed and program.mixed.roots:
        yield f"    for (int i = 0; i < {len(program.mixed.roots)}; ++i) {{"
        yield "        sum += values[walk(nodes + roots[i], x)];"
        yield f"        if (class_only && {lead} > bounds[i]) {{"
        yield "            break;"
        yield "        }"
        yield "    }"


def _checks(program: ForestProgram) -> Sequence[int]:
    """List the trees behind which to look whether the class is certain, evenly from the first where it can be."""
    left, turn = open_after(program), program.forest.outputs
    if program.mixed:  # the trees that follow are slower
        return range(len(left) // 2, len(left) - 1)
    whole = left[0] + int(program.sums.swing[0])
    turns = [place for place in range(turn - 1, len(left) - turn, turn) if whole - left[place] > left[place]]
    return turns[:: max(1, len(turns) // min(_CHECKS, max(1, len(left) // 10)))]


def _by_walks(program: ForestProgram) -> Iterator[str]:
    outputs, trees = program.forest.outputs, len(program.forest.trees)
    assert program.laid
    yield from begin_walks(program.laid)
    if outputs == 1:
        yield f"    for (int i = 0; i < {trees}; n += sizes[i++]) {{"
        yield "        sum += values[find_leaf(n, v)];"
        if program.forest.classes:
            yield "        if (class_only && (sum < 0 ? -sum : sum) > bounds[i]) {"
            yield "            break;"
            yield "        }"
        yield "    }"
        return
    yield f"    for (int i = 0, k = 0; i < {trees}; n += sizes[i++]) {{"
    yield "        sums[k] += values[find_leaf(n, v)];"
    yield f"        if (++k == {outputs}) {{"
    yield "            k = 0;"
    yield "            if (class_only && lead_of(sums) > bounds[i]) {"
    yield "                break;"
    yield "            }"
    yield "        }"
    yield "    }"
