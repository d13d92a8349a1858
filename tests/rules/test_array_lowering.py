"""What rules on arrays are refused, warned of and charged, how much memory they take, and what their C looks like."""

from __future__ import annotations

import re
import sys
import textwrap

import numpy as np
import pytest

from gossamer.rules import RulesError, RulesFaultError, c_source, load
from gossamer.rules.author import Message

HEAD = """import numpy as np
from gossamer.rules import *
TABLE, PAIR, RAGGED, LARGE = np.eye(3), (1.0, 2.0), [[1], [2, 3]], np.zeros(65537)
class Mine(Rules):
    k, counts = option(u32, 3), kept(u32, 0, 4)
    old, rows = kept(f32, 0.0, "parameters"), kept(f32, 0.0, ("peers", "parameters"))
    def norm(self, a: Array[f32]) -> f32: return np.median(a)
    def move(self) -> f32: self.w += 1; return 1.0
    def front(self, a, count=2): return a[:count]
    def merge(self):
"""
FIRST = HEAD.count("\n") + 1
P, PEERS = 100, 4
SIZES = {"nodes": 5, "peers": PEERS, "parameters": P, "rounds": 9}


def loaded(tmp_path, body: str):
    (tmp_path / "mine.py").write_text(HEAD + textwrap.indent(body, " " * 8) + "\n", "utf-8")
    return load("mine.py:Mine", tmp_path)


def node_of(program, **more):
    node = program.node(program.values({}, 9), **SIZES, seed=1, id=0, **more)
    node.begin(peers=PEERS, round=0, w=np.arange(P, dtype=np.float32), start=np.zeros(P, np.float32))
    return node


@pytest.mark.parametrize(
    ("body", "line", "said"),
    [
        ("x = 2 * sorted(self.w)", 0, "does not work by element; write np.array(sorted(self.w))"),
        ("x = sorted(self.w) + sorted(self.w)", 0, "does not work by element"),
        ("x = PAIR * self.rate", 0, "does not work by element"),
        ("x = sorted(self.w)\nx += self.w", 1, "make `x` an array with np.array"),
        ("x = sorted(self.w) > 0", 0, "does not work by element"),
        ("x = sorted(self.w).sum()", 0, "a list has no `sum`"),
        ("x = sorted(self.w, key=abs)", 0, "use np.argsort(keys)"),
        ("x = np.sum(v for v in self.w)", 0, "put it in [ ]"),
        ("x = any(self.normal() > 0 for v in self.w)", 0, "has calls that Python may skip"),
        ("self.pack(1, [1.0, 2.0])", 0, "is a list, not an array"),
        ("self.read(0, self.rows)", 0, "has two dimensions"),
        ("xs = []\nwhile self.k > 0:\n    xs.append(1)", 2, "makes a list grow without a bound"),
        ("xs = []\nys = xs\nxs.append(1.0)\nself.w += len(ys)", 2, "a list that another variable refers to"),
        ("ys = [1.0]\nxs = ys\nxs.append(1.0)", 1, "is not a new list"),
        ("xs = [1.0]\nxs.append(self.w)", 1, "is an array of f32, but `xs` is a list of f32"),
        ("xs = []\nxs.append(self.w)\nself.w += 1\nself.old = xs[0]", 2, "shares its elements"),
        ("x = self.front(self.w)\nx += 1", 1, "a helper's result"),
        ("x = self.front(self.w)\nself.w += 1\nself.old[:2] = x", 1, "a helper's result"),
        ("x = np.roll(self.w, 1)", 0, "write np.concatenate([a[-k:], a[:-k]])"),
        ("part = slice(1, 2)\nx = part", 1, "is a slice, which can only be a whole subscript"),
        ("x = self.front(count=1, a=self.w)", 0, "names its arguments in another order"),
        ("self.read(0, self.rows[:, 0])", 0, "has gaps, so it cannot be passed; write .copy()"),
        ("x = self.rows[:, :2].reshape(-1)", 0, "has gaps, so numpy may or may not copy it"),
        ("x = np.linalg.norm(self.rows, 2)", 0, "is not a value that rules support for `ord`"),
        ("x = np.sum(self.w, axis=1)", 0, "is not a value that rules support for `axis`"),
        ("x = np.sum(self.w, where=self.w > 0)", 0, "do not support the argument `where`"),
        ("x = np.random.rand()", 0, "draw with self.normal()"),
        ("x = max(self.w, 0)", 0, "write np.maximum(a, b)"),
        ("x = self.w[5:1:-1]", 0, "has a step that rules do not support"),
        ("pair = (0, 1)\nx = self.rows[pair]", 1, "is a tuple, not an array"),
        ("x = self.rows[[(0, 1)][0]]", 0, "is a tuple, not an array"),
        ("x = self.rows[self.counts > 0, self.counts]", 0, "has subscripts that rules cannot combine"),
        ("self.rows[:, self.counts] = 0", 0, "is a copy, so assigning to it has no effect"),
        ("x = self.w[self.w]", 0, "is not an array of whole numbers"),
        ("x = self.rows[self.rows > 0]", 0, "picks elements of a matrix by a mask"),
        ("x = -(self.counts > 0)", 0, "has no negative; write ~ or `not`"),
        ("x = (self.w > 0) + (self.w < 0)", 0, "calculates with conditions"),
        ("x = 0 < self.w < 1", 0, "write (a < b) & (b < c)"),
        ("if self.w > 0: return", 0, "write np.any(...) or np.all(...)"),
        ("self.counts += 0.5", 0, "is not a whole number of the array's type"),
        ("x = np.arange(3) - 1\nx[0] = 0.5", 1, "is not a whole number of the array's type"),
        ("self.w = self.rows", 0, "has more dimensions than its target"),
        ("(self.w * 2)[0] = 1", 0, "is a copy, so assigning to it has no effect"),
        ("row = TABLE[0]\nrow += 1", 1, "TABLE is read-only"),
        ("x = self.start[1:]\nx[:] = 0", 1, "self.start is read-only"),
        ("x = self.w if self.k > 0 else self.start\nx *= 2", 1, "self.start is read-only"),
        ("x = RAGGED[0]", 0, "is not a table of numbers"),
        ("x = LARGE[0]", 0, "65,537 values, and the limit is 65,536"),
        ("x = np.zeros(self.round)", 0, "has a length without a bound"),
        ("x = 0\nfor m in range(2):\n    x += self.w", 2, "begin `x` as an array, such as np.zeros_like"),
        ("if self.k > 0:\n    x = self.w\nx += 1", 2, "`x` is not assigned on every path"),
        ("x = self.w\nfor m in range(2):\n    x = np.append(x, 1.0)", 2, "an array grows here without a bound"),
        ("xs = [self.w, self.old]\nself.w += 1\nself.old = xs[0]", 1, "or a reshaped matrix shares its elements"),
        ("xs = [self.w, self.old]\nxs[0] += 1", 1, "or a reshaped matrix shares its elements"),
        ("x = np.array([self.w, self.old * self.move()])", 0, "or a reshaped matrix shares its elements"),
        ("xs = [self.w * 2]\nxs[0] = self.old", 1, "would replace an array in a list"),
        ("self.old[self.w.argmax()] += self.move()", 0, "has a side effect that may change its target"),
        ("x = self.w.min() < self.normal() < 1", 0, "would be called twice here"),
        ("super().merge()", 0, "no base class defines `merge`"),
    ],
)
def test_what_could_differ_from_numpy_is_refused_at_its_line(tmp_path, body, line, said):
    with pytest.raises(RulesError) as error:
        loaded(tmp_path, body)
    (problem,) = error.value.problems
    assert problem.line == FIRST + line and said in str(problem)


@pytest.mark.parametrize(
    ("body", "said"),
    [
        ("x = self.w\nself.w = self.old\nself.old = x", None),
        ("self.w, self.old = self.old, self.w", None),
        ("x = self.w\nself.w[:] = self.old\nself.old = x", None),
        ("x = self.w.copy()\nself.w = self.old\nself.old = x", None),
        ("self.old, self.w = self.w, self.w * 2", None),
    ],
)
def test_a_difference_from_python_that_may_surprise_gets_a_warning(tmp_path, body, said):
    warnings = [str(one) for one in loaded(tmp_path, body).warnings if "nothing calls" not in one.what]
    assert [said in warning for warning in warnings] == ([True] if said else [])


@pytest.mark.parametrize(
    ("body", "floats"),
    [
        ("self.w += self.rate * np.abs(self.w - self.old) / np.linalg.norm(self.old)", 0),
        ("self.rows[self.k] = 0.9 * self.rows[self.k] + self.rows[0]", 0),
        ("self.w[2 : self.k] = 2 * self.w[2 : self.k]", 0),
        ("self.w[self.w < 0] = 0", 0),
        ("self.rows[0] = self.message(0)", 0),
        ("x = self.rows[1:]\nself.w = x.mean(axis=0)", 0),
        ("self.w[1:] = self.w[:-1]", P),
        ("self.w = np.median(self.rows, axis=0)", PEERS),
        ("self.w = np.sort(self.message(0))", P),
        ("x = self.w[: self.k].copy()", 3),
        ("for i in range(0, self.parameters, 8):\n    x = self.w[i : i + 8].copy()", 8),
        ("x = np.zeros(self.parameters // 4 + self.messages)", P // 4 + PEERS),
        ("x = self.w.copy()\nself.old = x\ny = self.w.copy()\nself.old = y", P),
        ("x = self.w.copy()\ny = self.w.copy()\nself.old = x + y", 2 * P),
        ("x = self.w * 2\ny = x[::-1] * 2\nz = y[::-1] * 2\nself.old = z", 2 * P),
        ("x = self.w * 2\nfor m in range(2):\n    self.old += x\n    y = self.w * 3\n    self.old += y", 2 * P),
        ("self.w += self.message(0).sum() + self.message(1).sum()", P),
        ("self.w = sum(self.message(m) * self.field(m) for m in range(self.messages))", 2 * P),
        ("self.w = np.max([self.w] + [self.message(m) for m in range(self.messages)], axis=0)", (PEERS + 1) * P),
        ("self.w += self.norm(self.w)", P),
        ("x = self.w * 2\nfor m in range(9):\n    x = x + self.old\nself.w = x", 2 * P),
        ("x = self.w\nfor m in range(9):\n    y = x * 2\n    self.old += x\n    x = y", 2 * P),
        ("xs = [0.5]\nfor m in range(self.messages):\n    for k in range(2):\n        xs.append(k)", 1 + 2 * PEERS),
        ("for m in range(self.messages):\n    xs = []\n    xs.append(self.w)", P),
        ("x = self.w * 2\nself.w += self.norm(self.w)\nself.old = x", 2 * P),
    ],
)
def test_temporaries_share_memory_unless_they_are_needed_together(tmp_path, body, floats):
    program = loaded(tmp_path, body)
    plan = program.plan(program.values({}, 9), **SIZES)
    assert (plan.temporary_bytes, plan.scratch) == (4 * floats, 4 * floats)


def test_the_plan_names_each_temporary_with_its_line(tmp_path):
    program = loaded(tmp_path, "saved = self.w.copy()\nself.w[np.argsort(saved)[:2]] = 0\nmask = saved > 0")
    plan = program.plan(program.values({}, 9), **SIZES)
    assert plan.temporaries == (
        (f"mine.py:{FIRST}: saved", 400),
        (f"mine.py:{FIRST + 1}: np.argsort(saved)", 400),
        (f"mine.py:{FIRST + 2}: mask", 100),
    )
    assert plan.temporary_bytes == 900


def test_a_temporary_beyond_the_limit_is_named(tmp_path):
    program = loaded(tmp_path, "x = self.w * 2\nsquare = np.outer(self.w, self.w)")
    with pytest.raises(RulesError, match=rf"mine.py:{FIRST + 1}: `square` needs 400,000,000 bytes"):
        program.plan(program.values({}, 9), **SIZES | {"parameters": 10_000})


@pytest.mark.parametrize(
    ("body", "steps"),
    [
        ("self.w += 2 * (self.w - self.old)", P),
        ("x = self.w[:10] * 2\ny = x\ny[0] = 1", 10),
        ("x = self.w.std() + self.w.max()", 3 * P),
        ("x = np.sort(self.w)", 7 * P),
        ("x = [v for v in self.w[:5]]", 10),
        ("print(self.w.sum(), self.w[200:].max())", 0),
    ],
)
def test_steps_are_those_of_the_specification(tmp_path, body, steps):
    node = node_of(loaded(tmp_path, body), prints=True)
    node.call("merge", [])
    assert node.steps_taken == steps


def test_a_message_has_the_nodes_own_weights_where_it_has_no_values(tmp_path):
    node = node_of(loaded(tmp_path, "self.old = self.field(0) * self.message(0)"))
    node.call("merge", [Message(0, np.float32(2), np.full(P, -1, np.float32), np.arange(P) < 2)])
    assert node.kept()["old"][:4].tolist() == [-2, -2, 4, 6]
    with pytest.raises(RulesFaultError, match="there is no such message"):
        node.call("merge", [])


def test_a_debugger_sees_the_authors_lines_and_arrays(tmp_path, capsys):
    body = "head = self.w[:3]\nhead = head * 2\nfor v in head[1:]:\n"
    body += "    print(f'{v} of {head.sum()}', head.shape, head[-2:])"
    node, seen = node_of(loaded(tmp_path, body), prints=True), []

    def trace(frame, event, _):
        if event == "line" and frame.f_code.co_name == "merge":
            seen.append((frame.f_lineno - FIRST, np.copy(frame.f_locals.get("head", [])).tolist()))
        return trace

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        node.call("merge", [])
    finally:
        sys.settrace(before)
    assert seen[:4] == [(0, []), (1, [0, 1, 2]), (2, [0, 2, 4]), (3, [0, 2, 4])]
    assert capsys.readouterr().out == "2.0 of 6.0 (3,) [2. 4.]\n4.0 of 6.0 (3,) [2. 4.]\n"


def test_a_breakpoint_stops_only_in_a_simulation(tmp_path, monkeypatch):
    stops = []
    monkeypatch.setattr(sys, "breakpointhook", lambda: stops.append((frame := sys._getframe(1), frame.f_lineno)))
    program = loaded(tmp_path, "x = self.w[:3] * 2\nbreakpoint()")
    for prints in (False, True):
        node_of(program, prints=prints).call("merge", [])
    ((frame, line),) = stops
    assert (line, eval("np.sum(x)", frame.f_globals, frame.f_locals)) == (FIRST + 1, 6)


def test_a_helper_without_annotations_cannot_call_itself(tmp_path):
    (tmp_path / "mine.py").write_text(HEAD + "        self.down(self.w)\n    def down(self, a): self.down(a[1:])\n")
    with pytest.raises(RulesError, match=f"mine.py:{FIRST + 1}: `down` calls itself"):
        load("mine.py:Mine", tmp_path)


def test_print_shows_lists_as_python_does(tmp_path, capsys):
    node_of(loaded(tmp_path, "print([self.w[:1], 'and', self.w[:2].tolist()])"), prints=True).call("merge", [])
    assert capsys.readouterr().out == "[array([0.], dtype=float32), 'and', [0.0, 1.0]]\n"


def test_a_forgotten_import_of_array_is_named(tmp_path):
    text = HEAD.replace("import *", "import Rules, f32, kept, option, u32") + "        self.w += self.norm(self.w)\n"
    (tmp_path / "mine.py").write_text("from __future__ import annotations\n" + text)
    with pytest.raises(RulesError, match="`Array` is not imported; add: from gossamer.rules import Array"):
        load("mine.py:Mine", tmp_path)


def test_the_c_has_one_loop_for_a_statement_below_the_authors_line(tmp_path):
    lines = ["self.w += TABLE[0, 0] * (self.w - self.old)", "x = [v for v in self.counts]"]
    code = c_source(loaded(tmp_path, "\n".join(lines)), None).partition("policy_merge(")[2]
    assert re.findall(r"(?:/\* (.*) \*/\n)? *for \(", code.partition("\n}")[0]) == lines


def test_a_table_is_constant_in_c(tmp_path):
    code = c_source(loaded(tmp_path, "self.w[:2] = PAIR"), None)
    assert re.search(r"static const float \w+PAIR\[2\] = \{\s+1.0f, 2.0f\};", code)


def test_the_hash_follows_the_meaning_and_the_tables_but_not_the_layout(tmp_path):
    plain = loaded(tmp_path, "self.w[:2] += PAIR").hash
    assert loaded(tmp_path, "# A remark.\n\nself.w[ :2 ] += (PAIR)").hash == plain
    assert loaded(tmp_path, "self.w[:2] -= PAIR").hash != plain
    (tmp_path / "other.py").write_text(HEAD.replace("2.0)", "2.5)") + "        self.w[:2] += PAIR\n")
    assert load("other.py:Mine", tmp_path).hash != plain


def test_super_calls_each_base_in_turn(tmp_path):
    (tmp_path / "mine.py").write_text(
        HEAD
        + "        self.old = self.w + self.norm(self.w)\n"
        + "class Next(Mine):\n    def merge(self): super().merge(); self.old *= 2\n"
        + "    def norm(self, a: Array[f32]) -> f32: return super().norm(a) + 0.5\n"
        + "class Last(Next):\n    def merge(self): super().merge(); self.old += super().move()\n"
    )
    program = load("mine.py:Last", tmp_path)
    node = node_of(program)
    node.call("merge", [])
    assert node.kept()["old"][:2].tolist() == [101, 103]
    assert c_source(program, None).count("static void policy_merge") == 3


def test_the_new_verbs_yield_to_a_classs_own_names(tmp_path):
    (tmp_path / "mine.py").write_text(
        "from gossamer.rules import *\nclass Mine(Rules):\n    message = kept(f32)\n"
        "    def field(self) -> f32: return 4.0\n    def send_all(self): self.message = self.field()\n"
        "    def merge(self): self.send_all()\n"
    )
    node = node_of(load("mine.py:Mine", tmp_path))
    node.call("merge", [])
    assert node.kept()["message"] == 4
