"""Write small forests as code: a function of comparisons for each tree, which returns the number of its leaf.

A comparison is two or three instructions, where a walk through a table takes six to ten, and a sample needs no
preparation. But code takes two to three times the flash of a table, and is read from there as one.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from gossamer.codegen.forests.c_text import CTYPES, real
from gossamer.codegen.forests.layout import Numbered
from gossamer.codegen.forests.mixing import Mixed
from gossamer.codegen.forests.splits import Input, Splits
from gossamer.codegen.forests.sums import Sums
from gossamer.codegen.forests.trees import Missing

_DEEPEST = 100  # compilers need not take more than 127 blocks in each other


def can_branch(splits: Splits) -> bool:
    """Tell whether every split is one comparison."""
    is_plain = all(slot.missing not in (Missing.ZERO_LEFT, Missing.ZERO_RIGHT) for slot in splits.slots)
    return is_plain and max(tree.depth for tree in splits.trees) <= _DEEPEST


def write_branches(sums: Sums, splits: Splits, mixed: Mixed | None = None) -> Iterator[str]:
    """Write tree_0, tree_1, ..., each from a sample to what `values` or the sums need."""
    for number, tree in enumerate(sums.trees[: len(mixed.exits)] if mixed else sums.trees):
        places = mixed.exits[number] if mixed else {}
        first = min(places.values(), default=0)  # small numbers take less code
        yield f"static int32_t tree_{number}(const {CTYPES[splits.input]} *x)"
        yield "{"
        if places:
            yield "    unsigned at;"
        elif not tree.tree.splits:
            yield "    (void)x;"
        results = tree.leaf if sums.class_bits else sums.values[tree.leaf]
        ends = {node: [f"return {results[node]};"] for node in tree.tree.leaves.tolist()}
        ends |= {node: [f"at = {place - first};", "goto table;"] for node, place in places.items()}
        # For a single sum the likelier side first costs more flash than it saves instructions.
        yield from write_comparisons(tree, splits, ends, likelier_first=bool(sums.class_bits))
        if places:
            yield "table:"
            leaf = f"walk(nodes + {first} + at, x)"
            yield f"    return {leaf if sums.class_bits else f'values[{leaf}]'};"
        yield "}"
        yield ""


def write_comparisons(
    tree: Numbered, splits: Splits, ends: Mapping[int, Sequence[str]], *, likelier_first: bool
) -> Iterator[str]:
    """Write the splits of a tree down to the nodes that have statements in `ends`; these must jump away."""
    nodes = tree.tree

    def branch(node: int, indent: str) -> Iterator[str]:
        if node in ends:
            yield from (indent + line for line in ends[node])
            return
        condition, first, second = _condition(tree, node, splits), int(nodes.left[node]), int(nodes.right[node])
        if likelier_first and nodes.cover[second] > nodes.cover[first]:
            condition, first, second = f"!({condition})", second, first
        yield f"{indent}if ({condition}) {{"
        yield from branch(first, indent + "    ")
        yield f"{indent}}}"
        yield from branch(second, indent)

    return branch(0, "    ")


def _condition(tree: Numbered, node: int, splits: Splits) -> str:
    """Return what holds where a sample goes left."""
    slot, limit = splits.slots[tree.slot[node]], int(tree.at_most[node])
    if splits.input is not Input.FLOAT32:
        return f"x[{slot.feature}] <= {limit - (128 if splits.input is Input.INT8 else 0)}"
    threshold = float(slot.thresholds[limit])
    is_left = tree.tree.missing_goes_left[node]
    return f"!(x[{slot.feature}] > {real(threshold)})" if is_left else f"x[{slot.feature}] <= {real(threshold)}"
