"""Work counted by hand, costs found again, traffic to be expected; and no term without a cost."""

from __future__ import annotations

import itertools
import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.cli._check import prepare
from gossamer.errors import GossamerError
from gossamer.job import Job
from gossamer.spec.constants import FeatureType, LayerKind, Padding
from gossamer.spec.nn import Layer, Model, Shape
from gossamer.timing import (
    Costs,
    Sample,
    Table,
    Traffic,
    Work,
    fit,
    nonnegative_least_squares,
    predict,
    round_work,
    traffic_of,
)
from gossamer.timing.calibration import BASE, CASES, HELD_OUT
from gossamer.timing.layers import forward, gradient, product
from tests.conformance.random_experiments import random_cnn_experiment, random_experiment
from tests.conformance.test_equal import prepare as prepare_tables

RECEIVE, TRAIN, VALIDATE, SHARE, ANSWER, MERGE, EVALUATE = range(7)
EXAMPLES = sorted((Path(__file__).parents[2] / "examples").glob("*.toml"))


def job_of(*overrides: str) -> Job:
    return prepare(BASE, overrides, quiet=True)


# --- layers -----------------------------------------------------------------------------------------------------------


def test_a_product_is_made_of_blocks_and_of_rests() -> None:
    # 9 rows of 3 columns: four blocks of 2 x 4, one row. 11 rows of 1: two blocks of 4, a pair, a row; in two lines.
    assert product(9, 5, 3) == {
        "panel.2x4": 20, "panel.2x4_block": 4, "panel.1x4": 5, "panel.1x4_block": 1, "panel.line": 0, "panel.call": 1,
    }  # fmt: skip
    assert product(11, 5, 1, lines=2) == {
        "panel.4x1": 20, "panel.4x1_block": 2, "panel.2x4": 10, "panel.2x4_block": 1, "panel.1x4": 10,
        "panel.1x4_block": 1, "panel.line": 4, "panel.call": 1,
    }  # fmt: skip


def test_a_perceptron_forward_by_hand() -> None:
    # Samples four by four, features 32 by 32: 6 samples make panels of 4 and 2, 40 features strips of 32 and 8.
    work = forward(Model.dense((40, 4, 2)), 6, FeatureType.U8)
    assert work["input.column_u8"] == 6 * 40
    assert work["panel.4x2"] == 40  # of 4 outputs; the second layer has no block of 4
    assert work["panel.2x4"] == 2 * 40 + 2 * 4
    assert work["panel.call"] == 2 * 2 + 2 * 1
    assert work["panel.row"] == 2 * 4  # of the second layer alone
    assert work["dense.out"] == 6 * 4 + 6 * 2


def macs(work: Work) -> float:
    """Multiply-accumulates of products whose columns are multiples of four: not those of a dense layer's one sample."""
    return 8 * work["panel.2x4"] + 4 * work["panel.1x4"]


@pytest.mark.parametrize("stride", [1, 2])
@pytest.mark.parametrize("padding", list(Padding))
@pytest.mark.parametrize("groups", [1, 2])
def test_convolutions_multiply_what_the_windows_read(stride: int, padding: Padding, groups: int) -> None:
    layer = Layer(LayerKind.CONV, outputs=8, kernel=(3, 2), stride=(stride, 1), padding=padding, groups=groups)
    dense = Layer(LayerKind.DENSE, outputs=4)
    model = Model(
        Shape(6, 5, 4), (Layer(LayerKind.CONV, outputs=8, kernel=(1, 1), stride=(1, 1), groups=1), layer, dense)
    )
    out, (top, left) = layer.output(Shape(6, 5, 8)), layer.before(Shape(6, 5, 8))
    read = sum(
        0 <= y * stride + k_y - top < 6 and 0 <= x + k_x - left < 5
        for y, x, k_y, k_x in itertools.product(range(out.height), range(out.width), range(3), range(2))
    )
    once, below = read * 8 * 8 // groups, 6 * 5 * 4 * 8
    both = forward(model, 1, FeatureType.U8)
    assert macs(both) == once + below
    # Backward: the gradients by W of both, and by the input of the second.
    assert macs(gradient(model, 1, FeatureType.U8)) == macs(both) + 2 * once + below


def test_what_is_frozen_needs_no_gradient() -> None:
    frozen = Layer(LayerKind.CONV, outputs=4, kernel=(1, 1), stride=(1, 1), groups=1, frozen=True)
    model = Model(Shape(2, 2, 2), (frozen, Layer(LayerKind.DENSE, outputs=4)))
    work, plain = gradient(model, 4, FeatureType.F32), forward(model, 4, FeatureType.F32)
    assert macs(work) == macs(plain) == 4 * 4 * 2 * 4
    assert work["dense.gradient"] == 4 * 16 * 4 and not work["dense.below"]


# --- fitting ----------------------------------------------------------------------------------------------------------


def test_least_squares_stay_above_zero() -> None:
    # Unbounded, x = (2, -1); with y = 0 the least of (x - 2)^2 + (x - 1)^2 is at 1.5.
    assert nonnegative_least_squares(np.array([[1.0, 0.0], [1.0, 1.0]]), np.array([2.0, 1.0])) == pytest.approx(
        [1.5, 0]
    )
    assert nonnegative_least_squares(np.array([[1.0], [2.0]]), np.array([-1.0, -2.0])).tolist() == [0.0]
    draw = np.random.default_rng(1)
    a, x = draw.random((40, 12)), np.maximum(draw.normal(size=12), 0)
    assert nonnegative_least_squares(a, a @ x) == pytest.approx(x, abs=1e-9)


def test_costs_are_found_again() -> None:
    works = [Work(a=1e6), Work(a=2e5, b=3e5), Work(b=1e7, c=1e4)]
    table = fit([Sample(work, 3 * work["a"] + 7 * work["b"] + 50 * work["c"]) for work in works], {"compiler": "x"})
    assert table.instructions == pytest.approx({"a": 3, "b": 7, "c": 50})
    assert table.of(Work(a=2, c=1)) == pytest.approx(56)


def test_a_table_is_written_and_read(tmp_path: Path) -> None:
    path = tmp_path / "table.json"
    path.write_text(Table({"a": 1.23456789, "b": 0.0}, {"compiler": "x"}).dumps())
    table = Table.load(path)
    assert table.instructions == {"a": 1.2346, "b": 0.0} and table.made_with == {"compiler": "x"}
    with pytest.raises(GossamerError, match="no measurement of walk.dragon"):
        table.of(Work({"walk.dragon": 1, "a": 1}))
    for text in ("", "[]", "{}", json.dumps({"format": 2})):
        path.write_text(text)
        with pytest.raises(GossamerError, match=r"no cost table: .*--fit"):
            Table.load(path)


# --- traffic ----------------------------------------------------------------------------------------------------------


def policy(name: str, nodes: int, *options: str) -> list[Traffic]:
    return traffic_of(job_of(f"experiment.nodes={nodes}", f'policy.name="{name}"', *options), 1)


def test_what_is_sent_and_heard_in_a_round() -> None:
    ring = ('topology.kind="ring"',)
    assert policy("local", 3) == [Traffic()] * 3
    assert policy("dpsgd", 5, *ring)[2] == Traffic(encoded=1, sent=2, received=2, merged=2, merges=1)
    assert policy("dpsgd", 5, *ring, "link.loss=0.25")[2].received == 1.5
    line = policy("dpsgd", 3, 'topology.kind="line"')
    assert [node.sent for node in line] == [1, 2, 1] == [node.received for node in line]
    assert policy("fedavg", 3)[0] == Traffic(encoded=1, sent=1, received=1, merged=1, merges=1)
    assert policy("epidemic", 5, "policy.fanout=2")[4] == Traffic(encoded=1, sent=2, received=2, merged=2, merges=1)
    away = policy("dpsgd", 3, "churn.leave=[{node=0, from=1, to=2}]")
    assert away[1].sent == 2 and away[1].received == 1


def test_gist_may_merge_only_in_some_rounds() -> None:
    found = policy("gist", 4, 'topology.kind="ring"', "policy.sends=3", "policy.segments=2", "policy.threshold=6")[0]
    assert (found.sent, found.received, found.merged, found.merges) == (3, 3, 6, 0.5)
    # q log q at 1/2 is -0.34657: of the importance, the upper half has 0.84657. Drawn 3 times: 2 - p^3 - (1 - p)^3.
    assert found.encoded == pytest.approx(2 - 0.84657**3 - 0.15343**3, abs=1e-4)


def test_the_head_goes_to_every_peer() -> None:
    options = ("policy.head=0.5", "policy.segments=3", "policy.sends=0", 'topology.kind="ring"')
    found = policy("gist", 4, *options)[0]
    assert (found.sent, found.received, found.encoded) == (2, 2, 1)
    drawn = policy("gist", 4, *options, "policy.sends=3", "policy.threshold=1")[0]
    assert (drawn.sent, drawn.received, drawn.merged) == (5, 5, 5)
    # Of the rest, two segments as before: one of them at least, both rarely.
    assert drawn.encoded == pytest.approx(1 + 2 - 0.84657**3 - 0.15343**3, abs=1e-4)


def test_pulls_are_answered() -> None:
    # Each of 4 segments is pulled from one of two peers: so each peer is asked with chance 1 - 1/16.
    found = policy("segmented_gossip", 3, "policy.segments=4", "policy.pulls=1")[1]
    assert (found.pulls_sent, found.pulls_received) == (1.875, 1.875)
    assert (found.answered, found.received, found.merged) == (4, 4, 4)
    assert found.answers_encoded == 4 * (1 - 0.5**2)


def test_messages_come_in_tagged_frames() -> None:
    # 30 * 2 + 2 = 62 values of 1 byte behind 16: 78 bytes. Frames of 64 bytes hold 64 - 38 = 26: 3 of them. HMAC hashes
    # 22 + 26 bytes and 9 of padding: 1 block, and 1 more of its own.
    costs = Costs.of(
        job_of(
            'data.set="breast_cancer"',
            "model.layers=[30, 2]",
            'policy.name="dpsgd"',
            "policy.bits=8",
            "link.mtu_bytes=64",
        )
    )
    assert costs.message_bytes == 78
    work = costs.receive_message()
    assert (work["frame.received"], work["hash.block"], work["walk.range"]) == (3, 6, 62)
    sent = costs.share(Traffic(encoded=1, sent=2))
    assert sent["frame.sent"] == 2 * 3 + 1 and sent["encode.8"] == 62  # and DONE
    assert sent["byte.sent"] == 2 * (78 + 3 * 38) + 4 + 38


# --- the table that comes with gossamer -------------------------------------------------------------------------------


@pytest.mark.long(after=10)
@pytest.mark.parametrize("name", [*CASES, *HELD_OUT])
def test_the_calibration_set_is_sound(name: str) -> None:
    job = job_of(*{**CASES, **HELD_OUT}[name])
    found = predict(job)
    assert np.isfinite(found).all() and (found[:, [RECEIVE, TRAIN, VALIDATE, SHARE, EVALUATE]] > 0).all()


@pytest.mark.long
def test_every_term_of_the_table_is_measured() -> None:
    works = [round_work(job_of(*options), 1) for options in CASES.values()]
    assert {
        term for nodes in works for phases in nodes for work in phases for term, count in work.items() if count
    } == set(Table.load().instructions)


@pytest.mark.long(after=6)
@pytest.mark.parametrize("make", [random_experiment, random_cnn_experiment])
@pytest.mark.parametrize("seed", range(12))
def test_any_experiment_can_be_predicted(make: Any, seed: int, tmp_path: Path) -> None:
    job = prepare_tables(make(seed), tmp_path)
    found = predict(job, 1)
    present = job.plan.present(1)
    assert np.isfinite(found).all() and (found[present][:, TRAIN] > 1000).all() and not found[~present].any()


def test_more_work_takes_longer() -> None:
    base, wide = predict(job_of()), predict(job_of("model.layers=[64, 48, 10]"))
    assert (wide[:, TRAIN] > 1.6 * base[:, TRAIN]).all()
    assert (predict(job_of("train.local_steps=8"))[:, TRAIN] > 1.9 * base[:, TRAIN]).all()
    rare = job_of("experiment.eval_every=2")
    assert (predict(rare, 0)[:, EVALUATE] < 0.25 * predict(rare, 1)[:, EVALUATE]).all()


# --- the command ------------------------------------------------------------------------------------------------------


def test_predicted_times_are_printed(capsys: pytest.CaptureFixture[str]) -> None:
    assert (
        main(
            ["board", "calibrate", str(EXAMPLES[0]), "--predict", "--clock-mhz", "100", "--cycles-per-instruction", "2"]
        )
        == 0
    )
    lines = capsys.readouterr().out.splitlines()
    rows = {line[:10].strip(): line[10:].split() for line in lines[1:9]}
    assert list(rows) == ["receive", "train", "validate", "share", "answer", "merge", "evaluate", "in all"]
    instructions = int(rows["train"][0].replace(",", ""))
    assert float(rows["train"][1]) == pytest.approx(instructions * 2 / 100e6 * 1000, rel=1e-3)
    assert "no board has confirmed" in lines[9]


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ([], "or give --fit"),
        ([str(EXAMPLES[0]), "--fit"], "or give --fit"),
        ([str(EXAMPLES[0]), "--predict", "--out", "table.json"], "--out is where --fit writes"),
        ([str(EXAMPLES[0]), "--on", "sim"], "nodes of sim have no clock"),
        ([str(EXAMPLES[0]), "--virtual", "3"], "apply to --on hil"),
        ([str(EXAMPLES[0]), "--on", "hil", "--predict"], "leave out --on hil"),
        ([str(EXAMPLES[0]), "--predict", "--table", "/nowhere.json"], "/nowhere.json: no cost table: No such file"),
        ([str(EXAMPLES[0]), "--predict", "--set", "experiment.rounds=1"], "--set experiment.rounds=3"),
    ],
)
def test_what_cannot_be_predicted_is_said(arguments: list[str], text: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["board", "calibrate", *arguments]) == 2
    assert text in capsys.readouterr().err
