"""Write add_up for three classes or more.

The assembly adds the greatest share of each leaf, roughly, and lists the mixed leaves. That mostly settles the class;
if not, C adds the listed leaves exactly.
"""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.codegen.forests.c_text import CTYPES
from gossamer.codegen.forests.sums import Sums
from gossamer.codegen.forests.votes import write_leader
from gossamer.codegen.forests.xtensa.leaves import ROUGH_ONE, Leaves
from gossamer.codegen.forests.xtensa.paths import Paths
from gossamer.codegen.forests.xtensa.routines import write_statement, write_table


def write_many(paths: Paths, sums: Sums) -> Iterator[str]:
    """Write the table and add_up."""
    leaves, classes = paths.nodes.leaves, len(sums.base)
    yield from write_table(paths)
    yield f"enum {{ TREES = {len(sums.trees)}, CLASSES = {classes}, KINDS = {leaves.kinds} }};"
    yield f"enum {{ ONE = {ROUGH_ONE}, SLACK = {leaves.slack} }}; /* of rough sums */"
    yield ""
    yield from write_leader(classes)
    yield from _settle(leaves, sums.one)
    yield "/* Return the class, or -1 for that of the greatest sum. */"
    yield f"static int add_up(const {CTYPES[paths.nodes.input]} *x, int32_t *sums, int class_only)"
    yield "{"
    yield "    const uint8_t *mixed[TREES], **next = mixed;"
    yield from (f"    sums[{kind}] = 0;" for kind in range(classes))
    read = {"rough": "(uintptr_t)sums - KINDS * sizeof *sums", "need": "(TREES * ONE + SLACK + 2) >> class_only"}
    yield from write_statement(paths, _votes(classes, leaves.kinds), read, ["next"])
    yield "    return v >= 0 ? (int)v : settle(sums, mixed, next, class_only);"
    yield "}"
    yield ""


def _votes(classes: int, kinds: int) -> Iterator[str]:
    """End with a class in v as soon as its sum is `need`. A mixed leaf's first byte is its sum's place in `rough`."""
    whole = f"addmi %[t], %[t], {ROUGH_ONE}"
    yield from (f"bgei %[v], {kinds}, .Llist%=", "addx4 %[n], %[v], %[rough]")
    yield from _vote(f"%[n], {4 * kinds}", whole)
    yield from (".Lmixed%=:", "add %[n], %[n], %[base]", "l8ui %[v], %[n], 0")
    yield from (".Llist%=:", "s32i %[n], %[next], 0", "addi %[next], %[next], 4")
    yield from ("l8ui %[n], %[n], 1", "addx4 %[v], %[v], %[rough]")
    to_class = "sub %[v], %[v], %[rough]", f"extui %[v], %[v], 2, {kinds.bit_length() - 1}"
    yield from _vote("%[v], 0", "add %[t], %[t], %[n]", *to_class)
    for kind in range(classes):
        yield f".Lclass{kind}_%=:"
        yield from _vote(f"%[rough], {4 * (kinds + kind)}", whole, f"movi %[v], {kind}")


def _vote(place: str, addition: str, *if_won: str) -> Iterator[str]:
    yield from (f"l32i %[t], {place}", addition, f"s32i %[t], {place}", "bge %[t], %[need], 0f", "ret")
    yield from ("0:", *if_won, "j .Lend%=")


def _settle(leaves: Leaves, one: int) -> Iterator[str]:
    yield f"#define FRACTIONS {int(leaves.are_fractions)} /* else a count is the share itself */"
    yield f"#define EXACT(rough) ((rough) {f'* {one // ROUGH_ONE}' if one >= ROUGH_ONE else f'/ {ROUGH_ONE // one}'})"
    yield """\
#define SHARE(count) (int32_t)((count) * whole + ((count) * part + total / 2) / total)

static inline uint32_t read_number(const uint8_t **from)
{
    uint32_t byte = *(*from)++, number = byte;
    while (byte & 128) {
        byte = *(*from)++;
        number = ((number - 128) << 7) + byte;
    }
    return number;
}

/* Go on from the rough sums of all trees; returns as add_up. */
__attribute__((noinline)) static int settle(int32_t *sums, const uint8_t **mixed, const uint8_t **end, int class_only)
{
    const int32_t kind = class_only ? leader(sums) : -1;
    if (kind >= 0) {
        return (int)kind;
    }
    for (int i = 0; i < CLASSES; ++i) {
        sums[i] = EXACT(sums[i]);
    }
    for (; mixed != end; ++mixed) {
        const uint8_t *next = *mixed + 2;
        const uint32_t total = read_number(&next);
        const uint32_t whole = FRACTIONS ? EXACT(ONE) / total : 1, part = FRACTIONS ? EXACT(ONE) % total : 0;
        uint32_t rest = total, entry;
        do {
            entry = *next++;
            const uint32_t count = entry / (2 * KINDS) ? entry / (2 * KINDS) : read_number(&next);
            sums[entry % KINDS] += SHARE(count);
            rest -= count;
        } while (!(entry & KINDS));
        sums[**mixed % KINDS] += SHARE(rest) - EXACT((*mixed)[1]);
    }
    return -1;
}
"""
