"""A loop that runs on arrays leaves what the plain loop leaves, which test_random_programs.py compares with C."""

from __future__ import annotations

import ast
import sys
import textwrap

import numpy as np
import pytest

from gossamer.rules import RulesFaultError, load
from gossamer.rules.python import array_loops
from tests.rules.random_programs import Writer
from tests.rules.test_random_programs import FACTS, LOSSES, memory, python_node

CLASS = """from gossamer.rules import *

class Loop(Rules):
    x, y, n = kept(f32, 1.0, 64), kept(f32, 0.0, 64), kept(u16, 3, 64)
    total, last = kept(f32), kept(u32)

    def see_loss(self, loss):
        t = 0.5
        i = 0
        for i in range(64):
            self.x[i] = f32(i * i % 7) / 3.0 - 1.0
        for i in range(1, 64):
{}
        self.total += t
        self.last = i
"""


@pytest.fixture
def on_arrays(monkeypatch):
    """List the loops that ran on arrays."""
    ran, finish = [], array_loops._Run.finish
    monkeypatch.setattr(array_loops._Run, "finish", lambda run: ran.append(run) or finish(run))
    monkeypatch.setattr(sys, "gettrace", lambda: None)
    return ran


def outcome(program, losses):
    node = python_node(program)
    for loss in losses:
        node.begin(success=loss)
        try:
            node.call("see_loss", loss)
            yield memory(node), node.rate.tobytes(), node.steps_taken
        except RulesFaultError as fault:
            yield memory(node), fault.name, fault.where


def compare(path, name, monkeypatch, losses=(1.5,)):
    program = load(f"{path}:{name}")
    monkeypatch.setattr(array_loops, "FEWEST_LANES", 2**32)
    expected = list(outcome(program, losses))
    monkeypatch.setattr(array_loops, "FEWEST_LANES", 1)
    assert list(outcome(program, losses)) == expected, path.read_text()
    return expected


@pytest.mark.long(after=15)
@pytest.mark.parametrize(
    ("independent", "body"),
    [
        (True, "self.y[i] = self.x[i - 1] + self.x[63 - i]"),
        (True, "t += self.x[i] * 1e7 + 0.1"),  # the order of this sum shows in its bits
        (True, "self.total -= exp(self.x[i])"),
        (True, "if self.x[i] > 0.0:\n    t = self.x[i] + f32(i)\n    self.y[i] = t"),
        (True, "if i > 64:\n    t = 2.0"),
        (True, "self.n[i] = (i * 5000 + self.n[i]) & 0xFFFF"),
        (True, "self.y[0 - i] = self.x[i - 64] * ((2 - i) // 3)"),
        (True, "if i < 63 and self.x[i + 1] > 0.0:\n    self.y[i] = 1.0"),
        (True, "self.y[i] = self.x[i + 1] if i < 63 else max(0.0 / self.y[0], t)"),
        (True, "self.y[(5 * i) % 64] += f32(below(i << 26, 9))"),
        (False, "self.x[i] += self.x[i - 1]"),
        (False, "self.x[i - 1] = self.x[i]"),
        (False, "self.y[i // 2] += self.x[i]"),
        (False, "self.x[i] *= self.x[5]"),
        (False, "t += self.x[i]\nself.y[i] = t"),
        (False, "if self.x[i] > 0.0:\n    t = self.x[i]\nself.y[i] = t"),
        (False, "self.total = self.x[i]"),
        (False, "self.y[i] = 2.0\nself.x[i] = self.y[i + 1]"),  # ends with a fault, halfway through its last iteration
    ],
)
def test_only_independent_iterations_run_on_arrays(independent, body, tmp_path, monkeypatch, on_arrays):
    path = tmp_path / "loop.py"
    path.write_text(CLASS.format(textwrap.indent(body, " " * 12)))
    compare(path, "Loop", monkeypatch)
    assert len(on_arrays) == 1 + independent


def test_arrays_that_overlap_are_dependent():
    loop = array_loops.ArrayLoop.of(ast.parse("for i in range(n): a[i] = b[i]").body[0], {})
    both = np.arange(65, dtype=np.float32)
    assert loop([64], {"a": both[1:], "b": both[:-1]}) is None
    assert both.tolist() == list(range(65))


class LoopWriter(Writer):
    """Write programs that fill their arrays in loops, and use no helper."""

    def helper(self, name):
        pass

    def statement(self, names, depth, loop):
        names = names | {"i": "u32", "v": "f32"}
        self.put(depth, "for i in range(len(self.wide)):")
        self.put(depth + 1, f"v = self.w[i % {FACTS['parameters']}]")
        self.put(depth + 1, f"if {self.expr('bool', names, 2, quiet=True)}:")
        self.put(depth + 2, f"self.wide[i] = {self.expr('f32', names, 3, quiet=True)}")
        self.put(depth + 1, f"self.whole[i] = (self.whole[i] + {self.expr('u32', names, 3, quiet=True)}) % 2**32")


@pytest.mark.long
def test_random_expressions(tmp_path, monkeypatch, on_arrays):
    for seed in range(16):
        arrays = "    wide, whole = kept(f32, 0, 35), kept(u32, 0, 35)\n    ends ="
        path = tmp_path / f"r{seed}.py"
        path.write_text(LoopWriter(seed).text().replace("    ends =", arrays))
        compare(path, "Random", monkeypatch, LOSSES[:4])
    assert len(on_arrays) > 80
