"""Write the asm statement around the paths of a forest: the calls of its trees, and the walk through the table.

Registers: x points to the sample, less the first byte that stands for a feature; base points into the table and n to a
node; k0, k1, ... hold limits; v and t are scratch. The compiler chooses them, and so serves either calling convention.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from gossamer.codegen.forests.c_text import assembly, table
from gossamer.codegen.forests.splits import Input
from gossamer.codegen.forests.xtensa.nodes import Nodes
from gossamer.codegen.forests.xtensa.paths import Paths, load_feature


def write_table(paths: Paths) -> Iterator[str]:
    """Write what the statement walks through."""
    yield "/* Rare splits, {feature, skip, limit}, and leaves. */"
    yield from table("_Alignas(2) uint8_t nodes", paths.table or [0])


def write_statement(
    paths: Paths, votes: Iterable[str], read: Mapping[str, str], changed: Sequence[str]
) -> Iterator[str]:
    """Ask one tree after the other; v is -1 once all have been asked.

    `votes` begin with a leaf of the table at n, whose first byte is in v. Leaves of the code jump to their .Lclass<k>_
    and .Lmixed. They return for the next tree, or go to .Lend.
    """
    # Without the underscore, -mlongcalls makes a load and a call of many of them; all trees are within reach.
    calls = (f"_call0 .Ltree{number}_%=" for number in range(len(paths.trees)))
    lines = [*calls, "movi %[v], -1", "j .Lend%=", *paths.lines, *_walk(paths.nodes), *votes, ".Lend%=:"]
    held = {f"k{number}": str(limit) for number, limit in enumerate(paths.held)}
    read = {"x": f"(uintptr_t)x - {paths.nodes.first_feature} * sizeof *x", **read, **held}
    yield "    const uint8_t *base = nodes;"
    yield from assembly(lines, read=read, changed=("base", *changed), scratch=("v", "t", "n"))


def _walk(nodes: Nodes) -> Iterator[str]:
    """Go from the split at base + n to a leaf, and leave its first byte in v."""
    compare = [
        f"{'addx2' if nodes.input is Input.INT16 else 'add'} %[v], %[v], %[x]",
        *load_feature(nodes.input, "%[v]", 0),
        f"{'l8ui' if nodes.unit == 1 else 'l16si'} %[t], %[n], 2",
        *["sext %[t], %[t], 7"] * (nodes.input is Input.INT8),
    ]
    yield from (".Lwalk%=:", "add %[n], %[n], %[base]", "l8ui %[v], %[n], 0", *compare, "bge %[v], %[t], .Lright%=")
    yield from (".Lleft%=:", f"addi %[n], %[n], {nodes.split_bytes}", "l8ui %[v], %[n], 0")
    yield from (f"blti %[v], {nodes.first_feature}, .Lleaf%=", ".Lsplit%=:", *compare, "blt %[v], %[t], .Lleft%=")
    yield from (".Lright%=:", "l8ui %[t], %[n], 1", f"{'add' if nodes.unit == 1 else 'addx2'} %[n], %[t], %[n]")
    yield from ("l8ui %[v], %[n], 0", f"bgei %[v], {nodes.first_feature}, .Lsplit%=", ".Lleaf%=:")
