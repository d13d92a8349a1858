"""Write add_up for trees whose leaves share one vote among three classes or more.

The greatest share of each leaf comes first, which mostly settles the class. Only if not, the others follow; and if the
shares are coarse and the lead is narrower than their rounding, the exact ones.
"""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.codegen.forests.branches import write_branches
from gossamer.codegen.forests.c_text import CTYPES, small, table
from gossamer.codegen.forests.program import ForestProgram
from gossamer.codegen.forests.walks import begin_walks

_UNROLLED_MOST = 16  # classes


def write_votes(program: ForestProgram) -> Iterator[str]:
    """Write the leaves' shares and add_up; where the trees are code, them too."""
    sums, coarse, trees = program.sums, program.coarse, len(program.forest.trees)
    one, slack = (coarse.one, coarse.slack) if coarse else (sums.one, 0)
    yield "/* What leaves add to classes, in parts of ONE: {share, whether more follow (0) or not (1), class}. */"
    if coarse:
        yield "/* The last share of a leaf is what the others leave; in its place stands the denominator of all. */"
    yield from table(f"uint{16 if coarse else 32}_t values", (coarse or sums).values.tolist(), "u")
    yield f"typedef uint{16 if len(sums.values) < 65536 else 32}_t leaf_t;"
    yield f"#define SHARE(entry) ((int32_t)((entry) >> {sums.class_bits + 1}))"
    yield f"#define IS_LAST(entry) ((entry) & {1 << sums.class_bits}u)"
    yield f"#define CLASS(entry) ((entry) & {(1 << sums.class_bits) - 1}u)"
    yield f"#define ONE INT32_C({one})"
    yield f"#define SLACK {slack} /* by how much rounding can move one sum against another */"
    yield f"enum {{ TREES = {trees}, CLASSES = {program.forest.outputs} }};"
    yield ""
    yield from write_leader(program.forest.outputs)
    if coarse:
        yield from _exactly(sums.one)
    yield from _settle(program)
    if program.laid:
        yield from _add_up(program, _by_walks(program))
    else:
        branches = write_branches(sums, program.splits, program.mixed)
        yield from small([*branches, *_add_up(program, _by_branches(program))])


def write_leader(classes: int) -> Iterator[str]:
    """Write leader, which needs TREES, CLASSES, ONE and SLACK."""
    yield "/* Return the class that leads by more than is not given yet; else what it lacks, negated. */"
    yield "static int32_t leader(const int32_t *sums)"
    yield "{"
    yield "    int32_t first = sums[0], second = 0;"
    yield "    int32_t open = TREES * ONE + SLACK - first;"
    if classes <= _UNROLLED_MOST:
        yield from ("#if defined __GNUC__ && __GNUC__ >= 8", f"#pragma GCC unroll {classes}", "#endif")
    yield "    for (int i = 1; i < CLASSES; ++i) {"
    yield "        const int32_t less = sums[i] < first ? sums[i] : first;"
    yield "        first = sums[i] > first ? sums[i] : first;"
    yield "        second = less > second ? less : second;"
    yield "        open -= sums[i];"
    yield "    }"
    yield "    if (first - second <= open) {"
    yield "        return first - second - open - 1;"
    yield "    }"
    yield "    const int32_t *found = sums;"
    yield "    while (*found != first) {"
    yield "        ++found;"
    yield "    }"
    yield "    return (int32_t)(found - sums);"
    yield "}"
    yield ""


def _exactly(one: int) -> Iterator[str]:
    yield f"/* Add up the leaves' fractions anew, in parts of {one}. */"
    yield "static void add_exactly(int32_t *sums, const leaf_t *leaves)"
    yield "{"
    yield "    for (int i = 0; i < CLASSES; ++i) {"
    yield "        sums[i] = 0;"
    yield "    }"
    yield "    for (int i = 0; i < TREES; ++i) {"
    yield "        const uint16_t *entry = values + leaves[i], *last = entry;"
    yield "        while (!IS_LAST(*last)) {"
    yield "            ++last;"
    yield "        }"
    yield f"        const int32_t total = SHARE(*last), whole = {one} / total, part = {one} % total;"
    yield "        for (int32_t rest = total; entry <= last; ++entry) {"
    yield "            const int32_t count = entry == last ? rest : (SHARE(*entry) * total + ONE / 2) / ONE;"
    yield "            sums[CLASS(*entry)] += count * whole + (count * part + total / 2) / total;"
    yield "            rest -= count;"
    yield "        }"
    yield "    }"
    yield "}"
    yield ""


def _settle(program: ForestProgram) -> Iterator[str]:
    yield "/* Add all shares but the first of each leaf. */"
    yield "static void add_others(int32_t *sums, const leaf_t *leaves)"
    yield "{"
    yield "    for (int i = 0; i < TREES; ++i) {"
    yield f"        const uint{16 if program.coarse else 32}_t *next = values + leaves[i];"
    yield "        uint32_t entry = *next;"
    if program.coarse:
        yield "        if (!IS_LAST(entry)) {"
        yield "            int32_t rest = ONE - SHARE(entry);"
        yield "            for (entry = *++next; !IS_LAST(entry); entry = *++next) {"
        yield "                sums[CLASS(entry)] += SHARE(entry);"
        yield "                rest -= SHARE(entry);"
        yield "            }"
        yield "            sums[CLASS(entry)] += rest;"
    else:
        yield "        while (!IS_LAST(entry)) {"
        yield "            entry = *++next;"
        yield "            sums[CLASS(entry)] += SHARE(entry);"
    yield "        }"
    yield "    }"
    yield "}"
    yield ""
    yield "/* Go on from the first shares of all trees; returns as add_up. */"
    yield "static int settle(int32_t *sums, const leaf_t *leaves, int class_only)"
    yield "{"
    yield "    int32_t kind = class_only ? leader(sums) : -1;"
    if program.coarse:
        yield "    if (class_only && kind < 0) {"
        yield "        add_others(sums, leaves);"
        yield "        kind = leader(sums);"
        yield "    }"
    yield "    if (kind >= 0) {"
    yield "        return (int)kind;"
    yield "    }"
    yield f"    add_{'exactly' if program.coarse else 'others'}(sums, leaves);"
    yield "    return -1;"
    yield "}"
    yield ""


def _add_up(program: ForestProgram, body: Iterator[str]) -> Iterator[str]:
    yield "/* Return the class, or -1 for that of the greatest sum. */"
    yield f"static int add_up(const {CTYPES[program.settings.input]} *x, int32_t *sums, int class_only)"
    yield "{"
    yield "    leaf_t leaves[TREES];"
    yield "    uint32_t leaf, entry;"
    yield from (f"    sums[{kind}] = 0;" for kind in range(program.forest.outputs))
    yield from body
    yield "    return settle(sums, leaves, class_only);"
    yield "}"
    yield ""


def _vote(indent: str, tree: int | str, leaf: str, *, may_win: bool = False) -> Iterator[str]:
    yield f"{indent}leaf = (uint32_t){leaf};"
    yield f"{indent}leaves[{tree}] = (leaf_t)leaf;"
    yield f"{indent}entry = values[leaf];"
    yield f"{indent}sums[CLASS(entry)] {'+=' if tree else '='} SHARE(entry);"
    if may_win:
        yield f"{indent}if (sums[CLASS(entry)] > (TREES * ONE + SLACK) / 2 && class_only) {{"
        yield f"{indent}    return (int)CLASS(entry);"
        yield f"{indent}}}"


def _by_branches(program: ForestProgram) -> Iterator[str]:
    """To see that a class has more than half of all there is to give takes one comparison a tree."""
    trees, coded = len(program.forest.trees), program.coded_trees
    for number in range(coded):
        yield from _vote("    ", number, f"tree_{number}(x)", may_win=number >= trees // 2)
    if coded < trees:
        yield f"    for (int i = {coded}; i < TREES; ++i) {{"
        yield from _vote("        ", "i", f"walk(nodes + roots[i - {coded}], x)", may_win=True)
        yield "    }"


def _by_walks(program: ForestProgram) -> Iterator[str]:
    assert program.laid
    yield from begin_walks(program.laid)
    yield "    int32_t check = class_only ? TREES / 2 : TREES;"
    yield "    for (int i = 0; i < TREES; n += sizes[i++]) {"
    yield from _vote("        ", "i", "find_leaf(n, v)")
    yield "        if (i == check) {"
    yield "            const int32_t kind = leader(sums);"
    yield "            if (kind >= 0) {"
    yield "                return (int)kind;"
    yield "            }"
    yield "            check += ~kind / (2 * ONE) + 1; /* a tree closes the gap by two votes at most */"
    yield "        }"
    yield "    }"
