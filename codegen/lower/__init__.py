"""Turn every operator of a graph into one call of a kernel of the firmware core.

A kernel is called as `kernel(&parameters, inputs..., outputs..., scratch)`, the scratch only when some was asked for.
Everything that is known before the device runs is worked out here: multipliers, folded biases, tables, loop bounds.
Each module of this package serves one family of operators and registers its functions with `lowers`.
"""

from gossamer.codegen.lower.calls import (
    Alias,
    Call,
    Function,
    Lowered,
    Struct,
    Table,
    lower,
    lowers,
    supported,
    supported_plain,
    supported_reals,
)
from gossamer.codegen.lower.islands import lower_graph

__all__ = [
    "Alias",
    "Call",
    "Function",
    "Lowered",
    "Struct",
    "Table",
    "lower",
    "lower_graph",
    "lowers",
    "supported",
    "supported_plain",
    "supported_reals",
]
