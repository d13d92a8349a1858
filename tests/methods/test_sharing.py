"""The methods that choose what to send, and to whom."""

from __future__ import annotations

from itertools import combinations, product
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from gossamer.rules import load
from gossamer.rules.author import Message
from gossamer.rules.methods import source_of
from tests.methods.tiny import CLASSES, FEATURES, KITE, RATE, adjacency, assert_close, run, skewed_shards

TWO_LAYERS = {"layers": [FEATURES, 4, CLASSES]}  # 16 and 15 parameters
NEAR = adjacency(KITE) + np.eye(5)
PAIR = {"topology": {"kind": "full"}}


def test_fedper_averages_the_base_by_samples_and_keeps_the_head(tmp_path: Path) -> None:
    shards = skewed_shards(5)
    shards[2] = shards[2][0][:5], shards[2][1][:5]  # a batch then has each sample twice
    trace = run(tmp_path, "fedper", shards, model=TWO_LAYERS)
    weights = NEAR * [10, 10, 5, 10, 10]
    for x, found in zip(trace.x, trace.x[1:], strict=False):
        stepped = trace.step(x)
        assert_close(found[:, :16], weights @ stepped[:, :16] / weights.sum(axis=1, keepdims=True))
        assert_close(found[:, 16:], stepped[:, 16:])


@pytest.mark.long
def test_dispfl_averages_among_holders_and_moves_its_masks(tmp_path: Path) -> None:
    trace = run(tmp_path, "dispfl", model=TWO_LAYERS, policy={"density": 0.6})
    masks = trace.kept["mask"] > 0
    assert (masks[:, :, :16].sum(axis=2) == 9).all() and (masks[:, :, 16:].sum(axis=2) == 9).all()
    assert len({mask.tobytes() for mask in masks[0]}) == 5 and (masks[0] != masks[-1]).any()
    for t, (x, old, found) in enumerate(zip(trace.x[1:], masks, trace.x[2:], strict=False), 1):
        gradient = trace.gradient(x)
        trained, new = (x - RATE * gradient) * old, old.copy()
        moved = int(np.ceil(0.5 / 2 * (1 + np.cos(np.pi * t / 6)) * 9))
        for node, layer in product(range(5), (np.arange(16), np.arange(16, 31))):
            held = layer[old[node, layer]][::-1]  # of equals, the last is dropped and the first regrown
            new[node, held[np.argsort(np.abs(trained[node, held]), kind="stable")[:moved]]] = False
            free = layer[~new[node, layer]]
            new[node, free[np.argsort(-np.abs(gradient[node, free]), kind="stable")[:moved]]] = True
        assert (masks[t] == new).all()
        assert_close(found, NEAR @ trained / np.maximum(NEAR @ old, 1) * new)


@pytest.mark.long
def test_pens_finds_the_nodes_with_the_same_labelling(tmp_path: Path) -> None:
    random, shards = np.random.default_rng(3), []
    for node in range(6):
        y = np.arange(30) % CLASSES
        shards.append(((np.eye(CLASSES)[y] * 3 + random.normal(size=(30, 3))).astype("f4"), (y + node % 2) % CLASSES))
    settings = {"experiment": {"nodes": 6, "rounds": 10}, "data": {"validation": 0.4}, "train": {"local_steps": 3}}
    trace = run(tmp_path, "pens", shards, policy={"sampled": 4, "top": 1, "search_rounds": 7}, **settings, **PAIR)
    for node, surplus in enumerate(trace.kept["surplus"][-1]):
        neighbours = np.delete(np.arange(6), node)[surplus > 1e-3]
        assert len(neighbours) and (neighbours % 2 == node % 2).all()
    assert (trace.column("messages_merged") == [[4]] * 7 + [[1]] * 3).all()
    averaged = run(tmp_path, "dpsgd", shards, **settings, **PAIR)
    assert trace.column("val_loss")[-1].mean() < 0.5 * averaged.column("val_loss")[-1].mean()


def test_pens_picks_no_more_than_its_top_and_fills_gaps_with_its_own_weights() -> None:
    """Of models with equal losses, the earlier one ranks first."""
    program = load(source_of("pens"))
    node = program.node(program.values({"top": 3}, 1), nodes=6, peers=5, parameters=2, rounds=1, seed=1, id=0)
    weights, losses = np.float32([8, 4]), iter([2, 1, 2, 1, 2])
    node.connect(SimpleNamespace(validate=lambda: np.float32(next(losses))), range(1, 6))
    node.begin(peers=5, round=0, w=weights)
    lost = [np.array([False, m == 3]) for m in range(5)]
    node.call("merge", [Message(m, np.float32(1), np.float32([10**m] * 2), ~lost[m], lost[m]) for m in range(5)])
    assert weights.tolist() == [(8 + 1 + 10 + 1000) / 4, (4 + 1 + 10 + 4) / 4]


def wavelet_matrix(size: int) -> np.ndarray:
    """Return four levels of the periodic Symlet 2 transform, from the closed form of its filter."""
    low = (np.array([1, 3, 3, 1]) + np.sqrt(3) * np.array([1, 1, -1, -1])) / np.sqrt(32)
    whole = np.eye(size)
    for half in (size // 2, size // 4, size // 8, size // 16):
        level = np.eye(size)
        level[: 2 * half] = 0
        for k, tap in product(range(half), range(4)):
            level[[k, half + k], (2 * k - 1 + tap) % (2 * half)] += low[tap], (-1) ** tap * low[3 - tap]
        whole = level @ whole
    return whole


@pytest.mark.long
def test_jwins_sends_the_wavelet_coefficients_with_most_accumulated_change(tmp_path: Path) -> None:
    trace = run(tmp_path, "jwins", model=TWO_LAYERS, experiment={"nodes": 2, "rounds": 12}, **PAIR)
    transform = wavelet_matrix(31)
    assert_close(transform @ transform.T, np.eye(31), 1e-12)
    accumulated, counts = np.zeros((2, 31)), set()
    for x, found in zip(trace.x, trace.x[1:], strict=False):
        start, trained, merged = (rows @ transform.T for rows in (x, trace.step(x), found))
        for sender in (0, 1):
            order = np.argsort(-np.abs(accumulated + trained - start)[sender])
            (count,) = [
                count
                for count in (31 * percent // 100 for percent in (10, 15, 20, 25, 30, 40, 100))
                if np.allclose(
                    merged[1 - sender],
                    np.where(np.isin(np.arange(31), order[:count]), trained.mean(axis=0), trained[1 - sender]),
                    rtol=0,
                    atol=2e-6,
                )
            ]
            accumulated[sender, order[:count]] = 0
            counts.add(count)
        accumulated += merged - start
    assert len(counts) >= 5


def test_divshare_sends_every_weight_to_as_many_nodes_but_not_the_same(tmp_path: Path) -> None:
    settings = {"experiment": {"nodes": 4, "rounds": 1}, "topology": {"kind": "ring"}}
    trace = run(tmp_path, "divshare", policy={"fragments": 4, "copies": 2}, **settings)
    stepped, arrived = trace.step(trace.x[0]), np.zeros((4, 12, 4), bool)  # sender, weight, receiver
    for node, i in product(range(4), range(12)):
        sets = [list(some) for n in range(4) for some in combinations(set(range(4)) - {node}, n)]
        (senders,) = [some for some in sets if abs(stepped[[node, *some], i].mean() - trace.x[1, node, i]) < 1e-6]
        arrived[senders, i, node] = True
    assert (arrived.sum(axis=2) == 2).all()
    assert all((arrived.sum(axis=1) % 3 == 0).ravel()), "fragments have three weights"
    by_range = arrived.reshape(4, 4, 3, 4)
    assert (by_range != by_range[:, :, :1]).any(), "fragments are not ranges"


@pytest.mark.parametrize(("name", "options"), [("dfa", {}), ("sdfa", {"segments": 3})])
def test_dfa_and_sdfa_push_segments_weighed_by_accuracy(name: str, options: dict[str, int], tmp_path: Path) -> None:
    settings = {"experiment": {"nodes": 2, "rounds": 1}, "data": {"validation": 0.5}, "train": {"lr": 2.0}, **PAIR}
    trace = run(tmp_path, name, policy={"sends": 4, **options}, **settings)
    trained, accuracy = run(tmp_path, "local", **settings).x[1], trace.column("val_correct")[0] / 5
    assert accuracy[0] != accuracy[1] and accuracy.all()
    for node in (0, 1):
        other, copies = 1 - node, []
        for segment in np.split(np.arange(12), options.get("segments", 1)):
            weights = [np.array([accuracy[node], n * accuracy[other]]) for n in range(5)]
            means = [np.average(trained[[node, other]][:, segment], 0, weight) for weight in weights]
            copies += [n for n, mean in enumerate(means) if np.allclose(mean, trace.x[1, node, segment], 0, 1e-6)]
        assert sum(copies) == 4 and len(copies) == options.get("segments", 1)
