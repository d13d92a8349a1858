"""Rules that change weights, gradients and merges, held against built-in options and hand computations (numpy)."""

from __future__ import annotations

import textwrap
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy import stats

from gossamer import twin_sim
from gossamer.errors import ExperimentError, GossamerError
from gossamer.rules import RulesError, as_file, c_source, load
from gossamer.timing import Costs, Traffic
from tests.conformance.test_equal import prepare, run

LEARNING = Path(__file__).with_name("learning")
HEAD = "from gossamer.rules import *\nclass Mine(Rules):\n"
METROPOLIS = """
    def share(self):
        self.pack(f32(self.peers))
        for place in range(self.peers): self.send(place)
    def message_weight(self, field): return 1.0 / (1.0 + max(f32(self.peers), field))
    def own_weight(self, others): return 1.0 - others
"""


def tables(**changes: dict[str, Any]) -> dict[str, Any]:
    base = {
        "experiment": {"name": "t", "seed": 3, "nodes": 4, "rounds": 2},
        "data": {"set": "blobs", "test_fraction": 0.01, "validation": 0.02},
        "model": {"layers": [32, 3, 10]},
        "train": {"batch": 4, "local_steps": 2, "lr": 0.1},
        "policy": {"name": "mine.py:Mine"},
        "topology": {"kind": "star"},
    }
    return {name: {**base.get(name, {}), **changes.get(name, {})} for name in {**base, **changes}}


def job_of(folder: Path, rules: str, **changes: dict[str, Any]) -> Any:
    (folder / "mine.py").write_text(HEAD + rules)
    return prepare(tables(**changes), folder)


def rows_of(folder: Path, rules: str, **changes: dict[str, Any]) -> list[list[Any]]:
    return run(job_of(folder, rules, **changes), "numpy", folder)


def crcs(rounds: list[list[Any]]) -> list[int]:
    return [row["weights_crc"] for row in rounds[-1]]


SAME_AS_BUILT_IN = {
    "weight decay": (
        """
    def see_gradient(self):
        for i in range(self.parameters): self.gradient[i] += 0.25 * self.w[i]""",
        {"train": {"weight_decay": 0.25}},
    ),
    "momentum": (
        """
    velocity = kept(f32, 0.0, "parameters")
    def see_gradient(self):
        for i in range(self.parameters):
            self.velocity[i] = 0.5 * self.velocity[i] + self.gradient[i]
            self.gradient[i] = self.velocity[i]""",
        {"train": {"momentum": 0.5}},
    ),
    "a step by hand, with a gradient that is made anew": (
        """
    def see_gradient(self):
        self.gradient[0] = 9.0
        self.targets[0] += 0.0
        self.compute()
        for i in range(self.parameters):
            self.w[i] -= self.rate * self.gradient[i]
            self.gradient[i] = 0.0""",
        {},
    ),
    "the weighted mean": (
        """
    values, total = scratch(f32, "parameters"), scratch(f32, "parameters")
    def weight(self, m: u32) -> f32: return 1.0 / (1.0 + max(f32(self.peers), self.read(m, self.values)))
    def merge(self):
        others = 0.0
        for m in range(self.messages):
            weight = self.weight(m)
            others += weight
        weights = 1.0 - others
        for i in range(self.parameters): self.total[i] = weights * self.w[i]
        for m in range(self.messages):
            weight = self.weight(m)
            weights += weight
            for i in range(self.parameters): self.total[i] += weight * self.values[i]
        for i in range(self.parameters): self.w[i] = self.total[i] / weights""",
        {},
    ),
    "error feedback": (
        """
    error, values = kept(f32, 0.0, "parameters"), scratch(f32, "parameters")
    def share(self):
        for i in range(self.parameters):
            self.error[i] += self.w[i]
            self.values[i] = self.error[i]
        self.pack(f32(self.peers), self.values)
        for i in range(self.parameters): self.error[i] -= self.values[i]
        for place in range(self.peers): self.send(place)""",
        {"policy": {"error_feedback": True}},
    ),
}


@pytest.mark.long
@pytest.mark.parametrize("name", SAME_AS_BUILT_IN)
def test_a_rule_gives_the_bits_of_a_built_in_option(name: str, tmp_path: Path) -> None:
    rules, option = SAME_AS_BUILT_IN[name]
    mine = rows_of(tmp_path, METROPOLIS + rules, policy={"bits": 4})
    theirs = {**option, "policy": {"name": "dpsgd", "bits": 4, **option.get("policy", {})}}
    assert crcs(mine) == crcs(rows_of(tmp_path, "", **theirs))
    if option:
        assert crcs(mine) != crcs(rows_of(tmp_path, "", policy={"name": "dpsgd", "bits": 4}))


def test_a_node_knows_itself_its_peers_and_its_layers(tmp_path: Path) -> None:
    rules = """
    me, last = kept(u32, metric=True), kept(u32, metric=True)
    senders, edges = kept(u32, metric=True), kept(u32, metric=True)
    liar, loss = kept(bool, metric=True), kept(f32, metric=True)
    def share(self):
        self.me = self.node
        self.last = self.peer(self.peers - 1)
        self.liar = self.lies
        self.edges = 1000000 * self.layer_start(1) + 1000 * self.bias_start(1) + self.layer_end(self.layers - 1)
        self.loss = self.validate()
        self.pack(1.0)
        for place in range(self.peers): self.send(place)
    def merge(self):
        self.senders = 0
        for m in range(self.messages): self.senders |= 1 << self.peer(self.sender(m))
"""
    last = rows_of(tmp_path, rules, faults={"liars": 1})[-1]
    told = {name: [row["extra"][name] for row in last] for name in last[0]["extra"]}
    assert (told["me"], told["last"], told["senders"]) == ([0, 1, 2, 3], [3, 0, 0, 0], [0b1110, 1, 1, 1])
    assert told["edges"] == [99_129_139] * 4  # 32 * 3 + 3, then 3 * 10, then 10
    assert sum(told["liar"]) == 1 and told["loss"] == [row["val_loss"] for row in last]


def test_outputs_and_targets_of_a_softmax_regression(tmp_path: Path) -> None:
    """By the biases, the gradient is the mean of outputs minus targets; with no weights the outputs are known."""
    rules = """
    first, ones, slope = kept(f32, metric=True), kept(f32, metric=True), kept(f32, metric=True)
    def begin_round(self):
        for i in range(self.parameters): self.w[i] = 0.0
        self.w[self.bias_start(0) + 1] = 2.0
    def see_gradient(self):
        self.first = self.outputs[11]
        for k in range(len(self.targets)):
            self.ones += self.targets[k]
            self.targets[k] = 0.25 if k % 10 == 1 else 0.0
        self.compute()
        self.slope = self.gradient[self.bias_start(0) + 1]
"""
    changes = {"model": {"layers": [32, 10]}, "train": {"local_steps": 1}}
    told, p = rows_of(tmp_path, rules, **changes)[0][0]["extra"], np.exp(2) / (np.exp(2) + 9)
    assert told == pytest.approx({"first": p, "ones": 4, "slope": p - 0.25}, rel=1e-6)


def test_a_liar_flips_its_own_arrays_unless_the_class_reads_lies(tmp_path: Path) -> None:
    rules = """
    values, heard_ = scratch(f32, "parameters"), kept(f32, metric=True)
    def share(self):
        self.values[0] = 1.0
        self.pack(1.0, self.values)
        for place in range(self.peers): self.send(place)
    def merge(self):
        self.read(0, self.values)
        self.heard_ = self.values[0]
"""
    changes = {"experiment": {"nodes": 2, "rounds": 1}, "faults": {"liars": 1, "lie_factor": 2.0}}
    own = rules.replace("= 1.0", "= 5.0 if self.lies else 1.0")
    for text, expected in ((rules, [-2, 1]), (own, [1, 5])):
        assert sorted(row["extra"]["heard_"] for row in rows_of(tmp_path, text, **changes)[0]) == expected


@pytest.mark.long
def test_normal_numbers_are_normal(tmp_path: Path) -> None:
    rules = """
    drawn = kept(f32, 0.0, 3000)
    def begin_round(self):
        for i in range(3000): self.drawn[i] = self.normal()
"""
    (tmp_path / "mine.py").write_text(HEAD + rules)
    node = load("mine.py:Mine", tmp_path).node({}, nodes=2, peers=1, parameters=1, rounds=1, seed=1, id=0)
    node.begin(round=0)
    node.call("begin_round")
    assert stats.kstest(node.kept()["drawn"], "norm").pvalue > 0.05


def test_a_class_with_the_new_names_keeps_its_meaning(tmp_path: Path) -> None:
    """The CRCs are those of release 62f2f2f."""
    name = f"{LEARNING / 'old_names.py'}:OldNames"
    assert load(name).entries == {"share", "message_weight"}
    assert crcs(rows_of(tmp_path, "", policy={"name": name})) == [1641734658, 4017392300, 245312776, 606454722]


@pytest.mark.long
def test_a_class_with_array_arguments_is_read_without_running_and_from_a_cell(tmp_path: Path) -> None:
    name = f"{LEARNING / 'everything.py'}:Everything"
    ran, read = load(name), load(name, run=False)
    assert c_source(read, None) == c_source(ran, None)
    assert read.plan({}, nodes=2, peers=1, parameters=9, rounds=1).messages == 3
    (tmp_path / "cell.py").write_text(as_file(ran.read.cls))
    assert load("cell.py:Everything", tmp_path).hash == ran.hash


def mistakes() -> list[tuple[int, str]]:
    """Return the number of each mistake in mistakes.py, with the start of the message that its comment gives."""
    lines = enumerate((LEARNING / "mistakes.py").read_text().splitlines(), 1)
    return list(enumerate((f"mistakes.py:{at}: {line.split('  # ')[1]}" for at, line in lines if "  # " in line), 1))


def mistaken_job(mistake: int, folder: Path) -> Any:
    return prepare(
        tables(policy={"name": f"{LEARNING / 'mistakes.py'}:Mistaken", "mistake": mistake})
        | {"time": {"checkpoint_every": 1}},
        folder,
    )


def assert_stops_and_resumes(job: Any, where: str, engine: str, folder: Path, said: str) -> None:
    """Round 0 stands, so a second start goes on from it, and comes to the same line."""
    for committed in (0, 1):
        with twin_sim.open_place(job, where, engine, folder, threads=1) as place:
            assert place.start(committed) == committed
            if not committed:
                place.round(0)
                place.save()
            with pytest.raises(GossamerError) as caught:
                place.round(1)
        assert said in str(caught.value) and "node 1" in str(caught.value)


@pytest.mark.long(after=2)
@pytest.mark.parametrize(("mistake", "said"), mistakes())
def test_a_mistake_names_file_and_line(mistake: int, said: str, tmp_path: Path) -> None:
    assert_stops_and_resumes(mistaken_job(mistake, tmp_path), "sim", "numpy", tmp_path, said)


def test_training_that_diverges_is_no_mistake_of_the_rules(tmp_path: Path) -> None:
    rules = SAME_AS_BUILT_IN["weight decay"][0]
    rows = rows_of(tmp_path, rules, train={"lr": 1e30, "local_steps": 4})
    assert all(row["diverged"] for row in rows[-1])


MERGE = "    def merge(self): pass\n"


@pytest.mark.parametrize(
    ("rules", "changes", "said"),
    [
        (MERGE, {"policy": {"robust": "median"}}, "policy.robust: does not apply, because Mine defines its own merge"),
        (MERGE, {"policy": {"merge_momentum": 0.5}}, "policy.merge_momentum: does not apply"),
        (MERGE, {"policy": {"own_weight": 0.5}}, "policy.own_weight: does not apply"),
        ("    def share(self): self.pack(1.0, self.w)", {"policy": {"error_feedback": True}}, "packs its own arrays"),
        ("    def merge(self): x = self.validate()", {"data": {"validation": 0}}, "is 0, but Mine calls validate()"),
        ("    lr = kept(f32, metric=True)\n" + MERGE, {}, "Mine's metric `lr` has the name of an existing column"),
        ("".join(f"    m{i} = kept(u32, metric=True)\n" for i in range(61)) + MERGE, {}, "`m60` is one too many"),
        (
            "    big = kept(f32, 0.0, '1000000 * parameters')\n" + MERGE,
            {},
            "mine.py:3: the class needs 556,000,000 bytes",
        ),
    ],
    ids=range(8),
)
def test_an_option_that_would_have_no_effect_is_refused(rules: str, changes: Any, said: str, tmp_path: Path) -> None:
    with pytest.raises(ExperimentError) as caught:
        job_of(tmp_path, rules, **changes)
    assert said in str(caught.value)


@pytest.mark.parametrize(
    ("rules", "said"),
    [
        ("def answer(self): self.w[0] = 1.0", "answer cannot change the weights"),
        ("def share(self): x = self.gradient[0]", "share cannot use `gradient`; see_gradient can"),
        ("def share(self): x = self.messages", "share cannot use `messages`; merge can"),
        ("def merge(self): self.compute()", "merge cannot use `compute`"),
        ("def merge(self, messages): pass", "does not take the arguments that the node passes; write def merge(self)"),
        ("def see_gradient(self): self.outputs[0] = 1.0", "self.outputs is read-only"),
        ("def merge(self): self.read(0, self.start)", "self.start is read-only"),
        ("def merge(self): self.w[0] += self.read(0, self.w)", "has a side effect in the middle of an expression"),
        ("def share(self): self.rank()\ndef merge(self): x = self.start[0]", "`start` is not available in merge"),
        ("def share(self): x = self.normal() + unit(self.draw(0))", "uses both `normal` and `draw`"),
        ("gradient = kept(f32)\ndef see_gradient(self): pass", "hides the node's `gradient` from see_gradient"),
        ("read = kept(u32)\ndef merge(self): self.read(0, self.w)", "the class's own `read` hides the node's"),
        ("a = kept(f32, 0.0, 2, metric=True)\ndef merge(self): pass", "an array cannot be a metric"),
        ("def f(self, a: Array[f32]): a[0] = 1.0\ndef see_loss(self, loss): self.f(self.w)", "cannot change the we"),
        ("def f(self, a: Array[f32]): a[0] = 1.0\ndef share(self): self.f(self.start)", "is read-only"),
        ("def f(self, a: Array[f32]): self.rank()\ndef share(self): self.f(self.start)", "is overwritten by the rank"),
        ("def f(self, a: Array[u32]): pass\ndef share(self): self.f(self.w)", "is not an array of u32"),
        ("def f(self, a: Array[f32]): a += 1.0\ndef share(self): self.f(self.start[1:])", "read-only"),
        ("def f(self) -> Array[u16]: return self.w\ndef share(self): self.f()", "is not a type that rules support"),
    ],
    ids=range(19),
)
def test_a_mistake_is_found_before_the_run(rules: str, said: str, tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(HEAD + textwrap.indent(rules, "    "))
    with pytest.raises(RulesError) as caught:
        load("mine.py:Mine", tmp_path)
    assert said in str(caught.value)


def test_weights_beside_a_merge_get_a_warning_unless_inherited(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(f"{HEAD}{METROPOLIS}class Heir(Mine):\n{MERGE}class Both(Heir):\n{METROPOLIS}")
    assert load("mine.py:Heir", tmp_path).warnings == ()
    assert [one.what[:26] for one in load("mine.py:Both", tmp_path).warnings] == [
        "`message_weight` has no ef",
        "`own_weight` has no effect",
    ]


def test_a_schedule_cannot_change_the_weights(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(HEAD + "    def begin_round(self): self.w[0] = 0.0")
    with pytest.raises(RulesError, match="mine.py:3.*schedule.*weights"):
        load("mine.py:Mine", tmp_path, "schedule")


def test_the_timing_model_counts_gradients_and_merges_of_rules(tmp_path: Path) -> None:
    rules = """
    def see_gradient(self):
        for i in range(self.parameters): self.gradient[i] = 0.0
        self.compute()
    def merge(self):
        for m in range(self.messages):
            for k in range(self.messages): self.read(k, self.w)
"""
    plain, mine = (Costs.of(job_of(tmp_path, METROPOLIS + more)) for more in ("", rules))
    assert mine.train["score"] == 2 * 139  # two local steps
    assert any(mine.train[name] == 2 * count > 0 for name, count in plain.train.items())
    assert mine.merge(Traffic(merged=3, merges=1), 0)["decode.32"] == 9 * 139
