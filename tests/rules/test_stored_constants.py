"""The copy of a rule file has the values of the constants that only running the file gives."""

from __future__ import annotations

import hashlib
import linecache
import math
import pickle
import subprocess
import sys
from types import ModuleType

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import assumed_by, load_experiment
from gossamer.rules import RulesError, as_file, load
from gossamer.twin_emu.clusters.manifest import _travelling
from tests.rules.copies import copied, only_read, project

HEAD = "import math, pathlib, random\nimport numpy as np\nfrom gossamer.rules import *\n"
CLASS = """class Mine(Rules):
    {inside}
    def share(self):
        self.pack({weight})
        self.send(0)
    def unchecked(self):
        return {read}
"""
DRAWN = "K = np.random.default_rng().random()"
FROM_FILE = "K = np.loadtxt(pathlib.Path(__file__).with_name('k.txt'))[1]"
FACTS = {"nodes": 5, "peers": 4, "parameters": 100, "rounds": 10}


def rules(above="", inside="pass", weight="1.0", read="0", below=""):
    return f"{HEAD}{above}\n{CLASS.format(inside=inside, weight=weight, read=read)}{below}"


def scope(program):
    return program.read.texts[0].scope


def assert_same(found, wanted):
    assert isinstance(found, np.ndarray) == isinstance(wanted, np.ndarray)
    found, wanted = np.asarray(found), np.asarray(wanted)
    assert (found.dtype, found.shape, found.tobytes()) == (wanted.dtype, wanted.shape, wanted.tobytes())


TABLES = [
    ("T = np.eye(2); T[0, 1] = 0.5", np.array([[1, 0.5], [0, 1]])),
    ("T = np.ones((2, 2), 'f4'); np.fill_diagonal(T, 0)", np.array([[0, 1], [1, 0]], "f4")),
    ("T = np.arange(6, dtype='>u2').reshape(2, 3).T.astype('u2')", np.array([[0, 3], [1, 4], [2, 5]], "u2")),
    ("T = np.array([-1, 2]) > 0", np.array([False, True])),
    ("T = np.array([np.nan, -np.inf, -0.0])", np.array([np.nan, -np.inf, -0.0])),
    ("T = [1, 2]; T.append(-3)", [1, 2, -3]),
    ("T = [3, 1, 2]; other = T; other.sort()", [1, 2, 3]),
    ("T = [[1.0, 2.0], [3.0, 4.0]]; list.reverse(T[1])", [[1.0, 2.0], [4.0, 3.0]]),
    ("T = [1, 2]; other = T; other[0] = 1.0", [1.0, 2]),
    ("T = tuple(np.array([0.1, math.inf]))", (0.1, math.inf)),
    ("T = list(np.eye(2, dtype=int))", [[1, 0], [0, 1]]),
    ("T = np.arange(65536.0).reshape(256, 256) / 7", np.arange(65536.0).reshape(256, 256) / 7),
    ("T = [i / 7 for i in range(65536)]; T.reverse()", np.divide(range(65535, -1, -1), 7).tolist()),
]


def cases():
    for text, wanted in TABLES:
        yield pytest.param(text, wanted, id=text, marks=[pytest.mark.long] if "65536" in text else [])


@pytest.mark.parametrize(("text", "wanted"), list(cases()))
def test_a_copy_has_the_tables(text, wanted, tmp_path):
    outside = only_read(copied(tmp_path, rules(text, read="T")))
    assert_same(scope(outside)["T"], wanted)
    assert_same(only_read(copied(tmp_path, rules(inside=text, read="self.T"))).read.cls.T, wanted)


def cell(text):
    linecache.cache["<cell>"] = len(text), None, text.splitlines(keepends=True), "<cell>"
    names = {"__name__": "notebook"}
    exec(compile(text, "<cell>", "exec"), names)
    return names


@pytest.mark.parametrize(("text", "wanted"), list(cases()))
def test_a_class_from_a_notebook_has_the_tables(text, wanted, tmp_path):
    outside = only_read(copied(tmp_path, as_file(cell(rules(text, read="T"))["Mine"])))
    assert_same(scope(outside)["T"], wanted)
    inside = only_read(copied(tmp_path, as_file(cell(rules(inside=text, read="self.T"))["Mine"])))
    assert_same(inside.read.cls.T, wanted)


def test_a_class_from_a_notebook_keeps_its_plain_statements_and_may_take_its_parents_name(tmp_path):
    line = "mu = option(f32, math.sqrt(K) * gossamer.rules.f32(1).item())"
    text = rules("import gossamer.rules\nfrom gossamer.rules.methods import FedProx\nK = 4", line)
    cls = cell(text.replace("Mine(Rules)", "FedProx(FedProx)"))["FedProx"]
    (tmp_path / "cell.py").write_text(written := as_file(cls))
    program = load("cell.py:FedProx", tmp_path)
    assert line in written and "see_gradient" in program.entries and program.options[0].value == 2


def test_only_the_files_own_text_has_the_limit_of_a_rule_file(tmp_path):
    text = rules("K = np.hypot(3, 4)", weight="K")
    copy = copied(tmp_path, text + "#" * (2**20 - len(text)))
    assert copy.stat().st_size > 2**20 and scope(only_read(copy))["K"] == 5


def test_a_class_from_a_notebook_has_its_imports_and_present_values(tmp_path):
    above = "from numpy.linalg import norm as length\nfrom math import tanh\nfrom numpy import abs, linalg\n"
    above += "rng = np.random.default_rng()\nBIG = math.inf"
    inside = "A = rng.random(3); mu = option(f32, float(A[0]), high=2); n = option(u32, 1)\n    B = (1,)"
    read = "np.dot, math.cos, length, tanh, abs, linalg.norm, BIG, self.A, self.B"
    cls = cell(rules(above, inside, "self.mu", read))["Mine"]
    cls.A[1], cls.B = 5.0, np.array([4, 5])
    text = as_file(cls)
    copy = only_read(copied(tmp_path, text))
    names = scope(copy)
    assert "import numpy as np\n" in text and "rng" not in text
    assert (copy.hash, copy.options) == (load(cls).hash, load(cls).options)
    assert (names["length"], names["tanh"], names["abs"], names["BIG"]) == (np.linalg.norm, math.tanh, np.abs, math.inf)
    assert (names["np"].dot, names["math"].cos, names["linalg"].norm) == (np.dot, math.cos, np.linalg.norm)
    assert_same(copy.read.cls.A, cls.A)
    assert_same(copy.read.cls.B, np.array([4, 5]))


@pytest.mark.parametrize(
    "parts",
    [
        {"above": "K = np.linalg.norm([3, 4])", "weight": "K"},
        {"above": "from statistics import mean\nK = mean([4.0, 6.0])", "weight": "K"},
        {"above": "K = 1.0\nfor _ in 'abcd': K += 1", "weight": "K"},
        {"above": "import signal", "weight": "f32(signal.SIG_IGN + 4)"},
        {"inside": "K = np.float32(np.hypot(3, 4))", "weight": "self.K"},
        {"inside": "K = 1.0", "weight": "self.K", "below": "Mine.K = 5.0"},
        {"inside": "K = 5.0", "weight": "self.K", "below": "Mine.K = 5.0"},
        {"inside": "K = np.hypot(3, 4)", "weight": "self.K", "below": "class Mine(Mine):\n    K = np.hypot(3, 4)"},
        {"inside": "K = np.hypot(1, 1)", "weight": "self.K", "below": "class Mine(Mine):\n    K = np.hypot(3, 4)"},
    ],
)
def test_a_copy_has_the_numbers(parts, tmp_path):
    copy = copied(tmp_path, rules(**parts))
    (tmp_path / "plain.py").write_text(rules(weight="f32(1 + 4)" if "signal" in parts["weight"] else "5.0"))
    assert only_read(copy).hash == load(f"{copy}:Mine").hash == load("plain.py:Mine", tmp_path).hash


def test_a_copy_has_the_declarations_and_what_plans_read(tmp_path):
    above = "T = np.eye(3)\nN = [int(T.sum()), 2]\ndef count():\n    return sum(N) + T.shape[0]"
    inside = """parts = len(T); mu = option(f32, float(T.mean()), high=len(T)); seen = kept(u32, 0, T.size)
    assumes = tuple("lockstep".split())
    def most_messages(self):
        return count()"""
    copy = only_read(copied(tmp_path, rules(above, inside).replace("pack(", "pack_part(0, ")))
    plan = copy.plan(copy.values({}, 1), **FACTS)
    assert (plan.parts, plan.kept, plan.messages, assumed_by(copy)) == (3, 36, 8, ("lockstep",))
    assert (copy.options[0].value, copy.options[0].high) == (1 / 3, 3)


@pytest.mark.long
def test_a_long_computation_leaves_the_class_readable(tmp_path):
    copy = copied(tmp_path, rules("K = max(i / 9 for i in range(10**6))", weight="K"))
    assert scope(only_read(copy))["K"] == 111111.0


@pytest.mark.parametrize(
    "parts",
    [
        {"above": "K = math.exp(-1) * np.sqrt(4)\nT = [1, 2]", "weight": "K", "read": "T, np.pi, np.euler_gamma"},
        {"above": "x = np.zeros(3)", "inside": "unread = np.ones(2)", "read": "(lambda x: x)"},
        {"above": "x = np.zeros(3)", "below": "    def begin_round(self):\n        x = 1\n        x += 1"},
        {"above": "T = np.zeros(65537); U = np.zeros((1, 1, 1)); V = np.array(['a'])", "read": "T, U, V"},
        {"below": "class Other(Rules):\n    rows = scratch(f32, ('peers', 2))"},
        {"inside": "k = option(u32, 2)", "below": "@(lambda cls: cls)\nclass Other(Rules):\n    k = option(u32, 2)"},
    ],
)
def test_a_file_that_needs_nothing_is_copied_as_it_is(parts, tmp_path):
    assert copied(tmp_path, rules(**parts)).read_bytes() == (tmp_path / "mine.py").read_bytes()


def test_a_copy_keeps_the_encoding_and_the_line_ends(tmp_path):
    experiment = project(tmp_path, "")
    content = ("# coding: latin-1\n# Müller\n" + rules(DRAWN, weight="K")).replace("\n", "\r\n").encode("latin-1")
    (tmp_path / "mine.py").write_bytes(content.rstrip())
    (tmp_path / "kept").mkdir()
    load_experiment(experiment).kept_in(tmp_path / "kept")
    assert (tmp_path / "kept/mine.py").read_bytes().startswith(content.rstrip())
    assert only_read(tmp_path / "kept/mine.py").hash == load("mine.py:Mine", tmp_path).hash


def test_a_changed_file_of_values_is_noticed_and_a_copy_does_not_need_it(tmp_path):
    (tmp_path / "k.txt").write_text("1 2")
    copy = copied(tmp_path, rules(FROM_FILE, weight="K"))
    before = load_experiment(tmp_path / "own.toml")
    assert load("mine.py:Mine", tmp_path).read is before.policy.program.read
    (tmp_path / "k.txt").write_text("1 3")
    assert scope(load("mine.py:Mine", tmp_path))["K"] == 3
    assert scope(before.policy.program)["K"] == scope(only_read(copy))["K"] == scope(load(f"{copy}:Mine"))["K"] == 2
    (tmp_path / "k.txt").unlink()
    with pytest.raises(RulesError, match="running the file raises"):
        load("mine.py:Mine", tmp_path)


def test_a_changed_table_of_a_module_is_noticed(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "knobs", knobs := ModuleType("knobs"))
    knobs.T = np.array([1.0, 2.0])
    project(tmp_path, rules("import knobs\nK = knobs.T.sum()", weight="K"))
    assert scope(load("mine.py:Mine", tmp_path))["K"] == 3
    knobs.T[0] = 2
    assert scope(load("mine.py:Mine", tmp_path))["K"] == 4


@pytest.mark.parametrize("edit", [lambda text: text.replace("3, 4", "6, 8"), lambda text: f"{text}K = 2 * K\n"])
def test_an_edited_copy_is_not_overridden(edit, tmp_path):
    copy = copied(tmp_path, rules("K = np.hypot(3, 4)", weight="K"))
    copy.write_text(edit(copy.read_text()))
    assert scope(load(f"{copy}:Mine"))["K"] == 10
    with pytest.raises(RulesError, match=r"^mine\.py:4: this needs the file to run"):
        only_read(copy)
    assert scope(only_read(copied(tmp_path, copy.read_text())))["K"] == 10


def with_line(text, line):
    """Add a line to the block, with the checksum that the manual describes."""
    head, _, rest = text.partition("format 1\n")
    checked = f"{rest.rpartition('# end ')[0]}{line}"
    return f"{head}format 1\n{checked}\n# end {hashlib.sha256(checked.encode()).hexdigest()[:16]}\n"


@pytest.mark.parametrize(
    "damage",
    [
        lambda text: text[:-40],
        lambda text: text.replace('"K"', '"L"'),
        lambda text: with_line(text, "# other"),
        lambda text: with_line(text, "# parent os"),
        lambda text: with_line(text, '# value ["file", "K"'),
        lambda text: with_line(text, '# value ["file", "Mine.__init__", 1]'),
        lambda text: with_line(text, '# value ["file", "K", [[[1]]]]'),
        lambda text: with_line(text, '# value ["file", "K", {"dtype": "O", "base64": "AAAAAAAAAAA="}]'),
        lambda text: with_line(text, '# value ["file", "K", {"dtype": "f8", "shape": [2], "base64": "AAAAAAAAAAA="}]'),
        lambda text: with_line(
            text, '# value ["file", "Mine.k", {"declared": {"home": "kept", "type": "f32", "low": ""}}]'
        ),
        lambda text: with_line(text, '# value ["file", "Mine.k", {"declared": {"home": "kept", "type": "f64"}}]'),
    ],
)
def test_a_damaged_block_is_named(damage, tmp_path):
    copy = copied(tmp_path, rules("K = np.hypot(3, 4)", weight="K"))
    copy.write_text(damage(copy.read_text()))
    for run in (False, True):
        with pytest.raises(RulesError, match=r"^mine\.py:13: the parents and values .* are damaged: .*; restore"):
            load(f"{copy}:Mine", run=run)


def test_the_format_is_read_as_documented(tmp_path):
    copy = copied(tmp_path, rules("K = np.hypot(3, 4)", weight="K"))
    text = copy.read_text()
    copy.write_text(with_line(text, '# value ["file", "K", {"dtype": "f4", "base64": "AADAPw=="}]'))
    assert_same(scope(only_read(copy))["K"], np.float32(1.5))
    copy.write_text(text.replace("format 1", "format 2"))
    with pytest.raises(RulesError, match="later release; update gossamer"):
        only_read(copy)


def test_a_file_that_is_only_read_knows_all_of_numpy_and_math(tmp_path):
    above = (
        "from numpy.linalg import norm\nimport numpy.linalg as la\nfrom numpy import *\ntanh = math.tanh\nK = max(2, 3)"
    )
    project(tmp_path, rules(above))
    names = scope(only_read(tmp_path / "mine.py"))
    for stand_in, real in [(names["np"], np), (names["np"].linalg, np.linalg), (names["math"], math)]:
        public = [name for name in vars(real) if not name.startswith("_") and name != "linalg"]
        assert isinstance(stand_in, ModuleType) and all(getattr(stand_in, one) is vars(real)[one] for one in public)
    assert (names["norm"], names["la"].norm, names["tanh"]) == (np.linalg.norm, np.linalg.norm, math.tanh)
    assert (names["where"], names["max"], names["K"]) == (np.where, np.max, 3)


@pytest.mark.parametrize(
    "above",
    [
        "K = math.tanh(1)",
        "K = np.linalg.norm((3, 4))",
        "from numpy import hypot\nK = hypot(3, 4)",
        "K = np.r_[1.0][0]",
        "from numpy import random\nK = random.random()",
        "K = float(bool(np.zeros))",
    ],
)
def test_nothing_more_is_evaluated(above, tmp_path):
    project(tmp_path, rules(above, weight="K"))
    with pytest.raises(RulesError, match="this needs the file to run"):
        only_read(tmp_path / "mine.py")


@pytest.mark.parametrize("change", ["T.sort()", "random.shuffle(T[0])", "T[0][1] = 3", "T[0].append(3)"])
def test_without_stored_values_a_changed_table_is_unknown_but_an_earlier_copy_opens(change, tmp_path):
    project(tmp_path, rules(f"T = [[2, 1], [0, 1]]\n{change}\nK = len(T)", weight="K"))
    names = scope(only_read(tmp_path / "mine.py"))
    assert names["K"] == 2 and not isinstance(names["T"], tuple | list)


@pytest.mark.long
def test_a_drawn_constant_is_the_same_in_other_processes_and_containers(tmp_path):
    text = rules(DRAWN, weight="K", below="class Rate(Rules):\n    def begin_round(self):\n        self.rate = K\n")
    experiment = load_experiment(project(tmp_path, text, '[schedule]\npolicy = "mine.py:Rate"\n'))
    drawn = scope(experiment.policy.program)["K"]
    code = """import pickle, sys
experiment, program = pickle.load(sys.stdin.buffer)
for one in (experiment.policy.program, experiment.schedule.program, program):
    print(one.read.texts[0].scope["K"])"""
    sent = pickle.dumps((experiment, experiment.policy.program))
    said = subprocess.run([sys.executable, "-c", code], input=sent, capture_output=True, check=True).stdout
    assert list(map(float, said.split())) == [drawn] * 3
    ((name, content),) = _travelling(experiment)[1].items()
    (tmp_path / f"there_{name}").write_bytes(content)
    assert scope(load(f"there_{name}:Rate", tmp_path, "schedule"))["K"] == drawn


@pytest.mark.long
def test_a_run_repeats_from_its_folder_but_does_not_resume_with_other_values(tmp_path, capsys):
    (tmp_path / "k.txt").write_text("1 0.25")
    below = "    def message_weight(self, field):\n        return field * self.J\n"
    file = project(tmp_path, rules(FROM_FILE, "J = np.random.default_rng().random()", "K", below=below))
    first = gs.run(file, engine="numpy", out=tmp_path / "first", show=False).folder
    again = gs.run(first / "experiment.toml", engine="numpy", out=tmp_path / "again", show=False).folder
    for name in ("weights.npy", "mine.py"):
        assert (first / name).read_bytes() == (again / name).read_bytes()
    (tmp_path / "k.txt").write_text("1 0.5")
    assert main(["run", str(file), "--out", str(first), "--engine", "numpy", "--resume"]) != 0
    assert "policy.name" in capsys.readouterr().err
