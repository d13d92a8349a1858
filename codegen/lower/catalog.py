"""List the operators that can be exported."""

from __future__ import annotations

from gossamer.codegen.ir import VARIABLE_KINDS
from gossamer.codegen.lower.calls import supported, supported_plain, supported_reals
from gossamer.codegen.passes.decompose import DECOMPOSED

_FOLDED = ("BROADCAST_ARGS", "RANGE", "RANK", "REDUCE_PROD", "SHAPE")


def catalog() -> dict[str, str]:
    """Return every kind of operator, sorted, with what it is limited to; an empty text if nothing needs saying."""
    found = dict.fromkeys(_FOLDED, "of shapes and constants") | dict.fromkeys(supported_plain(), "")
    found |= dict.fromkeys(supported_reals(), "float32")
    found |= dict.fromkeys((*supported(), *DECOMPOSED, *VARIABLE_KINDS), "")
    return dict(sorted(found.items()))
