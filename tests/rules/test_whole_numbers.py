"""Whole numbers give Python's values or stop at their line, as Python, as C, and on an emulated processor."""

from __future__ import annotations

import math
import textwrap
from types import SimpleNamespace

import numpy as np
import pytest

import gossamer as gs
from gossamer.native import available
from gossamer.rules import RulesError, RulesFaultError, load
from gossamer.spec.constants import RULES_FAULTS
from tests.rules.native import Native
from tests.rules.test_random_programs import C_FACTS, FACTS, memory, python_node

needs_compiler = pytest.mark.skipif(not available(), reason="no C compiler here")

HEAD = """import math
import numpy as np
from gossamer.rules import Rules, below, f32, kept, mul_div, option, u16, u32
TABLE = np.array([5, -2**40, 7])
class Mine(Rules):
    case, zero, big, down = option(u32, 0), option(u32, 0), option(u32, 2**32 - 1), option(int, -7)
    low, high, count, best = kept(u32), kept(u32), kept(u32), kept(int, -1)
    word, votes, small = kept(u32, 2**31), kept(int, -2, 3), kept(u16, 0, 2)
    def own_weight(self, others):
        return 1.0
    def keep(self, value):
        self.low, self.high = value & 0xFFFFFFFF, value >> 32 & 0xFFFFFFFF
    def less(self, a: u32, b: u32) -> u32:
        return a - b
"""
# With round = 2, peers = 3 and nodes = 9. The last of the lines between `; ` is the value.
VALUES = """
(self.round - 3) % self.nodes
(self.round - 9) // self.peers * 10 + self.nodes % -4 + 100 * (self.nodes // self.down)
int(self.round > self.peers - 10) + 2 * int(self.round - 3 < 0)
self.big * 2654435761 % 2**32 + (self.big * self.big * 5 & 0xFFFFFFFF) + (self.big << 40 & (1 << 48) - 1)
self.big * 2**30 // -self.nodes + self.big * 2**30 % -1000003
(self.down >> 1) + (self.down << 40) + (self.down >> 70) + ~self.round + (self.down ^ 5 | 2)
-(2**62) * self.round + self.zero
abs(self.down) + max(0, self.round - 5) + min(self.down, self.big) + self.down**self.peers
self.less(self.round, self.big)
int(-2.5 * self.peers) + math.floor(-0.1 * self.peers) + round(self.down / 2) + int(-3.0 * 2**40 * self.round)
int((self.big + 2 - self.big) / 2) + int(f32(self.big * 4 + 1029))
int(2 ** (self.round - 4) * 8.0) + int(2**-self.round * 8)
self.count -= 1; self.best *= 5; self.votes[-1] -= 3; self.count + self.best + self.votes[2]
t = 0; for i in range(self.peers, self.down, -4): t = 10 * t + i; t
t = 0; for i in range(self.down, self.round - 5): t = 10 * t + i; t
t = 0; for j in range(-2, self.peers): t += len(np.arange(self.peers - j).copy()[:j].copy()); t
sum([i for i in range(-3, self.peers)]) + len([i for i in range(self.peers - 9)])
np.sum(np.sign(TABLE - 5) * np.floor(TABLE)) % 1000
TABLE[self.round - 4] + TABLE[-self.best] + np.sort(TABLE - self.big)[1] + np.argsort(-TABLE)[0]
self.votes[1] = 4; self.votes[0] = 1; self.votes.sort(); self.votes[0] * 10 + np.argsort(-self.votes)[0]
np.sum((np.arange(-2, 4) * -1.5).astype(int) * np.arange(6)[(np.arange(6) - 1) % 6 - 6])
""".strip().splitlines()
FAULTS = {
    "self.round // self.zero": "ZERO",
    "self.down % self.zero": "ZERO",
    "int(self.round / self.zero)": "ZERO",
    "mul_div(self.round, 2, self.zero)": "ZERO",
    "len(np.arange(3) % self.zero)": "ZERO",
    "self.round // self.zero + self.big**self.nodes": "ZERO",
    "self.big**self.nodes + self.round // self.zero": "RANGE",
    "self.big * self.big": "RANGE",
    "2**62 * self.round": "RANGE",
    "2**62 + 2**61 * self.round": "RANGE",
    "-(2**62) * self.round - 1": "RANGE",
    "-(2**62) * self.round // self.best": "RANGE",
    "self.big << 32": "RANGE",
    "self.big >> self.down": "RANGE",
    "self.round**self.down": "RANGE",
    "mul_div(self.big, self.round, 1)": "RANGE",
    "u32(self.down)": "RANGE",
    "np.sum(np.full(3, 2**62) + self.zero)": "RANGE",
    "len(np.full(2, self.big) * self.big)": "RANGE",
    "self.word += self.big; 0": "RANGE",
    "self.word -= self.big; 0": "RANGE",
    "self.best = self.big; 0": "RANGE",
    "self.small[0] = self.down; 0": "RANGE",
    "self.small[:] = TABLE[1:]; 0": "RANGE",
    "self.votes[self.down]": "INDEX",
    "self.votes[self.big + 1]": "INDEX",
}
CASES = [*VALUES, *FAULTS]


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    lines = ["def see_loss(self, loss):"]
    for number, case in enumerate(CASES):
        *statements, value = case.split("; ")
        body = [*statements, f"self.keep({value})"]
        lines += [f"    if self.case == {number}:", *(f"        {line}" for line in body)]
    path = tmp_path_factory.mktemp("whole") / "mine.py"
    path.write_text(HEAD + textwrap.indent("\n".join(lines), "    ") + "\n", "utf-8")
    return load(f"{path}:Mine")


def in_plain_python(case):
    facts = {"round": 2, "peers": 3, "nodes": 9, "zero": 0, "big": 2**32 - 1, "down": -7, "count": 0, "best": -1}
    this = SimpleNamespace(**facts, votes=np.full(3, -2), less=lambda a, b: a - b)
    scope = {"self": this, "np": np, "math": math, "f32": np.float32, "TABLE": np.array([5, -(2**40), 7])}
    *statements, value = case.split("; ")
    exec("\n".join(statements), scope)
    return int(eval(value, scope))


def outcome(program, case):
    """Return the fault of a case in the numpy engine, and its node."""
    node = python_node(program, {"case": CASES.index(case)})
    try:
        node.call("see_loss", 0.0)
    except RulesFaultError as fault:
        return (fault.name, fault.where), node
    return None, node


@pytest.mark.parametrize("case", VALUES)
def test_a_value_is_pythons(program, case):
    fault, node = outcome(program, case)
    kept = node.kept()
    assert (fault, int(kept["high"]) << 32 | int(kept["low"])) == (None, in_plain_python(case) % 2**64)


@pytest.mark.parametrize("case", FAULTS)
def test_a_fault_names_its_line(program, case):
    (name, where), _ = outcome(program, case)
    assert name == FAULTS[case]
    assert case.split("; ")[0] in program.text.splitlines()[int(where.partition(":")[2]) - 1]


@needs_compiler
def test_the_c_has_the_same_bits_and_faults(program, tmp_path):
    native, w = Native([program], tmp_path, ["-O2"]), np.zeros(FACTS["parameters"], np.float32)
    for number, case in enumerate(CASES):
        native.open(0, program.words(program.values({"case": number}, 40)), C_FACTS, 7, w, w)
        native.lib.bench_see_loss(0, 0.0, 0.0)
        fault, node = outcome(program, case)
        assert native.fault() == (fault and (RULES_FAULTS[fault[0]][0], fault[1])), case
        assert fault or native.kept() == memory(node), case


def written(folder, body):
    (folder / "mine.py").write_text(f"from gossamer.rules import *\nimport numpy as np\nclass Mine(Rules):\n{body}")
    return load("mine.py:Mine", folder)


def test_a_signed_option_takes_what_fits_a_word(program):
    assert program.words(program.values({"down": -(2**31)}, 40))[3] == 2**31
    with pytest.raises(RulesError, match="down = 2147483648 is not of type i32"):
        program.values({"down": 2**31}, 40)


def test_only_an_array_that_may_need_them_takes_64_bits(tmp_path):
    def needed(value):
        found = written(tmp_path, f"    def merge(self):\n        a = {value}\n        self.w[0] = a[0]\n")
        return found.plan({}, **FACTS).temporary_bytes

    assert needed("np.arange(self.parameters) + 1") == 4 * FACTS["parameters"]
    assert needed("np.arange(self.parameters) - 1") == 4 * FACTS["parameters"]
    assert needed("np.arange(self.parameters) - self.round") == 8 * FACTS["parameters"]


def test_whole_numbers_are_packed_as_floats_and_stay_as_they_are(tmp_path):
    body = """    total = kept(int)
    def share(self):
        signs = np.where(np.arange(self.parameters) > 2, -1, 1)
        self.pack(1.0, signs)
        self.total = signs.sum()
"""
    node = python_node(written(tmp_path, body))
    node.connect(SimpleNamespace(received=lambda values, _: values / 2), [])
    node.call("share")
    assert (node.packed[0].values.tolist(), node.kept()["total"]) == ([1.0] * 3 + [-1.0] * 13, -10)


@needs_compiler
@pytest.mark.parametrize("engine", ["numpy", "native"])
def test_a_metric_can_be_negative_but_a_whole_zero_cannot(engine, tmp_path):
    body = """    left, best = kept(u32, 1, metric=True), kept(int, -5, metric=True)
    def share(self):
        self.left -= 1
    def merge(self):
        self.w[:60] = (self.w[:60] * 0.1).astype(int)
"""
    written(tmp_path, body)
    tables = {"experiment": {"nodes": 2, "rounds": 3}, "data": {"set": "digits"}, "model": {"layers": [64, 10]}}
    tables |= {"train": {"batch": 4, "local_steps": 1, "lr": 0.1}, "topology": {"kind": "full"}}
    tables["policy"] = {"name": f"{tmp_path}/mine.py:Mine"}
    run = gs.run(tables, out=tmp_path / "run", engine=engine, show=False)
    assert [run.extra[name][2, 0] for name in ("left", "best")] == [-2, -5]
    assert not np.signbit(run.weights(0)[:60]).any()
