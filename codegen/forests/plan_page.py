"""Write a page about the flash of a forest: its tables, and what a prediction touches of each tree."""

from __future__ import annotations

from collections.abc import Sequence
from html import escape
from itertools import pairwise

from gossamer.codegen.forests.layout import LINE_BYTES
from gossamer.codegen.forests.program import ForestProgram
from gossamer.codegen.forests.trees import Tree
from gossamer.codegen.inspection.plan_page import STYLE, table
from gossamer.report import document


def forest_page(program: ForestProgram) -> str:
    """Return one self-contained HTML page, without scripts."""
    title = f"Flash of {program.settings.name}"
    parts = [*program.tables(), *([("code (estimated)", program.code_bytes)] if program.code_bytes else [])]
    whole = sum(size for _, size in parts)
    rows = [(name, f"{size:,}", f"{size / whole:.1%}") for name, size in parts]
    body = [
        f'<h1>{escape(title)}</h1><p class="lead"><code>{escape(program.file)}</code></p>',
        table("Flash", ("owner", "bytes", "share"), rows, ("total", f"{whole:,}", "")),
        _touched(program),
    ]
    if program.mixed and not (program.has_tally or program.paths):
        blocks = f"{program.mixed.blocks:.1f} blocks of {LINE_BYTES} bytes"
        body.append(f"<p>Rare paths are nodes. A prediction that asks all trees touches {blocks} of them.</p>")
    return document(title, "".join(body), style=STYLE)


def _touched(program: ForestProgram) -> str:
    if paths := program.paths:
        return _trees(paths.trees, paths.tree_bytes, paths.blocks)
    if index := program.index:
        what = f"The index has {index.block_count:,} times 16 boxes, with {index.rows:,} rows of bounds."
        return f"<p>{what} A prediction touches all of it: {program.blocks:,.0f} blocks of {LINE_BYTES} bytes.</p>"
    if laid := program.laid:
        return _trees(laid.trees, [end - begin for begin, end in pairwise([*laid.roots, len(laid.data)])], laid.lines)
    return _code(program)


def _trees(trees: Sequence[Tree], sizes: Sequence[int], blocks: Sequence[float]) -> str:
    rows = [
        (str(number), f"{tree.splits:,}", str(tree.depth), f"{size:,}", f"{lines:.1f}")
        for number, (tree, size, lines) in enumerate(zip(trees, sizes, blocks, strict=True))
    ]
    splits = sum(tree.splits for tree in trees)
    foot = "total", f"{splits:,}", "", f"{sum(sizes):,}", f"{sum(blocks):.1f}"
    title = f"Trees, and the blocks of {LINE_BYTES} bytes that a prediction touches"
    return table(title, ("tree", "splits", "depth", "bytes", "blocks"), rows, foot)


def _code(program: ForestProgram) -> str:
    trees = program.splits.trees
    rows = [(str(number), f"{tree.splits:,}", str(tree.depth)) for number, tree in enumerate(trees)]
    return table(
        "Trees, as code", ("tree", "splits", "depth"), rows, ("total", f"{sum(t.splits for t in trees):,}", "")
    )
