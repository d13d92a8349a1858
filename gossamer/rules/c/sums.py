"""Find the loops that add up many floats, which gs_rules_sums.h speeds up on processors with vectors."""

from __future__ import annotations

from gossamer.rules import tree
from gossamer.rules.c.names import assigned, mentioned


def long_sum(loop: tree.For, *, is_nested: bool) -> tree.Assign | None:
    """Return the loop's last statement if it adds a term to a float that the loop does not otherwise use.

    Short loops are faster as they are. They are assumed to be those over peers, messages and the like, and those that
    are nested in a loop over an array.
    """
    match loop.end:
        case tree.Fact(name="parameters"):
            pass
        case tree.Fact() | tree.Literal():
            return None
        case _ if is_nested:
            return None
    if loop.first.type != "u32" or not all(isinstance(piece, tree.Assign) for piece in loop.body):
        return None
    match loop.body:
        case (*others, tree.Assign(target=tree.Local(type="f32") as total, value=tree.Binary(op="+") as value) as last):
            is_only_use = value.left == total and total.name not in mentioned([*others, value.right])
            return last if is_only_use and loop.name not in assigned(loop.body) else None
    return None
