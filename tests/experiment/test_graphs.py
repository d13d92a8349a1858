"""Directed and time-varying graphs, networkx, a single node, and weights per node (docs/experiments/faults.md)."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.runs import driving

PARAMETERS = 30 * 2 + 2
BASE: dict[str, Any] = {
    "experiment": {"nodes": 5, "rounds": 4},
    "data": {"set": "breast_cancer", "test_max": 8},
    "model": {"layers": [30, 2]},
    "train": {"batch": 4, "local_steps": 2, "lr": 0.1},
    "policy": {"name": "topk"},
    "topology": {"kind": "ring"},
}
STILL = {"batch": 1, "local_steps": 1, "lr": 1e-30}  # training changes no weight: what is left is the mixing
UNEVEN = [[0, 1], [1, 2], [2, 3], [3, 4], [4, 0], [0, 2], [0, 3], [3, 2]]  # strongly connected; one link has both ways

PUSH = '''
from gossamer.rules import Rules, f32, kept, scratch


class Push(Rules):
    """Push-sum to all peers; `got` counts what each place sent, and feeds the rate so that places decide bits."""

    mass, arrived, last = kept(f32, 1.0), kept(f32), kept(f32, 1.0)
    got = kept(f32, 0.0, "peers")

    def begin_round(self):
        self.mass += self.arrived
        self.arrived = 0.0
        self.rate = self.first_rate / self.last

    def share(self):
        self.mass = self.mass / f32(self.peers + 1)
        self.pack(self.mass)
        for place in range(self.peers):
            self.send(place)

    def heard(self, place, field):
        self.arrived += field
        self.got[place] += 1.0
        self.last = self.got[place] + f32(place + self.peer(place))

    def message_weight(self, field):
        return field

    def own_weight(self, others):
        return self.mass


class Nudge(Rules):
    values = scratch(f32, "parameters")

    def share(self):
        self.pack(1.0)
        for place in range(self.peers):
            self.send(place)

    def merge(self):
        for m in range(self.messages):
            self.read(m, self.values)
            self.w[0] += self.values[0] / f32(2 + self.sender(m) + 8 * self.peer(self.sender(m)))
'''


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("push.py").write_text(PUSH, "utf-8")


def run(engine: str = "numpy", on: str = "sim", **sections: Any) -> gs.Run:
    return gs.run({**BASE, **sections}, on, engine=engine, show=False)


def starts(nodes: int) -> np.ndarray:
    return np.random.default_rng(1).uniform(1, 2, (PARAMETERS, nodes)).astype(np.float32)


def peers(round_: int = 0, **sections: Any) -> list[list[int]]:
    return [own.tolist() for own in gs.check({**BASE, **sections}).plan().peers(round_)]


def test_one_peer_exponential_graphs_average_exactly_in_log_n_rounds() -> None:
    """Source: Ying and others, "Exponential graph is provably efficient for decentralized deep training", 2021."""
    first, seen = starts(8), []
    experiment = {
        **BASE,
        "experiment": {"nodes": 8, "rounds": 3},
        "model": {"layers": [30, 2], "node_weights": first},
        "train": STILL,
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "exponential", "one_peer": True},
    }
    done = gs.run(experiment, engine="numpy", show=False, callback=lambda view: seen.append(view.weights))
    assert np.allclose(seen[0], (first + np.roll(first, 1, axis=1)) / 2)
    assert np.allclose(seen[2], first.mean(axis=1, keepdims=True))
    assert (done.columns["frames_sent"] == 1).all() and not done.warnings


@pytest.mark.long
def test_push_sum_finds_the_mean_on_an_unbalanced_graph_where_plain_averaging_does_not() -> None:
    first = starts(5)
    common = {
        "experiment": {"nodes": 5, "rounds": 30},
        "model": {"layers": [30, 2], "node_weights": first},
        "train": STILL,
        "topology": {"kind": "file", "links": UNEVEN, "directed": True},
    }
    pushed = run(**common, policy={"name": "push.py:Push"})
    plain = run(**common, policy={"name": "topk", "ratio": 1.0})
    assert pushed.columns["frames_sent"][0].tolist() == [3, 1, 1, 2, 1]
    assert pushed.columns["messages_merged"][0].tolist() == [1, 1, 3, 2, 1]
    assert abs(pushed.weights() - first.mean(axis=1, keepdims=True)).max() < 1e-4
    assert abs(plain.weights() - first.mean(axis=1, keepdims=True)).max() > 1e-2


def test_graphs_take_turns() -> None:
    assert peers(topology={"kind": "ring", "directed": True}) == [[1], [2], [3], [4], [0]]
    assert peers(topology={"kind": "exponential"})[3] == [0, 2, 4]
    Path("a.txt").write_text("1 0\n1 2\n2 1\n")
    Path("b.txt").write_text("3 4\n")
    files = {"kind": "file", "path": ["a.txt", "b.txt"], "directed": True, "every": 2}
    a, b = [[], [0, 2], [1], [], []], [[], [], [], [4], []]
    assert [peers(number, topology=files) for number in range(5)] == [a, a, b, b, a]


def test_a_graph_is_connected_or_not_over_all_its_rounds() -> None:
    def warnings(**topology: Any) -> list[str]:
        return gs.check({**BASE, "topology": {"kind": "file", **topology}}).warnings()

    assert warnings(sequence=[[[0, 1], [2, 3]], [[1, 2], [3, 4]]]) == []
    assert "falls into 2 disconnected parts" in warnings(sequence=[[[0, 1], [2, 3]], [[1, 2]]])[0]
    assert "from node 1 to node 0" in warnings(links=UNEVEN[:4], directed=True)[0]


@pytest.mark.long
def test_networkx_graphs_and_matrices_are_topologies() -> None:
    nx = pytest.importorskip("networkx")
    any_nodes = {"experiment": {"rounds": 4}}
    for graph in (nx.petersen_graph(), nx.gnp_random_graph(7, 0.4, seed=1, directed=True), nx.grid_2d_graph(2, 3)):
        numbered = nx.convert_node_labels_to_integers(graph)
        expected = [sorted(numbered.neighbors(node)) for node in range(len(graph))]
        for form in (graph, nx.to_numpy_array(graph), nx.to_scipy_sparse_array(graph)):
            assert peers(**any_nodes, topology=form) == expected
    assert peers(**any_nodes, topology=nx.Graph([(2, 0), (0, 1), (1, 1)])) == [[1, 2], [0], [0]]
    mixed = {"graph": [nx.path_graph(3), nx.path_graph(3, nx.DiGraph)], "every": 2}
    assert [peers(number, **any_nodes, topology=mixed) for number in (1, 2)] == [[[1], [0, 2], [1]], [[1], [2], []]]
    with pytest.warns(UserWarning, match="weights are ignored"):
        peers(**any_nodes, topology=nx.karate_club_graph())
    with pytest.warns(UserWarning, match="weights are ignored.*constant table"):
        peers(topology=nx.from_numpy_array(np.full((5, 5), 0.2)))
    one_way = nx.path_graph(5, nx.DiGraph)
    assert peers(topology={"kind": "file", "links": one_way.edges}) == peers(topology=one_way)
    with pytest.raises(gs.ExperimentError, match="the graphs have different nodes"):
        peers(topology=[nx.path_graph(5), nx.path_graph(4)])


DIRECTED = {"kind": "file", "links": UNEVEN, "directed": True}


@pytest.mark.parametrize(
    ("sections", "said"),
    [
        ({"topology": DIRECTED, "policy": {"name": "dpsgd"}}, "node 0 has out-degree 3 and in-degree 1"),
        ({"topology": DIRECTED, "policy": {"name": "segmented_gossip"}}, "needs their answers, but the graph is dir"),
        ({"topology": DIRECTED, "policy": {"name": "gossipfl"}}, "in pairs, but the graph is directed"),
        ({"topology": DIRECTED, "policy": {"name": "choco"}}, "symmetric mixing weights, but the graph is directed"),
        ({"topology": {"kind": "file", "sequence": [[], [[0, 5]]]}}, r"sequence\[1\]\[0\]: there is no node 5"),
        ({"topology": {**DIRECTED, "every": 2}}, "every: has no effect with a single graph"),
        ({"topology": {"kind": "file", "path": 3}}, r"topology.path: .*list"),
        (
            {
                "topology": {"kind": "exponential", "one_peer": True},
                "experiment": {"nodes": 5, "rounds": 2, "pace": "free"},
            },
            "free-running nodes have no common rounds",
        ),
        (
            {"topology": np.full((5, 5), 0.2)},
            "other than 0 and 1.*the policy decides the weights.*table.*base_graph.py$",
        ),
        ({"topology": {"kind": "file", "links": [[0, 1, 0.5], [1, 2, 0.5]]}}, "^topology.links: .*policy.*table.*$"),
        ({"topology": {"kind": "file", "sequence": [[[0, 1, 2]]]}}, "^topology.sequence: .*policy.*table"),
        ({"link": {"between": [{"nodes": [0, 1, 2]}]}}, "nodes: has 3 entries; allowed at most 2"),
        ({"topology": np.ones((4, 4))}, "the graph has 4 nodes, and experiment.nodes is 5"),
        ({"topology": [[0, 1], [1, 2], [2, 3]]}, r"is an array of shape \[3, 2\]"),
        ({"model": {"layers": [30, 2], "node_weights": starts(5).T}}, r"has shape \[5, 62\], not \[62, 5\]"),
        ({"model": {"layers": [30, 2], "node_weights": starts(5) * [1, 1, np.nan, 1, 1]}}, "infinity for node 2"),
        ({"model": {"layers": [30, 2], "node_weights": "none.npy"}}, "cannot be read"),
        (
            {"model": {"layers": [30, 2], "node_weights": starts(5)}, "policy": {"name": "choco"}},
            "to start from the same weights",
        ),
    ],
    ids=range(18),
)
def test_what_cannot_work_is_refused(sections: dict[str, Any], said: str) -> None:
    with pytest.raises(gs.ExperimentError, match=said):
        gs.check({**BASE, **sections})


@pytest.mark.long
def test_a_run_with_a_frozen_layer_continues_from_each_nodes_weights() -> None:
    common = {"policy": {"name": "local"}, "experiment": {"nodes": 5, "rounds": 1}}
    before = run(**common, model=[30, 4, 2], train={**BASE["train"], "trainable": 1})
    model = {"layers": [30, 4, 2], "node_weights": before.folder / "weights.npy"}
    after = run(**common, model=model, train={**STILL, "trainable": 1})
    assert len(set(before.columns["weights_crc"][0])) == 5
    assert (after.columns["test_loss"] == before.columns["test_loss"]).all() and not after.warnings


def test_a_study_tells_files_of_node_weights_apart_by_their_contents() -> None:
    def identity(name: str, weights: np.ndarray) -> Any:
        np.save(name, weights)
        return gs.check({**BASE, "model": {"layers": [30, 2], "node_weights": name}}).identity()

    assert identity("a.npy", starts(5)) == identity("b.npy", starts(5)) != identity("a.npy", 2 * starts(5))


@pytest.mark.long
def test_a_single_node_trains_on_all_samples_whatever_else_is_set() -> None:
    one = {"experiment": {"nodes": 1, "rounds": 2}}
    alone = run(**one, policy={"name": "local"})
    assert alone.columns["val_count"][0, 0] == (569 - 569 // 5) // 5 and alone.report().exists()
    for sections in (
        {"policy": {"name": "gist"}, "topology": {"kind": "regular"}},
        {"policy": {"name": "gossipfl"}, "topology": {"kind": "torus", "rows": 4}},
        {"policy": {"name": "epidemic"}, "data": {**BASE["data"], "partition": "labels", "labels_per_node": 1}},
        {"policy": {"name": "push.py:Push"}, "topology": DIRECTED},
        {"policy": {"name": "segmented_gossip"}, "topology": {"kind": "exponential", "one_peer": True}},
        {"policy": {"name": "choco"}},
    ):
        other = run(**one, **sections)
        assert (other.weights() == alone.weights()).all() and not other.warnings and other.bytes_sent == 0


CHANGING = {
    "experiment": {"nodes": 5, "rounds": 7},
    "model": {"layers": [30, 2], "node_weights": starts(5)},
    "topology": {
        "kind": "file",
        "directed": True,
        "sequence": [UNEVEN, [*UNEVEN, [4, 1]], [[2, 0], [1, 0]]],
        "every": 2,
    },
    "link": {"loss": 0.1, "duplication": 0.2, "mtu_bytes": 128},
    "churn": {"leave": [{"node": 3, "from": 0, "to": 1}, {"node": 1, "from": 3, "to": 5}]},
}


@pytest.mark.long
@pytest.mark.parametrize(
    "sections",
    [
        {**CHANGING, "policy": {"name": "push.py:Push"}},
        {**CHANGING, "policy": {"name": "push.py:Nudge"}},
        {**CHANGING, "policy": {"name": "gist", "spread": "balanced", "score": "pending", "threshold": 1}},
        {"experiment": {"nodes": 1, "rounds": 2}, "policy": {"name": "gist"}},
    ],
    ids=["heard", "merge", "gist", "single"],
)
def test_all_places_have_the_same_bits(sections: dict[str, Any]) -> None:
    reference = run(**sections)
    for other in (run("native", **sections), run("native", "host", **sections)):
        for name, column in reference.columns.items():
            assert np.array_equal(other.columns[name], column, equal_nan=True), name


@pytest.mark.long
@pytest.mark.parametrize("engine", ["numpy", "native"])
def test_a_run_on_changing_graphs_is_resumed_to_the_same_bits(engine: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(driving, "SAVE_EVERY_S", 0.0)
    experiment = {**BASE, **CHANGING, "policy": {"name": "push.py:Push"}}
    with pytest.raises(ZeroDivisionError):
        gs.run(experiment, engine=engine, out="cut", show=False, callback=lambda view: {"x": 1 / (view.round - 3)})
    resumed = gs.run(experiment, engine=engine, out="cut", show=False, resume=True)
    assert (resumed.weights() == run(**experiment).weights()).all()


@pytest.mark.long
def test_free_nodes_send_along_the_arcs() -> None:
    done = run("native", experiment={"nodes": 5, "rounds": 3, "pace": "free"}, topology=DIRECTED)
    assert done.columns["frames_sent"][0].tolist() == [3, 1, 1, 2, 1]
    assert done.columns["frames_received"].sum(axis=0).all() and not done.columns["dropped_peer"].any()
