"""What a node does for a class: arrays by peer, gaps, fields, the queue, parts and lies."""

from __future__ import annotations

import numpy as np
import pytest

import gossamer as gs
from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.experiment import load_experiment
from gossamer.experiment.unstated import former_defaults
from gossamer.native import available
from gossamer.rules import RulesFaultError, load
from gossamer.runs.studying import run_trial
from tests.conformance.test_equal import first_difference, run
from tests.rules.test_learning import HEAD, job_of, rows_of

ENGINES = ("numpy", "native") if available() else ("numpy",)
GOSSIP = """
    def share(self):
        self.pack(1.0)
        self.send_all()
"""
# One class for several tests, since each class is compiled.
SEEN = """
    by_peer, columns = kept(f32, 1.0, "peers"), kept(f32, 2.0, (2, "peers + 1"))
    places, cells, degree, heard_from = (kept(f32, metric=True) for _ in range(4))
    gaps, values, fields, told, moved = (kept(f32, metric=True) for _ in range(5))
    own = scratch(f32, "parameters")
    def see_gradient(self):
        before, w = self.gradient, self.w
        self.w = 0 * w
        self.compute()
        self.moved = abs(self.gradient - before).max()
        self.w, self.gradient = w, before
    def share(self):
        self.rank()
        self.own = 5.0
        self.pack_units(0, 0, 3, -2.0, self.own)
        self.send_all()
    def heard(self, place, field):
        self.told = field
    def merge(self):
        self.places, self.cells, self.degree = self.by_peer.sum(), self.columns.sum(), self.peers
        self.heard_from, self.values, self.fields = 0.0, 0.0, 0.0
        for m in range(self.messages):
            self.heard_from += self.by_peer[self.sender(m)]
            self.gaps += abs(self.message(m)[3:]).sum()
            self.values += self.message(m)[:3].sum()
            self.fields += self.field(m)
"""


def seen(folder, rules=SEEN, **changes):
    """Return the metrics of each round as columns, which all engines agree in."""
    job = job_of(folder, rules, **changes)
    first, *others = (run(job, engine, folder) for engine in ENGINES)
    assert all(first_difference(first, other) is None for other in others)
    return [{name: [row["extra"][name] for row in rows] for name in rows[0]["extra"]} for rows in first], first


@pytest.fixture(scope="module", params=["joined", "independent"])
def star(request, tmp_path_factory):
    return seen(tmp_path_factory.mktemp("star"), policy={"frames": request.param})[0][-1]


@pytest.mark.long(after=1)
def test_an_array_by_peer_has_this_nodes_length(star):
    assert (star["places"], star["cells"]) == ([3, 1, 1, 1], [16, 8, 8, 8])


def test_the_gaps_in_a_part_of_a_classs_own_array_are_zeros(star):
    assert (star["gaps"], star["values"]) == ([0] * 4, [45, 15, 15, 15])


def test_a_class_receives_a_negative_field(star):
    assert (star["fields"], star["told"]) == ([-6, -2, -2, -2], [-2] * 4)


def test_a_name_keeps_the_gradient_that_compute_replaces(tmp_path):
    rounds, rows = seen(tmp_path)
    assert min(rounds[-1]["moved"]) > 0
    plain = rows_of(tmp_path, GOSSIP + "    def merge(self): pass")
    assert [row["weights_crc"] for row in rows[-1]] == [row["weights_crc"] for row in plain[-1]]


def test_so_does_an_argument_in_a_class_without_array_operations(tmp_path):
    rules = """
    moved = kept(f32, metric=True)
    def compare(self, before: Array[f32]):
        self.w[self.parameters - 1] += 1.0
        self.compute()
        self.moved = abs(self.gradient[self.parameters - 1] - before[self.parameters - 1])
    def see_gradient(self): self.compare(self.gradient)"""
    assert min(seen(tmp_path, rules + GOSSIP)[0][-1]["moved"]) > 0


def test_an_array_by_peer_follows_a_changing_graph(tmp_path):
    graph = {"kind": "erdos_renyi", "probability": 0.5, "redraw": True}
    rounds, _ = seen(tmp_path, topology=graph, experiment={"rounds": 4, "nodes": 5})
    assert len({tuple(one["degree"]) for one in rounds}) > 1
    assert all(one["places"] == one["degree"] for one in rounds)


@pytest.mark.long
def test_on_a_directed_graph_senders_have_elements_only_in_a_class_that_meets_them(tmp_path):
    ring = {"topology": {"kind": "exponential", "one_peer": True}, "experiment": {"rounds": 1}}
    (found,), _ = seen(tmp_path, **ring)
    assert (found["degree"], found["places"], found["heard_from"]) == ([1] * 4, [2] * 4, [1] * 4)
    blind = """
    by_peer, places = kept(f32, 1.0, "peers"), kept(f32, metric=True)
    def begin_round(self): self.places = len(self.by_peer)"""
    assert seen(tmp_path, blind + GOSSIP, **ring)[0][0]["places"] == [1] * 4
    hears = "\n    def heard(self, place, field): self.by_peer[place] = field"
    assert seen(tmp_path, blind + hears + GOSSIP, **ring)[0][0]["places"] == [2] * 4


def node_of(folder, rules, peers=1):
    (folder / "mine.py").write_text(HEAD + rules)
    node = load("mine.py:Mine", folder).node({}, nodes=4, peers=3, parameters=4, rounds=2, seed=0, id=0)
    node.begin(peers=peers, round=0, w=(w := np.ones(4, np.float32)), start=w.copy())
    return node, w


def test_a_checkpoint_has_room_for_the_most_peers(tmp_path):
    rules = """
    by_peer = kept(f32, 1.0, "peers")
    def begin_round(self):
        self.by_peer += 1
        self.w[0] = self.by_peer.sum()"""
    (first, _), (second, w) = (node_of(tmp_path, rules, peers=2) for _ in range(2))
    first.call("begin_round")
    assert first.kept()["by_peer"].tolist() == [2, 2, 1]
    second.call("begin_round")
    second.restore(first.kept())
    second.call("begin_round")
    assert w[0] == 6


def test_the_gaps_in_a_part_of_the_weights_are_the_nodes_own(tmp_path):
    rules = """
    parts = 2
    gap = kept(f32, metric=True)
    def share(self):
        self.pack_part(0, 1.0, self.w)
        self.send_all()
    def merge(self): self.gap = abs(self.message(0) - self.w)[self.parameters // 2 :].sum()"""
    assert seen(tmp_path, rules)[0][-1]["gap"] == [0] * 4


def test_parts_of_both_weights_and_other_arrays_cannot_be_read_with_message(tmp_path):
    rules = """
    parts = 2
    def send_part(self, values):
        self.pack_part(0, 1.0, values)
        self.send_all()
    def share(self):
        self.send_part(2 * self.w)
        {}
    def merge(self):
        for m in range(self.messages): self.w += {}"""
    with pytest.raises(ExperimentError, match=r"mine.py:10: packs parts of both w and other arrays.*use `read`"):
        job_of(tmp_path, rules.format("self.pack_part(1, 1.0)", "self.message(m)"))
    job_of(tmp_path, rules.format("self.pack_part(1, 1.0)", "self.field(m)"))
    job = job_of(tmp_path, rules.format("self.send_part(self.w)", "self.message(m)"))
    for engine in ENGINES:
        with pytest.raises(GossamerError, match=r"mine.py:6: packs parts of both w and other arrays"):
            run(job, engine, tmp_path)


def test_pack_beside_several_parts_is_refused(tmp_path):
    rules = '    pieces = option(u32, 1)\n    parts = "pieces"' + GOSSIP
    job_of(tmp_path, rules)
    with pytest.raises(ExperimentError, match=r"mine.py:6: `pack` would send only the first.*use pack_part"):
        job_of(tmp_path, rules, policy={"pieces": 2})
    with pytest.raises(RulesFaultError, match=r"mine.py:5: `pack` would send only the first"):
        node_of(tmp_path, "    parts = 2" + GOSSIP)[0].call("share")


EVERYBODY, TO_ALL = "everybody = True", "self.pack(1.0); self.send_all()"


@pytest.mark.long(after=3)
@pytest.mark.parametrize(
    ("head", "share", "places"),
    [
        ("", TO_ALL, 2),
        ("", f"{TO_ALL}; {TO_ALL}", 4),
        ("", "self.to_all(); self.to_all(); self.send(0)", 6),
        ("", "for k in range(self.copies): self.to_all()", 6),
        ("", "for k in range(self.round): self.to_all()", 2),
        ("", "for p in range(self.peers): self.pack(1.0); self.send(p); self.send(p)", 4),
        ("", "if self.round: self.to_all()\n        else: self.to_all()", 2),
        ("def answer(self): self.to_all()", TO_ALL, 4),
        ("def answer(self): self.pack(1.0); self.send(0)", TO_ALL, 4),
        ("def most_messages(self): return 3", f"{TO_ALL}; {TO_ALL}", 3),
        (EVERYBODY, TO_ALL, 29),
        (EVERYBODY, "for k in range(self.copies): self.pack(1.0); self.send(below(self.next(), self.peers))", 20),
    ],
)
def test_the_queue_holds_what_the_text_sends(tmp_path, head, share, places):
    rules = f"""
    copies = option(u32, 3)
    {head}
    def to_all(self): {TO_ALL}
    def share(self):
        {share}"""
    graph = {"kind": "full" if head == EVERYBODY else "ring"}
    assert job_of(tmp_path, rules, experiment={"nodes": 30}, topology=graph).config["fifo"] == places


def test_an_eviction_in_lockstep_stops_the_run_unless_the_user_chose_the_queue(tmp_path):
    rules = f"    def share(self):\n        for k in range(self.round + 1): {TO_ALL}"
    job = job_of(tmp_path, rules)
    said = "node 0, round 1: 6 messages arrived in one round, but the queue holds 3; .* `most_messages`"
    with pytest.raises(RunError, match=said):
        gs.run(tmp_path / "experiment.toml", out=tmp_path / "stopped", engine="numpy", show=False)
    assert "6 messages arrived" in run_trial(job.experiment, "sim")
    job_of(tmp_path, rules, policy={"fifo": 3})
    done = gs.run(tmp_path / "experiment.toml", out=tmp_path / "chosen", engine="numpy", show=False)
    assert done.columns["messages_evicted"].sum() == 3


ATTACK = "    def begin_round(self): self.rate = -1.0 if self.lies else 0.1"


@pytest.mark.parametrize(
    ("rules", "changes", "lie"),
    [
        (GOSSIP, {}, "flip"),
        (ATTACK + GOSSIP, {}, "none"),
        (ATTACK + GOSSIP, {"faults": {"liars": 1, "lie": "flip"}}, "flip"),
        (ATTACK, {"policy": {"name": "dpsgd"}, "schedule": {"policy": "mine.py:Mine"}}, "none"),
        (GOSSIP, {"policy": {"name": "clipped_gossip"}}, "flip"),
    ],
)
def test_a_class_that_reads_lies_carries_out_the_only_attack(tmp_path, rules, changes, lie):
    job_of(tmp_path, rules, **{"faults": {"liars": 1}} | changes)
    experiment = load_experiment(tmp_path / "experiment.toml")
    assert experiment.faults.lie == lie
    assert not [warning for warning in experiment.warnings() if "faults.lie:" in warning]
    assert former_defaults(experiment).get("faults.lie", lie) == "flip"
