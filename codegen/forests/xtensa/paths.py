"""Write the frequent paths of trees as instructions; routines.py has what they jump to, and names the registers.

Places are estimates, which only choose between equal ways: the assembler lengthens a branch that does not reach.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.layout import Numbered, lines_touched
from gossamer.codegen.forests.splits import Input
from gossamer.codegen.forests.trees import Tree
from gossamer.codegen.forests.xtensa.nodes import Nodes, limits

IN_BRANCH: Final = frozenset({-1, 0, 1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 16, 32, 64, 128, 256})  # limits that one holds
EXIT_BYTES: Final = 6
_BRANCH_BYTES: Final = 120  # how far one surely reaches
_MOVI: Final = range(-2048, 2048)  # other numbers are a word of their own
_SHORT_MOVI: Final = range(-32, 96)
_TABLE: Final = 1 << 32  # where the table lies, to count cache lines


def load_feature(input_: Input, base: str, number: int) -> list[str]:
    """Return what loads a feature into v."""
    if input_ is Input.INT16:
        return [f"l16si %[v], {base}, {2 * number}"]
    return [f"l8ui %[v], {base}, {number}", *["sext %[v], %[v], 7"] * (input_ is Input.INT8)]


def _movi_bytes(number: int) -> int:
    return 2 if number in _SHORT_MOVI else 3 if number in _MOVI else 7


@dataclass(eq=False)
class Paths:
    """Collect the code and the table of trees, one after the other."""

    nodes: Nodes
    held: Sequence[int]  # limits that the registers k0, k1, ... hold
    lines: list[str] = field(default_factory=list)
    code_bytes: int = 0
    table: bytearray = field(default_factory=bytearray)
    trees: list[Tree] = field(default_factory=list)
    tree_bytes: list[int] = field(default_factory=list)
    blocks: list[float] = field(default_factory=list)  # cache lines that each tree touches, on average
    _base: int = 0  # the place in the table that the register `base` points to
    _jumps: dict[int, int] = field(default_factory=dict)  # class -> the place of the last jump to its vote

    def sizes(self, tree: Numbered) -> NDArray[np.int64]:
        """Estimate the code of each node."""
        compare = 3 * len(load_feature(self.nodes.input, "", 0)) + 3
        free = IN_BRANCH.union(self.held)
        splits = [compare + (0 if limit in free else _movi_bytes(limit)) for limit in limits(tree).tolist()]
        mixed = 10 if self.nodes.leaves.in_code else EXIT_BYTES
        return np.select([tree.leaf < 0, self.classes(tree) < 0], [np.array(splits), mixed], 2)

    def stays_in_table(self, tree: Numbered) -> NDArray[np.bool_]:
        """Tell for each node whether it is a leaf that code only points to."""
        return (tree.leaf >= 0) & (self.classes(tree) < 0) & (not self.nodes.leaves.in_code)

    def classes(self, tree: Numbered) -> NDArray[np.int64]:
        """Return the class of each leaf that has only one; -1 for other nodes."""
        records = [self.nodes.leaves.records.get(leaf, b"") for leaf in tree.leaf.tolist()]
        return np.array([record[0] if len(record) == 1 else -1 for record in records])

    def add(self, tree: Numbered, exits: Collection[int]) -> None:
        """Write a tree as code down to some nodes, and their subtrees as table."""
        nodes, kinds, limit = tree.tree, self.classes(tree).tolist(), limits(tree).tolist()
        order, stays = _above(tree, exits), self.stays_in_table(tree)
        tabled = [node for node in order if node in exits or stays[node]]
        data, places = self.nodes.write(tree, tabled)
        start, before = len(self.table), self.code_bytes
        spans: list[list[int]] = [[] for _ in kinds]
        for node, place in places.items():
            spans[node].append(_TABLE + start + place)
        sizes = np.where(np.isin(np.arange(len(kinds)), order), self.sizes(tree), 0)
        sizes[tabled] = EXIT_BYTES
        below = nodes.summed(sizes)

        def write(node: int) -> None:
            spans[node] += [self.code_bytes, self.code_bytes + int(sizes[node]) - 1]
            if kinds[node] >= 0:
                self._vote(kinds[node])
                return
            if node in exits or tree.leaf[node] >= 0:
                in_code = self.nodes.leaves.in_code
                self._movi("n", start + places[node] - self._base if node in places else in_code[tree.leaf[node]])
                self._put("j .Lwalk%=" if node in exits else "j .Lmixed%=")
                return
            left, right = int(nodes.left[node]), int(nodes.right[node])
            self._put(*load_feature(self.nodes.input, "%[x]", self.nodes.first_feature + nodes.feature[node]))
            for leaf, other in (left, right), (right, left):
                if self._is_near(kinds[leaf]):
                    spans[leaf].append(self._jumps[kinds[leaf]])
                    self._branch(limit[node], f"{kinds[leaf]}b", if_below=leaf == left)
                    write(other)
                    return
            # The shorter side follows, for the branch to reach over it. If it cannot, the rarer side takes the jump.
            is_far = min(below[left], below[right]) > _BRANCH_BYTES
            first, second = sorted((left, right), key=lambda side: -nodes.cover[side] if is_far else below[side])
            label = f".L{len(self.lines)}_%="
            self._branch(limit[node], label, if_below=second == left)
            self.code_bytes += 3 * int(is_far)
            write(first)
            self.lines.append(f"{label}:")
            write(second)

        self._begin(data)
        write(0)
        self.trees.append(nodes)
        self.tree_bytes.append(self.code_bytes - before + len(data))
        self.blocks.append(lines_touched(nodes, spans))

    def _begin(self, data: bytes) -> None:
        """Begin a tree, and move `base` on if a number in an instruction would not reach its table."""
        self.code_bytes += -self.code_bytes % 4
        self.lines += [".balign 4", f".Ltree{len(self.trees)}_%=:"]
        step = min(127, (len(self.table) - self._base - _MOVI.start) // 256) * 256
        self.table += data
        if len(self.table) - self._base not in _MOVI:
            self._put(f"addmi %[base], %[base], {step}")
            self._base += step

    def _vote(self, kind: int) -> None:
        self._jumps[kind] = self.code_bytes
        self._put(f"{kind}: j .Lclass{kind}_%=")

    def _is_near(self, kind: int) -> bool:
        return kind in self._jumps and self.code_bytes - self._jumps[kind] <= _BRANCH_BYTES

    def _branch(self, limit: int, label: str, *, if_below: bool) -> None:
        name = "blt" if if_below else "bge"
        if limit in IN_BRANCH:
            self._put(f"{name}i %[v], {limit}, {label}" if limit else f"{name}z %[v], {label}")
        elif limit in self.held:
            self._put(f"{name} %[v], %[k{self.held.index(limit)}], {label}")
        else:
            self._movi("t", limit)
            self._put(f"{name} %[v], %[t], {label}")

    def _movi(self, register: str, number: int) -> None:
        self.lines.append(f"movi %[{register}], {number}")
        self.code_bytes += _movi_bytes(number)

    def _put(self, *lines: str) -> None:
        self.lines += lines
        self.code_bytes += 3 * len(lines)


def _above(tree: Numbered, exits: Collection[int]) -> list[int]:
    """List the nodes from the root down to the exits."""
    found = [0]
    for node in found:
        if tree.leaf[node] < 0 and node not in exits:
            found += [int(tree.tree.left[node]), int(tree.tree.right[node])]
    return found
