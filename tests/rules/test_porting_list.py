"""The list of what to port names each cause once, and nothing that only follows from another."""

import textwrap

import pytest

import gossamer as gs
from gossamer.rules import RulesError, load
from tests.messages import mentions
from tests.rules.small_runs import SHARE, rule, tables

MERGE = """
def merge(self):
    for m in range(self.messages):
        w, counts = self.message(m)
        self.w = (self.w + w + counts.sum() + self.message(m)[1][0]) / 2
"""
UNDECLARED = f"""
def share(self):
    self.counts = np.zeros(3)
    self.pack(1.0, self.w, self.counts)
    self.counts += 1
{MERGE}"""


def written(folder, body):
    return rule(folder, "class Mine(Rules):" + textwrap.indent(body, "    "))


def problems(folder, body):
    with pytest.raises(RulesError) as refusal:
        load(written(folder, body))
    return refusal.value.problems


def test_an_undeclared_name_is_reported_once_with_a_declaration_that_works(tmp_path):
    (problem,) = problems(tmp_path, UNDECLARED)
    assert problem.text == "self.counts = np.zeros(3)" and "did you mean" not in problem.mend
    load(written(tmp_path, f"\n{problem.mend.partition(': ')[2]}{UNDECLARED}"))


@pytest.mark.parametrize(
    ("value", "declaration"),
    [
        ("0", "kept(int, 0)"),
        ("-0.5", "kept(f32, -0.5)"),
        ("self.round > 2", "kept(bool, False)"),
        ("self.w.sum()", "kept(f32, 0.0)"),
        ("self.w - self.start", 'kept(f32, 0.0, "parameters")'),
        ("np.ones((self.peers, len(self.w)))", 'kept(f32, 1.0, ("peers", "parameters"))'),
        ("np.zeros(2 * self.nodes, dtype=int)", 'kept(int, 0, "2 * nodes")'),
        ("np.zeros(self.round)", "kept(f32, 0.0, SIZE)"),
    ],
)
def test_the_declaration_fits_the_first_assignment(value, declaration, tmp_path):
    (problem,) = problems(tmp_path, f"\ndef share(self):\n    x = self.own\ndef merge(self):\n    self.own = {value}\n")
    assert problem.line == 8 and problem.mend.endswith(f"own = {declaration}")


@pytest.mark.parametrize(
    ("lines", "cause"),
    [
        ("self.pack(1.0, {'w': self.w})", "dicts"),
        ("with np.errstate(): x = 1; self.pack(1.0, self.w, self.w)\ny = x + 1", "`with`"),
        ("import math as m\nself.pack(1.0, self.w, m.sqrt(2.0))", "`import`"),
        ("def twice(x): return 2 * x\nself.pack(1.0, twice(self.w), self.w)", "`def`"),
        ("u, s = np.linalg.qr(self.w)\nq, r = np.linalg.qr(u)\nself.pack(1.0, u, s)", "np.linalg.qr"),
        ("x = 0\nx = set()\nx.add(1)\nself.pack(1.0, self.w, x[0])", "`set`"),
        ("self.pack(self.rouns, self.w, self.w * self.rouns)", "did you mean `rounds`"),
        ("x = self.model(self.w)\nself.pack(1.0, self.model.weight.data, x)", "engine torch"),
    ],
)
def test_what_follows_from_a_mistake_is_left_out(lines, cause, tmp_path):
    (problem,) = problems(tmp_path, f"\ndef share(self):\n{textwrap.indent(lines, '    ')}{MERGE}")
    assert cause in str(problem)


def test_a_mistake_of_the_receiver_is_still_named_if_the_pack_is_right(tmp_path):
    found = problems(tmp_path, f"\ndef share(self):\n    self.pack(1.0, self.w)\n    x = {{}}{MERGE}")
    causes = "dicts", "one array", "is not an array"
    assert [mentions(str(one), word) for one, word in zip(found, causes, strict=True)] == [True] * 3


@pytest.mark.long
def test_check_returns_the_list_for_a_class_from_python():
    class Drafted(gs.rules.Rules):
        def __init__(self):
            self.steps = 0

        def share(self):
            self.steps += self.round < 2
            self.pack(1.0)

        def loss(self, model, x, y):
            return model(x).sum()

    pytest.importorskip("torch")
    experiment = gs.check(tables("dpsgd") | {"policy": Drafted})
    first, second = experiment.obstacles
    assert mentions(first, "steps = kept(int, 0)", "self.steps = 0") and mentions(second, "`loss`", "PyTorch")
    assert mentions(experiment._repr_html_(), "steps = kept(int, 0)", "[experiment]")


def test_a_translated_class_has_no_obstacles(tmp_path):
    assert gs.check(tables(rule(tmp_path, f"class Mine(Rules):{SHARE}"))).obstacles == ()
