"""The sizes, costs and bytes of small forests, worked out by hand or by trying everything."""

from __future__ import annotations

import itertools
import math
from dataclasses import replace
from fractions import Fraction
from typing import Any

import numpy as np
import pytest

from gossamer.codegen.forests import cuts, mixing, program, tally
from gossamer.codegen.forests.program import ForestProgram, ForestSettings, compile_forest
from gossamer.codegen.forests.trees import Forest, ForestError, Link, Missing, Tree
from gossamer.codegen.forests.xtensa import fitting
from gossamer.codegen.forests.xtensa.leaves import encode_leaves
from gossamer.codegen.forests.xtensa.nodes import Nodes
from gossamer.codegen.forests.xtensa.paths import Paths

# A split is (feature, threshold, left, right), and a leaf lists its samples of each class.
SMALL = (0, 4.5, [60, 0, 0], (1, 99.5, [0, 30, 0], (2, 2999.5, [0, 2, 6], [2, 0, 0])))
VISITS = np.array([1, 0.6, 0.4, 0.3, 0.1, 0.08, 0.02])
MIXED = (0, 4.5, [3, 1, 0], (1, 9.5, [1, 1, 1], [0, 0, 3]))


def tree_of(root: Any) -> Tree:
    rows: list[Any] = []

    def add(node: Any) -> int:
        at = len(rows)
        rows.append([-1, 0, -1, -1, node])
        if isinstance(node, tuple):
            left, right = add(node[2]), add(node[3])
            rows[at] = [*node[:2], left, right, np.add(rows[left][4], rows[right][4])]
        return at

    add(root)
    feature, threshold, left, right, counts = map(np.array, zip(*rows, strict=True))
    ways, cover = (np.int32(feature), np.float32(threshold), np.int32(left), np.int32(right)), counts.sum(1) * 1.0
    return Tree(*ways, [Missing.RIGHT] * len(rows), cover, counts / cover[:, None])


def compiled(*roots: Any, **settings: Any) -> ForestProgram:
    forest = Forest("by hand", list(map(tree_of, roots)), 3, np.zeros(3), Link.MEAN, 3)
    return compile_forest(forest, ForestSettings(**{"input": "int16", **settings}))


def balanced(leaves: list[list[int]], least: int = 0) -> Any:
    half = len(leaves) // 2
    sides = (balanced(leaves[:half], least), balanced(leaves[half:], least + half)) if half else ()
    return (0, least + half - 0.5, *sides) if half else leaves[0]


@pytest.mark.parametrize("reach", [math.inf, 13])
def test_the_cheapest_cut_of_all(reach: float) -> None:
    """Code takes 9, 2, 11, 3, 40, 5 and 6 bytes, and 7 for the tree; the table takes 4 for a split and 1 for a leaf."""
    sizes = np.array([9, 2, 11, 3, 40, 5, 6]), np.array([4, 1, 4, 1, 4, 1, 1])
    costs = cuts.Costs(tree_of(SMALL), 0.5, *sizes, cuts.Walk(6, 7, call=12, step=5, reach=reach))
    every = [((0,), 6, 16, 6 + 2.5 * 1.5), ((2,), 24, 11, 2.4 + 2.5 * 0.5), ((4,), 38, 6, 0.6 + 0.25), ((), 83, 0, 0)]
    for price in (0.1, 1.5, 3, 4, 10, 45, 47):
        best = min((cut for cut in every if cut[2] <= reach), key=lambda cut: cut[1] + cut[2] + price * cut[3])
        assert costs.cheapest(price) == cuts.Cut(*best[:3], pytest.approx(best[3]))
    for most, exits in (83, ()), (82, (4,)), (37, (2,)), (0, (0,) if reach > 16 else (2,)):
        assert cuts.fastest([costs], lambda found, most=most: found[0].code_bytes <= most)[0].exits == exits


@pytest.mark.parametrize(("is_float", "comparisons"), [(False, 8.5 + 9.5 + 15.5), (True, 60)])
def test_costs_of_c(is_float: bool, comparisons: float) -> None:
    """Two of the four leaves are equal, and count half."""
    costs = mixing._costs(compiled(SMALL).sums.trees[0], 1, 4, is_float)
    assert costs.cheapest(1e6) == cuts.Cut((), 32 + comparisons + 3 * 5.5 + 4, 0, 0)
    assert costs.cheapest(0) == cuts.Cut((0,), 5.5, 3 * 4 + 4 + 3, pytest.approx(12 + 6 * 1.5))
    assert cuts.plain_bytes(10, is_float=is_float) == (1140 if is_float else 1080)


@pytest.mark.parametrize(("input_", "split_bytes"), [("uint8", 8), ("int16", 8), ("float32", 14)])
def test_code_fills_what_a_plain_array_would_take(input_: str, split_bytes: int) -> None:
    leaves = np.eye(3, dtype=int)[np.arange(64) % 3] * np.arange(1, 65)[:, None] ** 3
    found = compiled(*[balanced(leaves.tolist(), -9 * (input_ == "int16"))] * 6, input=input_)
    assert found.mixed and found.mixed.laid.format.threshold == 1 and found.mixed.least == -9 * (input_ == "int16")
    assert 0.85 < (found.code_bytes + found.flash_bytes + 1100) / (split_bytes * 6 * 63 + 1000) < 1.05


def test_reported_sizes_and_instructions() -> None:
    """The leaves have four different shares, and each feature has one threshold."""
    table, code = (compiled(SMALL, SMALL, layout=layout, input="float32") for layout in ("table", "code"))
    assert table.tables()[1:] == [("leaf values", 16), ("thresholds", 12), ("features", 24), ("trees", 4)]
    assert (table.code_bytes, code.code_bytes, code.tables()) == (0, 6 * 24, [("leaf values", 16)])
    slots = program.slot_instructions(table.splits)
    assert program._instructions(table) == pytest.approx(slots + 2 * (5.5 * VISITS.sum() + 15))
    assert program._instructions(code) == pytest.approx(2 * 3.5 * VISITS.sum())
    assert compiled(SMALL, layout="code").code_bytes == 3 * 17
    index = compiled(SMALL, SMALL, layout="index", input="uint8", target="esp32s3")
    rows, blocks = index.index.rows, index.index.block_count
    assert index.tables() == [("bounds", 16 * rows + 16), ("values", 64 * blocks), ("features", 3)]
    assert index.blocks == (16 * rows + 64 * blocks + 19 + index.index.code_bytes) / 32
    assert replace(index, settings=ForestSettings()).tables()[2] == ("sides", rows + blocks)


def test_a_limit_of_flash_counts_code_but_refuses_only_constants() -> None:
    """As code, the tree takes 51 bytes and its leaves 16."""
    table = compiled(SMALL, layout="table").flash_bytes
    found = [compiled(SMALL, flash_limit_bytes=limit).code_bytes for limit in (67, 66, table, table - 1, 16)]
    assert found == [51, 0, 0, 51, 51]
    with pytest.raises(ForestError, match="take 16 bytes"):
        compiled(SMALL, flash_limit_bytes=15)


def test_a_tally_of_mixed_leaves() -> None:
    """Of 511, the leaves round to 383 + 128 and to 3 * 170, so a tree moves a lead by half at most."""
    found = compiled(*[MIXED] * 5)
    assert found.has_tally and found.code_bytes == 5 * (2 * 17 + 6 * 3)
    assert not compiled(MIXED).has_tally and not compiled(SMALL, SMALL).has_tally
    text = "\n".join(tally.write_tally(found.sums, found.splits))
    assert all(part in text for part in ("sum_2 = -1281;", "sum_0 += 383;", "sum_1 += 128;", "second <= 3 ?"))
    assert text.count(">= 0)") == 2 * 3  # only the last two trees can end it early
    limit = found.flash_bytes + found.code_bytes
    assert [compiled(*[MIXED] * 5, flash_limit_bytes=n).has_tally for n in (limit, limit - 1)] == [True, False]


def test_coarse_shares_tell_the_fractions() -> None:
    leaves = [[a + 20, b + 7, c] for a, b, c in itertools.product(range(5), range(5), range(1, 5))]
    found = compiled(balanced(leaves), balanced(leaves), layout="table")
    assert found.coarse and found.coarse.one == 8191
    (tree, _), spreads = found.sums.trees, []
    for counts, place in zip(leaves, tree.leaf[tree.tree.leaves], strict=True):
        entries = found.coarse.values[place : place + 3]
        first, second, total = (entries >> 3).tolist()
        exact = [Fraction(count, sum(counts)) for count in counts]
        assert (entries & 7).tolist() == [0, 1, 4 + 2] and all((share * total).denominator == 1 for share in exact)
        errors = np.array([first, second, 8191 - first - second]) - 8191 * np.array(exact)
        assert abs(errors[:2]).max() <= 0.5
        spreads.append(np.ptp(errors))
    assert found.coarse.slack == math.ceil(2 * max(spreads))


def test_bytes_of_leaves_and_of_a_table_for_the_assembly() -> None:
    found = compiled(SMALL, (0, 0.5, [301, 0, 200], [0, 1, 0]))
    leaves = encode_leaves(found.sums)
    quarters = bytes([4 + 2, 192, 4, 1 << 3 | 4 | 1])
    large = bytes([4 + 0, 256 * 301 // 501, 128 + 3, 501 - 384, 4 | 2, 128 + 1, 200 - 128])
    assert {*leaves.records.values()} == {b"\0", b"\1", quarters, large} and leaves.are_fractions
    nodes = Nodes(leaves, found.splits.input, 2)
    data, places = nodes.write(found.sums.trees[0], [4])
    assert data == bytes([8 + 2, 4, 3000 % 256, 3000 // 256]) + quarters + b"\0\0"
    assert (places, nodes.reach) == ({4: 0, 5: 4, 6: 8}, 510)


def test_bytes_of_the_assembly() -> None:
    """An instruction takes 3 bytes, a small number 2 and a large one 7. The limit 5 is part of its branch."""
    found = compiled(*[SMALL] * 12, layout="code", target="esp32s3")
    tree, nodes = found.sums.trees[0], found.paths.nodes
    paths = Paths(nodes, [])
    assert paths.sizes(tree).tolist() == [6, 2, 9, 2, 13, 6, 2]
    paths.add(tree, ())  # the last leaf is a branch back to the vote of the first one
    paths.add(tree, {2})  # a gap of 1, and again a branch back
    assert (paths.tree_bytes, paths.code_bytes) == ([6 + 3 + 9 + 3 + 13 + 5 + 4, 1 + 6 + 5 + 16], 39 + 12)
    assert paths.blocks == pytest.approx([1 + 0.1 + 0.08, 1 + 0.6 + 0.4])  # the third split crosses a line
    assert found.paths.held == [100]  # 3000 is compared in a tenth of the trees that are asked
    assert fitting._costs(found.sums, paths)[0].cheapest(1e6).code_bytes == 40 + 4
    assert found.code_bytes + found.flash_bytes == sum(found.paths.tree_bytes) + 560 + 3 * 36 + 12 * 8
    assert fitting._budget(found.sums, nodes) == 36 * 8 + 1000 + 12 * 10 - 3.3 * 36
    limit = found.code_bytes + found.flash_bytes
    whole, cut = (fitting.assemble(found.sums, found.splits, most) for most in (limit, limit - 1))
    assert whole.lines == found.paths.lines and limit - 30 < cut.code_bytes + len(cut.table) < limit
