"""Robust merges and liars in the core, against a slow reading of SPEC.md 6.14 and 6.15, a coordinate at a time."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest

from gossamer.spec import rng
from gossamer.spec.constants import CORE_ERRORS, Lie, MessageType, PolicyKind, Robust, Stream, Success, Unit
from gossamer.spec.messages import Segment
from tests.node.probe import OK, Node, words
from tests.node.test_policy_core import SEED, P, merged, segment, whole

F32 = np.float32


def by_hand(rule: str, w: list[float], messages: list[dict[int, float]], trim: int = 0, clip: float = 0) -> list[F32]:
    """Read 6.14."""
    distances = []
    for values in messages:
        squares = F32(0)
        for c in sorted(values):
            squares = squares + (F32(values[c]) - F32(w[c])) ** 2
        distances.append(np.sqrt(squares / F32(len(values))))
    bound = F32(clip) * sorted(distances)[(len(distances) - 1) // 2]
    result = []
    for c, own in enumerate(map(F32, w)):
        others = [(F32(values[c]), d) for values, d in zip(messages, distances, strict=True) if c in values]
        if not others:
            result.append(own)
            continue
        if rule == "clipped":
            total = own
            for value, d in others:
                share = bound / d if d > bound else F32(1)
                total = total + (own + share * (value - own))
            result.append(total / F32(1 + len(others)))
            continue
        everybody = sorted([own, *(value for value, _ in others)])
        n = len(everybody)
        if rule == "median":
            result.append(everybody[n // 2] if n % 2 else (everybody[n // 2 - 1] + everybody[n // 2]) * F32(0.5))
        else:
            cut = min(trim, (n - 1) // 2)
            total = F32(0)
            for value in everybody[cut : n - cut]:
                total = total + value
            result.append(total / F32(n - 2 * cut))
    return result


RULES: list[dict[str, Any]] = [
    {"robust": Robust.MEDIAN},
    {"robust": Robust.TRIMMED, "trim": 1},
    {"robust": Robust.TRIMMED, "trim": 40},
    {"robust": Robust.CLIPPED, "clip": 1.0},
    {"robust": Robust.CLIPPED, "clip": 0.5},
]


@pytest.mark.parametrize("count", [1, 2, 3, 4, 5])
@pytest.mark.parametrize("rule", RULES)
def test_merges_are_those_of_a_slow_reading(rule: dict[str, Any], count: int) -> None:
    draw = np.random.default_rng(count)
    messages = [
        {int(c): float(F32(draw.normal())) for c in draw.choice(P, P // 2, replace=False)} for _ in range(count)
    ]
    messages[0] = {c: 9.0 for c in messages[0]}
    sent = [(src, segment(values, 0.5)) for src, values in enumerate(messages, 1)]
    node, w, report = merged(
        {"policy": PolicyKind.TOPK, "top": P - 1, "fifo": 6, "nodes": 6, "peers_max": 5} | rule, sent
    )
    with node:
        name = Robust(rule["robust"]).name.lower()
        expected = by_hand(name, w.tolist(), messages, rule.get("trim", 0), rule.get("clip", 0.0))
        assert node.weights.tobytes() == np.array(expected, F32).tobytes()
        assert report["messages_merged"] == count


def inserted(values: list[F32]) -> list[F32]:
    """Put each value behind those that are not greater, as 6.14 says. That orders +0, -0 and NaN too."""
    found: list[F32] = []
    for value in values:
        at = len(found)
        while at and found[at - 1] > value:
            at -= 1
        found.insert(at, value)
    return found


@pytest.mark.parametrize("count", [1, 2, 3, 4, 7])
@pytest.mark.parametrize("is_sparse", [False, True])
@pytest.mark.parametrize("trim", [None, 1, 2])
def test_ties_zeros_and_own_weights_that_are_not_finite(trim: int | None, is_sparse: bool, count: int) -> None:
    draw = np.random.default_rng(count)
    usual = np.array([-1.5, -1e-45, -0.0, -0.0, 0.0, 0.0, 1e-45, 0.25], F32)
    own = draw.choice(np.r_[usual, np.array([np.inf, -np.inf, np.nan, 3e38], F32)], P)
    held = [draw.choice(P, P // 2, replace=False) if is_sparse else range(P) for _ in range(count)]
    messages = [{int(c): draw.choice(usual) for c in coordinates} for coordinates in held]
    expected = own.copy()
    for c in set().union(*messages):
        column = inserted([own[c], *(values[c] for values in messages if c in values)])
        n = len(column)
        if trim is None:
            middle = column[n // 2] if n % 2 else (column[n // 2 - 1] + column[n // 2]) * F32(0.5)
        else:
            cut = min(trim, (n - 1) // 2)
            middle = np.add.accumulate([F32(0), *column[cut : n - cut]])[-1] / F32(n - 2 * cut)
        expected[c] = middle if np.isfinite(middle) else own[c]
    rule = {"robust": Robust.MEDIAN} if trim is None else {"robust": Robust.TRIMMED, "trim": trim}
    policy = {"policy": PolicyKind.TOPK, "top": P - 1} if is_sparse else {"policy": PolicyKind.DPSGD}
    with Node(words(lr=0.0, fifo=7, nodes=8, peers_max=7, **policy, **rule)) as node:
        assert node.start() == OK
        node.ready(list(range(1, count + 1)))
        node.train(0)
        node.ffi.memmove(node.lib.probe_weights(node._probe, node.ffi.new("uint32_t *")), own.tobytes(), 4 * P)
        for src, values in enumerate(messages, 1):
            payload = segment(values, 1.0, kind=Unit.PARAMETER if is_sparse else None)
            assert node.data(src, MessageType.SEGMENT, payload, 0) == OK
        node.commit(0)
        assert node.weights.tobytes() == expected.tobytes()


def test_the_median_of_five_ignores_one_that_is_far_away() -> None:
    messages = [(src, whole(value, 1.0)) for src, value in ((1, 0.25), (2, 0.5), (3, -900.0 / P**0.5), (4, 0.375))]
    node, w, _ = merged({"policy": PolicyKind.DPSGD, "robust": Robust.MEDIAN, "fifo": 4}, messages)
    with node:
        assert np.abs(w).max() > 0.25
        assert node.weights.tolist() == np.clip(w, 0.25, 0.375).tolist()


def test_who_claims_a_great_weight_has_none() -> None:
    found = []
    for weight in (1.0, 1e30):
        messages = [(1, segment({3: 0.5, 4: 1.0}, 1.0)), (2, segment({3: -0.5}, weight))]
        rule = {"success": Success.SENDER, "robust": Robust.CLIPPED, "clip": 1.0}
        node, _, _ = merged({"segments": 1, "threshold": 1} | rule, messages)
        with node:
            found.append(node.weights.tobytes())
    assert found[0] == found[1]


@pytest.mark.parametrize(
    "changes",
    [
        {"policy": PolicyKind.GOSSIPFL},
        {"policy": PolicyKind.FEDAVG},
        {"policy": PolicyKind.CHOCO, "top": 5, "gamma": 0.5},
        {"unit": Unit.KERNEL},
    ],
)
def test_what_compares_nothing_is_refused(changes: dict[str, Any]) -> None:
    with Node(words(robust=Robust.MEDIAN, **changes)) as node:
        assert node.start() == CORE_ERRORS["CONFIG"][0]


@pytest.mark.parametrize("kind", [Lie.FLIP, Lie.NOISE])
def test_liars_send_something_else_than_they_have(kind: Lie) -> None:
    drawn = [int(rng.draws(SEED, Stream.LIAR, 0, node, 0)) for node in range(20)]
    liars = sorted(range(20), key=lambda node: (drawn[node], node))[:3]
    for id_ in (liars[0], liars[2], next(node for node in range(20) if node not in liars)):
        factor = 0.5
        with Node(words(policy=PolicyKind.DPSGD, nodes=20, liars=3, lie=kind, lie_factor=factor, lr=0.0), id_) as node:
            assert node.start() == OK
            node.ready([(id_ + 1) % 20])
            w = node.weights
            [(frame, payload)] = node.train(0)
            assert frame.type == MessageType.SEGMENT
            told = np.frombuffer(Segment.parse(payload).values, F32)
            if id_ not in liars:
                assert told.tobytes() == w.tobytes()
            elif kind is Lie.FLIP:
                assert told.tolist() == (-factor * w).tolist()
            else:
                draws = [int(rng.draws(SEED, Stream.LIE, 0, id_, c)) for c in range(P)]
                assert told.tolist() == [factor * ((draw >> 8) / 2**23 - 1) for draw in draws]
            assert node.weights.tobytes() == w.tobytes()
