"""Write add_up for two classes.

Two registers hold the least and the most that the sum can still become; each tree brings them closer by two votes. The
class is certain once both lie on one side of 0. For probabilities they begin so far apart that they never do.
"""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.codegen.forests.c_text import CTYPES
from gossamer.codegen.forests.sums import Sums
from gossamer.codegen.forests.xtensa.paths import Paths
from gossamer.codegen.forests.xtensa.routines import write_statement, write_table


def write_two(paths: Paths, sums: Sums) -> Iterator[str]:
    """Write the table and add_up."""
    yield from write_table(paths)
    yield f"static int32_t add_up(const {CTYPES[paths.nodes.input]} *x, int class_only)"
    yield "{"
    yield f"    int32_t most = {2 * len(sums.trees) * sums.one} >> class_only, least = -most;"
    yield from write_statement(paths, _votes(), {"two": str(2 * sums.one)}, ["least", "most"])
    yield "    return class_only ? least : (least + most) / 2;"
    yield "}"
    yield ""


def _votes() -> Iterator[str]:
    yield from ("beqz %[v], .Lclass0_%=", "beqi %[v], 1, .Lclass1_%=", "l8ui %[v], %[n], 1")
    for place, into in (2, "v"), (3, "v"), (4, "n"):
        yield from (f"l8ui %[t], %[n], {place}", "slli %[v], %[v], 8", f"add %[{into}], %[v], %[t]")
    yield from (".Lmixed%=:", "add %[least], %[least], %[n]", "bgei %[least], 1, .Lend%=", "add %[most], %[most], %[n]")
    yield from (".Lclass0_%=:", "sub %[most], %[most], %[two]", "bltz %[most], .Lend%=", "ret")
    yield from (".Lclass1_%=:", "add %[least], %[least], %[two]", "bgei %[least], 1, .Lend%=", "ret")
