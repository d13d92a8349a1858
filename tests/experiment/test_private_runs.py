"""What a private run reports, what it keeps secret, and what it refuses."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.errors import ExperimentError, RunError
from gossamer.experiment import _privacy
from gossamer.experiment._accounting import Spending, epsilon_of
from gossamer.spec import node_secret
from tests.messages import mentions

_draw = np.random.default_rng(0)
Y = np.arange(300) % 3
X = _draw.normal(size=(300, 3)) + 3 * np.eye(3)[Y]
EXPERIMENT: dict[str, Any] = {
    "experiment": {"name": "private", "seed": 1, "nodes": 2, "rounds": 10},
    "data": {"shards": [(X[:100], Y[:100]), (X[100:], Y[100:])], "test": (X, Y)},
    "model": {"layers": [3, 3]},
    "train": {"batch": 20, "local_steps": 5, "lr": 0.5},
    "policy": {"name": "gist", "threshold": 1},
    "topology": {"kind": "full"},
}


@pytest.fixture(autouse=True)
def _folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("dp_accounting")
    monkeypatch.chdir(tmp_path)


def run(options: dict[str, Any], out: str = "run", **more: Any) -> gs.Run:
    return gs.run(EXPERIMENT, set=options, out=out, show=False, **more)


def test_epsilon_is_that_of_opacus() -> None:
    """The values are from RDPAccountant of Opacus 1.6.0."""
    assert epsilon_of(Spending(60000, 256, 14063), 1.1, 1e-5) == pytest.approx(2.5967, rel=0.02)
    assert epsilon_of(Spending(600, 50, 1800), 8.0, 1e-5) == pytest.approx(1.9084, rel=0.02)


@pytest.mark.long
def test_a_budget_is_met_by_the_node_that_spends_most_and_the_run_learns() -> None:
    found = run({"train.dp_epsilon": 4.0})
    privacy = gs.load("run").privacy
    assert privacy is not None and privacy["delta"] == 1e-5
    small, large = privacy["epsilon"]
    assert 3.98 < small <= 4 and 1.5 < large < 2.1, "twice as many samples spend about half as much"
    assert found.final_accuracy.min() > 0.9 and not found.warnings


def test_each_node_reports_the_epsilon_of_its_samples_and_steps() -> None:
    """The values are from Opacus, for 50 steps at the rates 0.2 and 0.1."""
    privacy = run({"train.dp_noise": 2.0}).privacy
    assert privacy is not None and privacy["epsilon"] == pytest.approx([3.8494, 1.8440], rel=0.02)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("on", ["sim", "host"])
def test_the_folder_holds_no_secret(on: str, monkeypatch: pytest.MonkeyPatch) -> None:
    options = {"train.dp_noise": 2.0}
    assert not np.array_equal(run(options, "first").weights(), run(options, "second").weights())
    secret = _draw.bytes(32)
    monkeypatch.setattr(_privacy, "secrets", SimpleNamespace(token_bytes=lambda _: secret))
    assert run(options, on=on).weights() is not None
    stored = b"".join(path.read_bytes() for path in Path("run").rglob("*") if path.is_file())
    for key in (secret, node_secret(secret, 0), node_secret(secret, 1)):
        assert key not in stored and key.hex().encode() not in stored


@pytest.mark.long
def test_free_running_nodes_learn_privately_over_the_smallest_frames() -> None:
    found = run({"train.dp_noise": 1.0, "experiment.pace": "free", "link.mtu_bytes": 86})
    assert found.final_accuracy.min() > 0.9


def test_only_a_repeatable_run_is_resumed() -> None:
    secret = {"train.dp_noise": 2.0}
    assert run(secret, "secret", stop_at=0.5).rounds < 10
    with pytest.raises(RunError, match="dp_repeatable"):
        run(secret, "secret", resume=True)
    repeatable = secret | {"train.dp_repeatable": True}
    whole = run(repeatable, "whole")
    assert any("dp_repeatable" in text for text in whole.warnings)
    assert run(repeatable, stop_at=0.5).rounds < 10
    resumed = run(repeatable, resume=True)
    assert np.array_equal(resumed.weights(), whole.weights()) and resumed.privacy == whole.privacy


@pytest.mark.long
def test_a_finished_run_is_not_prolonged_beyond_its_budget_or_its_secret() -> None:
    budget = {"train.dp_epsilon": 4.0, "train.dp_repeatable": True}
    for out, options, fix in ("budget", budget, "dp_noise"), ("secret", {"train.dp_noise": 2.0}, "dp_repeatable"):
        first = run(options, out)
        assert run(options, out, resume=True).privacy == first.privacy
        with pytest.raises(RunError, match=fix):
            run(options | {"experiment.rounds": 20}, out, resume=True)


def test_a_run_from_a_private_runs_weights_tells_the_sum() -> None:
    first = run({"train.dp_noise": 2.0}, "first")
    assert first.privacy is not None
    (warning,) = run({"train.dp_noise": 2.0, "model.node_weights": "first/weights.npy"}).warnings
    assert mentions(warning, f"{2 * max(first.privacy['epsilon']):.3g}", "2e-05")
    (warning,) = run({"train.dp_noise": 2.0, "model.node_weights": "run/weights.npy"}, "third").warnings
    assert mentions(warning, f"{3 * max(first.privacy['epsilon']):.3g}", "3e-05")


def test_the_weights_of_a_repeatable_run_count_as_unprotected() -> None:
    run({"train.dp_noise": 2.0, "train.dp_repeatable": True}, "first")
    (warning,) = run({"train.dp_noise": 2.0, "model.node_weights": "first/weights.npy"}).warnings
    assert "not protected" in warning


def test_samples_on_several_nodes_are_warned_of() -> None:
    """Both nodes draw all 200 samples. Opacus gives each the epsilon 1.844, as above."""
    data = {"x": X[:200], "y": Y[:200], "test": (X, Y), "partition": "iid", "samples_per_node": 200}
    (warning,) = gs.run(EXPERIMENT | {"data": data}, set={"train.dp_noise": 2.0}, out="run", show=False).warnings
    assert mentions(warning, "200 samples", "3.69", "2e-05", "data.samples_per_node")


@pytest.mark.parametrize(
    ("options", "named"),
    [
        ({"train.dp_noise": 0.0}, ("train.dp_noise", "dp_epsilon")),
        ({"train.dp_noise": None, "train.dp_clip": 1.0}, ("train.dp_clip", "dp_epsilon")),
        ({"train.dp_delta": 0.005}, ("train.dp_delta", "200", "node 1")),
        ({"train.batch": 101}, ("train.batch", "node 0", "100")),
        ({"train.dp_epsilon": 3.0}, ("train.dp_epsilon", "experiment.rounds to 5")),
        ({"link.mtu_bytes": 85}, ("link.mtu_bytes", "86")),
        ({"schedule.policy": "adaloss"}, ("schedule.policy", "adastair")),
        ({"policy.score": "sample_fisher"}, ("policy.score", "fisher")),
        ({"policy.success": "verified"}, ("policy.success", "common_validation")),
        ({"policy.name": "dfedsam"}, ("policy.name", "compute")),
        (
            {"model.input": [1, 1, 3], "model.layers": [{"kind": "batch_norm"}, {"kind": "dense", "width": 3}]},
            ("model.layers", "group_norm"),
        ),
    ],
)
def test_what_would_break_the_guarantee_is_refused(options: dict[str, Any], named: tuple[str, ...]) -> None:
    with pytest.raises(ExperimentError) as refused:
        run({key: value for key, value in ({"train.dp_noise": 2.0} | options).items() if value is not None})
    assert all(word in str(refused.value) for word in named), refused.value
