"""Any classifier that a run has trained gives the same outputs from a fleet's image, or is refused with its fix."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.errors import GossamerError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.image.voters import check_meaning
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.weights.starting import image_of
from gossamer.spec.image import parse_image
from gossamer.spec.nn import Model, Network, forward
from tests.messages import mentions

WINDOW, CHANNELS = 8, 3
_draw = np.random.default_rng(1)
Y = _draw.integers(0, 2, 60)
X = np.rint(_draw.normal((0, 980, -50), (200, 60, 20), (60, WINDOW, CHANNELS)) * (1 + Y[:, None, None] / 4))
BY_CHANNEL = X.swapaxes(1, 2)
NORM, RELU, OUT = {"kind": "batch_norm"}, {"kind": "relu"}, {"kind": "dense", "width": 2}
ROW, COLUMN, PICTURE = [1, WINDOW, CHANNELS], [WINDOW, 1, CHANNELS], [WINDOW, CHANNELS, 1]


def conv(*kernel: int, **options: Any) -> dict[str, Any]:
    return {"kind": "conv", "filters": 6, "kernel": list(kernel), **options}


@pytest.fixture(autouse=True)
def _folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_fleet(X.reshape(-1, CHANNELS))


def write_fleet(readings: np.ndarray, header: str = "x,y,z", window: int = WINDOW) -> None:
    Path("traces").mkdir(exist_ok=True)
    rows = (f"{100 * n},{','.join(f'{value:g}' for value in row)}\n" for n, row in enumerate(readings))
    Path("traces/0.csv").write_text(f"ms,{header}\n" + "".join(rows))
    front = f'kind = "raw", channels = {CHANNELS}, rate_hz = 10, window = {window}, step = {window}'
    Path("f.toml").write_text(
        f'name = "f"\n[model]\nweights = "run"\n[fleet]\nclasses = ["0", "1"]\nfront = {{ {front} }}\n'
    )


def train(model: Any, x: Any = X, loss: float = 0.0, **data: Any) -> gs.Run:
    experiment = {
        "experiment": {"nodes": 2, "rounds": 1},
        "data": ({"x": x, "y": Y} if "file" not in data else {}) | {"scaling": "none", **data},
        "model": model,
        "train": {"batch": 8, "local_steps": 3, "lr": 1e-6},
        "policy": {"name": "dpsgd"},
        "link": {"loss": loss},
        "topology": {"kind": "full"},
    }
    return gs.run(experiment, out="run", engine="numpy", show=False)


def check_boards(run: gs.Run, x: Any, *overrides: str) -> None:
    """Compare the run with the image's network on the features of `raw`, which must also fit a byte (SPEC.md 15.2)."""
    image = image_of(load_fleet("f.toml", overrides), {})
    parsed, (mean, gain) = parse_image(image), scaling_of(image)
    steps = (BY_CHANNEL.reshape(len(X), -1) - mean) * gain
    assert np.mean(np.abs(steps) > 128) < 0.01 and steps.std() > 4
    inputs = (steps / 32).T[:, :, None].astype(np.float32)
    outputs = forward(Network(Model.from_words(parsed.config)), parsed.given[:, None], inputs)[:, :, 0].T
    expected = run.predict(x, "mean", outputs=True)
    assert expected.std(axis=0).min() > 2e-3 * np.abs(expected).max(), "The outputs must depend on the input."
    assert outputs == pytest.approx(expected, abs=1e-4 * float(np.abs(expected).max()))


MODELS = {
    "folded": (ROW, [conv(1, 3, bias=False), NORM, RELU, OUT]),
    "padded": (ROW, [conv(1, 3, padding="same", stride=[1, 2], activation="relu"), NORM, OUT]),
    "normalized first": (ROW, [NORM, conv(1, 3, padding=[0, 1]), {"kind": "global_average_pool"}, OUT]),
    "grouped": (ROW, [conv(1, 2, groups=3), RELU, OUT]),
    "pooled first": (ROW, [{"kind": "max_pool", "size": [1, 2]}, {"kind": "depthwise", "kernel": [1, 2]}, OUT]),
    "residual": (ROW, [conv(1, 1, name="a"), {**NORM, "name": "b"}, conv(1, 1), NORM, {"kind": "add", "from": "b"},
                       {"kind": "add", "from": "a"}, OUT]),
    "column": (COLUMN, [conv(3, 1, padding=[2, 0, 0, 0], stride=[2, 1]), {"kind": "max_pool", "size": [2, 1]}, OUT]),
    "picture": (PICTURE, [conv(3, 2, padding="same"), NORM, {"kind": "flatten"}, RELU, OUT]),
    "dense": (ROW, [{"kind": "flatten"}, {"kind": "dense", "width": 5}, NORM, RELU, OUT]),
}  # fmt: skip


@pytest.mark.long(after=2)
@pytest.mark.parametrize("name", MODELS)
def test_a_network_on_unscaled_windows_computes_the_same_on_boards(name: str) -> None:
    shape, layers = MODELS[name]
    check_boards(train({"input": shape, "layers": layers}), X)


@pytest.mark.parametrize("x", [X, BY_CHANNEL, BY_CHANNEL.reshape(len(X), -1)], ids=["readings", "channels", "flat"])
def test_a_perceptron_follows_the_shape_of_its_samples(x: np.ndarray) -> None:
    check_boards(train([WINDOW * CHANNELS, 4, 2], x, scaling="standard"), x)


def test_a_flat_table_that_goes_reading_after_reading_must_say_so() -> None:
    flat = X.reshape(len(X), -1)
    run = train([WINDOW * CHANNELS, 4, 2], flat)
    with pytest.raises(GossamerError, match='order = "by_reading"'):
        check_boards(run, flat)
    check_boards(run, flat, "model.order=by_reading")


def test_a_convolution_that_was_trained_on_scrambled_samples_must_say_so() -> None:
    flat = BY_CHANNEL.reshape(len(X), -1)
    run = train({"input": ROW, "layers": [conv(1, 3), OUT]}, flat, scaling="standard")
    with pytest.raises(GossamerError, match='order = "by_channel"'):
        check_boards(run, flat)
    check_boards(run, flat, "model.order=by_channel")


@pytest.mark.parametrize("unit", [1, 100], ids=["counts", "units"])
def test_a_run_may_have_the_units_of_the_traces_or_those_of_the_driver(unit: int) -> None:
    write_fleet(X.reshape(-1, CHANNELS) / 100)
    run = train({"input": ROW, "layers": [conv(1, 3), OUT]}, X / unit)
    check_boards(run, X / unit, "fleet.traces.counts_per_unit=100")


def test_inputs_that_no_layer_can_rescale_are_refused() -> None:
    run = train({"input": ROW, "layers": [{"kind": "tanh"}, OUT]})
    with pytest.raises(GossamerError, match='data.scaling = "standard"'):
        check_boards(run, X)


def test_boards_start_from_a_node_if_the_mean_has_lost_what_the_nodes_know() -> None:
    # Two nodes have the same two hidden units in opposite places, so their mean gives both classes the same score.
    first = np.array([1, 0, 0, -1, 0, 0, 0, 0, 0, 1, 1, 0, 0, 0], np.float32)
    second = np.array([-1, 0, 0, 1, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0], np.float32)
    x = X[:, 0] + np.outer(2 * Y - 1, (2000, 0, 0))
    model = {"layers": [CHANNELS, 2, 2], "node_weights": np.column_stack([first, second])}
    train(model, x, scaling="standard", loss=0.999)
    write_fleet(x, window=1)
    said: list[str] = []
    assert parse_image(image_of(load_fleet("f.toml"), {}, say=said.append)).given == pytest.approx(first, abs=1e-4)
    assert mentions("".join(said), "node 0", "100.0%")


def test_a_model_that_answers_questions_must_take_the_boards_order() -> None:
    train([WINDOW * CHANNELS, 2])
    model = Given(
        np.zeros(0, np.float32),
        np.ones((2, X[0].size), np.float32),
        {"input": ROW, "layers": [conv(1, 3), OUT]},
        ("0", "1"),
        None,
    )
    with pytest.raises(GossamerError, match="reading after reading"):
        check_meaning(load_fleet("f.toml"), model)


@pytest.mark.parametrize("has_times", [True, False])
def test_columns_in_another_order_are_refused(has_times: bool) -> None:
    rows = (f"{x},{y},{z},{label}\n" for (x, y, z), label in zip(X[:, 0], Y, strict=True))
    Path("table.csv").write_text("x,y,z,label\n" + "".join(rows))
    train([CHANNELS, 2], file="table.csv", scaling="standard")
    write_fleet(X[:, 0, ::-1], "z,y,x", window=1)
    if not has_times:
        rows = (f"{z},{y},{x},{label}\n" for (x, y, z), label in zip(X[:, 0], Y, strict=True))
        Path("traces/0.csv").write_text("z,y,x,label\n" + "".join(rows))
    with pytest.raises(GossamerError) as refused:
        image_of(load_fleet("f.toml"), {})
    assert mentions(str(refused.value), 'channels = ["x", "y", "z"]')
    assert image_of(load_fleet("f.toml", ['fleet.traces.channels=["x", "y", "z"]']), {})
