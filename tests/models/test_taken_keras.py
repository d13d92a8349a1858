"""Keras models as the layers of nodes. Keras' own forward pass is the reference."""

from __future__ import annotations

import os
from collections.abc import Iterator
from importlib.util import find_spec
from typing import Any

import numpy as np
import pytest
from sklearn.datasets import load_breast_cancer

import gossamer as gs
from gossamer.api.models import take
from tests.messages import mentions
from tests.taken import OTHERS, computed

pytestmark = pytest.mark.filterwarnings("ignore:__array__ implementation")  # Keras with numpy 2
RANDOM = np.random.default_rng(3)


@pytest.fixture
def keras() -> Any:
    if find_spec("tensorflow") is None:
        os.environ.setdefault("KERAS_BACKEND", "torch")
    return pytest.importorskip("keras")


def layers_of(keras: Any, kind: str) -> Iterator[Any]:
    layers = keras.layers
    if kind == "dense":
        yield from (layers.Input((6,)), layers.Dense(5, activation="relu"), layers.Dropout(0.1), layers.Dense(3))
        return
    yield layers.Input((8, 6, 2))
    if kind == "windows":
        yield layers.Conv2D(4, 3, padding="same", strides=2, activation="relu", groups=2)
        yield layers.DepthwiseConv2D((2, 3), depth_multiplier=2)
        yield layers.ReLU()
        yield layers.AveragePooling2D((2, 1), padding="same")
        yield from (layers.Flatten(), layers.Dense(3))
    else:
        yield from (layers.Conv2D(4, (3, 2)), layers.GroupNormalization(2, epsilon=1e-5), layers.Activation("relu"))
        yield from (layers.MaxPooling2D(2), layers.Conv2D(3, 1), layers.GlobalAveragePooling2D())


@pytest.mark.parametrize("kind", ["dense", "windows", "norm"])
def test_a_keras_model_computes_the_same(keras: Any, kind: str) -> None:
    model = keras.Sequential(list(layers_of(keras, kind)))
    for weights in model.weights:
        weights.assign(RANDOM.normal(size=weights.shape, scale=0.5))
    x = RANDOM.normal(size=(12, *model.input_shape[1:])).astype(np.float32)
    expected = np.asarray(keras.ops.convert_to_numpy(model(x, training=False)))
    assert computed(model, x, 3) == pytest.approx(expected, rel=1e-4, abs=1e-5)


def test_all_layers_that_a_node_lacks_are_named(keras: Any) -> None:
    layers = keras.layers
    model = keras.Sequential(
        [
            layers.Input((6, 2)),
            layers.LSTM(4, name="memory"),
            layers.Dense(4, activation="gelu", name="bent"),
            layers.Dense(2, activation="elu", name="last"),
        ]
    )
    with pytest.raises(gs.ExperimentError) as caught:
        computed(model, np.zeros((12, 6, 2), np.float32), 2)
    lines = str(caught.value).splitlines()
    assert [line.partition(";")[0] for line in lines] == [
        "model: layer 'memory' (LSTM) is not supported on nodes",
        "model: layer 'bent' (Dense) has the activation 'gelu'",
        "model: layer 'last' (Dense) has the activation 'elu'",
    ]


def test_each_refusal_and_the_advice_are_given_once(keras: Any) -> None:
    layers = keras.layers
    bent = [layers.Dense(4, "gelu", name=f"d{number}") for number in range(8)]
    model = keras.Sequential([keras.Input((6, 2)), layers.LSTM(4, name="memory"), *bent, layers.Reshape((2, 2))])
    with pytest.raises(gs.ExperimentError) as caught:
        take(model, None, None, "classification")
    first, second = str(caught.value).splitlines()
    assert first == "model: layer 'memory' (LSTM) is not supported on nodes"
    assert mentions(second, "'d0' (Dense)", "'gelu'", "'d1', 'd2', 'd3', 'd4' and 3 more; nodes train")


def test_frozen_layers_stay_frozen(keras: Any) -> None:
    layers = keras.layers
    model = keras.Sequential(
        [layers.Input((6,)), layers.Dense(5, activation="relu", name="body"), layers.Dense(3, name="head")]
    )
    model.get_layer("body").trainable = False
    data = {"x": np.zeros((12, 6), np.float32), "y": np.arange(12) % 3}
    assert gs.check({**OTHERS, "data": data, "model": model}).train.trainable == ("head",)


def assert_same(keras: Any, model: Any) -> None:
    for weights in model.weights:
        values = RANDOM.normal(size=weights.shape, scale=0.5)
        weights.assign(values**2 + 0.1 if "variance" in weights.name else values)
    x = RANDOM.normal(size=(12, *model.input_shape[1:])).astype(np.float32)
    expected = np.asarray(keras.ops.convert_to_numpy(model(x, training=False)))
    assert computed(model, x, 3) == pytest.approx(expected, rel=1e-4, abs=1e-5)


def test_signals_and_batch_normalization(keras: Any) -> None:
    layers = keras.layers
    body = keras.Sequential(
        [
            *(layers.Input((21, 3)), layers.BatchNormalization(center=False)),
            *(layers.Conv1D(4, 4, strides=2, padding="same", use_bias=False), layers.BatchNormalization()),
            *(layers.MaxPooling1D(2), layers.ReLU(), layers.DepthwiseConv1D(2, depth_multiplier=2, use_bias=False)),
            *(layers.BatchNormalization(scale=False), layers.Activation("tanh"), layers.AveragePooling1D(2)),
        ]
    )
    head = [layers.Conv1D(5, 1, activation="relu"), layers.BatchNormalization(), layers.GlobalMaxPooling1D()]
    head += [layers.Dense(4, activation="sigmoid"), layers.Dense(3)]
    assert_same(keras, keras.Sequential([layers.Input((21, 3)), body, *head]))


def test_a_rescaling_is_a_frozen_layer_that_absorbs_no_normalization(keras: Any) -> None:
    layers = keras.layers
    front = [layers.Input((4, 3, 2)), layers.Rescaling(0.25, offset=-1), layers.BatchNormalization(name="norm")]
    model = keras.Sequential([*front, layers.Conv2D(2, 3, padding="same", name="conv"), layers.Flatten()])
    model.add(layers.Dense(3, name="head"))
    assert_same(keras, model)
    data = {"x": np.zeros((12, 4, 3, 2), np.float32), "y": np.arange(12) % 3}
    experiment = {**OTHERS, "data": data, "model": {"layers": model, "batch_norm": "fold"}}
    assert gs.check(experiment).train.trainable == ("norm", "conv", "head")


@pytest.mark.long
def test_learned_weights_return_only_to_a_model_with_the_same_rescaling(keras: Any, tmp_path: Any) -> None:
    def model(scale: float) -> Any:
        return keras.Sequential([keras.Input((6,)), keras.layers.Rescaling(scale), keras.layers.Dense(3)])

    data = {"x": RANDOM.normal(size=(24, 6)).astype(np.float32), "y": np.arange(24) % 3}
    run = gs.run({**OTHERS, "data": data, "model": model(0.5)}, out=tmp_path / "run", engine="numpy", show=False)
    found = keras.ops.convert_to_numpy(run.load_into(model(0.5), 0)(data["x"]))
    assert found == pytest.approx(run.predict(data["x"], 0, outputs=True), abs=1e-5)
    with pytest.raises(gs.GossamerError, match="constants"):
        run.load_into(model(0.25), 0)


def test_residual_blocks_with_a_layer_that_is_called_twice(keras: Any) -> None:
    layers = keras.layers
    given, relu = keras.Input((6, 5, 2)), layers.ReLU()
    x = relu(layers.Conv2D(4, 3)(given))
    x = relu(layers.Add()([x, layers.BatchNormalization()(layers.Conv2D(4, 3, padding="same")(x))]))
    x = layers.Conv2D(4, 1)(x) + x
    assert_same(keras, keras.Model(given, layers.Dense(3)(layers.Flatten()(x))))


def test_operations_between_layers_are_not_overlooked(keras: Any) -> None:
    given = keras.Input((6,))
    model = keras.Model(given, keras.layers.Dense(3)(given * 2))
    with pytest.raises(gs.ExperimentError, match=r"\(Multiply\) does not multiply two tensors"):
        computed(model, np.zeros((12, 6), np.float32), 3)


def excited(keras: Any) -> Any:
    layers = keras.layers
    given = keras.Input((8, 6, 2))
    x = layers.Conv2D(4, 3, 2, use_bias=False)(layers.ZeroPadding2D(((0, 1), (1, 1)))(given))
    x = layers.SpatialDropout2D(0.1)(layers.ReLU(6.0)(layers.BatchNormalization()(x)))
    gate = layers.Reshape((1, 1, 4))(layers.Dense(4, "hard_sigmoid")(layers.GlobalAveragePooling2D()(x)))
    x = layers.Multiply()([gate, layers.DepthwiseConv2D(3, padding="same", activation="hard_swish")(x)])
    shortcut = layers.GroupNormalization(2)(layers.Conv2D(4, 1, 2, activation="swish")(given))
    return keras.Model(given, layers.Dense(3)(layers.Flatten()(layers.LeakyReLU()(layers.Add()([x, shortcut])))))


def test_branches_train_and_return_to_another_copy(keras: Any, tmp_path: Any) -> None:
    assert_same(keras, excited(keras))
    x = RANDOM.normal(size=(24, 8, 6, 2)).astype(np.float32)
    experiment = {**OTHERS, "data": {"x": x, "y": np.arange(24) % 3}, "model": excited(keras)}
    run = gs.run(experiment, out=tmp_path / "run", engine="numpy")
    assert run.experiment.network.statistics.size == 8 and not [text for text in run.warnings if "Keras" in text]
    found = keras.ops.convert_to_numpy(run.load_into(excited(keras), 1)(x, training=False))
    assert found == pytest.approx(run.predict(x, 1, outputs=True), rel=1e-4, abs=1e-5)


def test_what_nodes_do_differently_is_named(keras: Any) -> None:
    class Dense(keras.layers.Dense):
        def call(self, x: Any) -> Any:
            return 2 * super().call(x)

    first = keras.layers.Dense(4, kernel_regularizer="l2", bias_constraint="non_neg", name="first")
    with pytest.raises(gs.GossamerError, match="other outputs than Keras"):
        take(keras.Sequential([keras.Input((6,)), Dense(3)]), None, None, "classification")
    (warning,) = take(keras.Sequential([keras.Input((6,)), first]), None, None, "classification").warnings
    assert mentions(warning, "kernel_regularizer of layer 'first'", "bias_constraint")


@pytest.mark.parametrize("activation", [None, "softmax"])
def test_a_difference_that_only_training_shows_is_named(keras: Any, activation: str | None) -> None:
    def warnings_with(change: Any) -> Any:
        class Dense(keras.layers.Dense):
            def call(self, x: Any, training: bool = False) -> Any:
                return change(super().call(x), training)

        rest = keras.layers.BatchNormalization(), keras.layers.Dropout(0.5), keras.layers.Dense(3, activation)
        model = keras.Sequential([keras.Input((6,)), Dense(5, name="odd"), *rest])
        before = model.get_weights()
        found = take(model, None, None, "classification").warnings
        np.testing.assert_equal(model.get_weights(), before)
        return found

    assert not warnings_with(lambda z, training: z)
    assert mentions(*warnings_with(lambda z, training: 2 * z if training else z), "in training, layer 'odd'")
    assert mentions(
        *warnings_with(lambda z, training: 2 * z - keras.ops.stop_gradient(z)), "'odd' gets another gradient"
    )


def sensor_network(keras: Any, kind: str) -> Any:
    layers = keras.layers
    match kind:
        case "separable 1-D":
            shape, body = (17, 3), [layers.SeparableConv1D(5, 4, 2, "same", depth_multiplier=2, activation="relu")]
            body += [layers.SeparableConv1D(4, 3, use_bias=False), layers.Activation("tanh")]
        case "separable 2-D":
            shape, body = (9, 7, 2), [layers.SeparableConv2D(4, (3, 2), 2, "same", depth_multiplier=3, use_bias=False)]
            body += [layers.ReLU(), layers.ZeroPadding2D(1), layers.SeparableConv2D(3, (2, 3), activation="sigmoid")]
        case "causal":
            shape, body = (16, 2), [layers.Conv1D(4, 5, padding="causal", activation="relu")]
            body += [layers.Conv1D(3, 4, strides=3, padding="causal"), layers.Conv1D(2, 1, padding="causal")]
        case "flat input":
            shape, body = (36,), [layers.Reshape((-1, 3)), layers.Conv1D(4, 3), layers.Reshape((-1,))]
        case _:
            shape, body = (12, 3), [layers.Reshape((12, 3, 1)), layers.Conv2D(4, (3, 2), activation="relu")]
    return keras.Sequential([keras.Input(shape), *body, layers.Flatten(), layers.Dense(3)])


@pytest.mark.long
@pytest.mark.parametrize("kind", ["separable 1-D", "separable 2-D", "causal", "flat input", "signal as image"])
def test_a_step_of_a_sensor_network_is_that_of_keras(keras: Any, kind: str, tmp_path: Any) -> None:
    model = sensor_network(keras, kind)
    before = [RANDOM.normal(size=weights.shape, scale=0.4).astype(np.float32) for weights in model.weights]
    model.set_weights(before)
    x, y = RANDOM.normal(size=(18, *model.input_shape[1:])).astype(np.float32), np.arange(18) % 3
    experiment = {
        "experiment": {"nodes": 1, "rounds": 1},
        "data": {"x": x[:12], "y": y[:12], "test": (x[12:], y[12:]), "validation": 0},
        "model": model,
        "train": {"batch": 12, "local_epochs": 1, "lr": 0.1},
        "policy": {"name": "local"},
        "topology": {"kind": "ring"},
    }
    run = gs.run(experiment, out=tmp_path / "run", show=False)
    assert not run.warnings
    model.compile(keras.optimizers.SGD(0.1), keras.losses.SparseCategoricalCrossentropy(from_logits=True))
    model.train_on_batch(x[:12], y[:12])
    learned = run.load_into(sensor_network(keras, kind), 0).get_weights()
    for ours, theirs, start in zip(learned, model.get_weights(), before, strict=True):
        assert np.abs(theirs - start).max() > 1e-4
        assert ours == pytest.approx(theirs, abs=1e-6)
    assert run.predict(x, 0, outputs=True) == pytest.approx(keras.ops.convert_to_numpy(model(x)), abs=1e-5)


def test_a_separable_convolution_is_frozen_and_folded_as_a_whole(keras: Any) -> None:
    layers = keras.layers
    body = [layers.SeparableConv1D(4, 3, name="fixed", trainable=False), layers.SeparableConv1D(2, 2, name="free")]
    body += [layers.BatchNormalization(), layers.Flatten(), layers.Dense(3, name="head")]
    model = keras.Sequential([keras.Input((9, 2)), *body])
    assert_same(keras, model)
    taken = take(model, None, None, "classification", "fold")
    assert taken.trainable() == ["free.depthwise", "free.pointwise", "head"] and not taken.warnings


def test_what_separable_convolutions_and_reshapes_cannot_do_is_refused(keras: Any) -> None:
    layers, given = keras.layers, keras.Input((6, 2))
    twice, image = layers.SeparableConv1D(2, 1), layers.Reshape((6, 2, 1))(given)
    branches = [layers.Dense(3)(layers.Flatten()(one)) for one in (image, given)]
    for result, said in [
        (twice(twice(given)), "shares its weights"),
        (layers.SeparableConv1D(2, 2, dilation_rate=2)(given), "dilation_rate"),
        (layers.Reshape((3, 4))(layers.Conv1D(2, 1)(given)), "1 x 6 x 2 to 1 x 3 x 4.*only before all layers"),
        (layers.Reshape((2, 3, 2, 1))(given), "makes 4 axes"),
        (layers.Add()(branches), "without its reshaping"),
        (layers.ZeroPadding1D(1)(given), "must return only the output of its last layer"),
    ]:
        with pytest.raises(gs.ExperimentError, match=said):
            take(keras.Model(given, result), None, None, "classification")


@pytest.mark.long
def test_a_binary_classifier_needs_only_the_task_that_is_advised(keras: Any, tmp_path: Any) -> None:
    x, y = load_breast_cancer(return_X_y=True)
    keras.utils.set_random_seed(1)
    model = keras.Sequential([keras.Input((30,)), keras.layers.Dense(8, "relu"), keras.layers.Dense(1, "sigmoid")])
    data = {"x": x, "y": y, "scaling": "standard"}
    experiment = {**OTHERS, "experiment": {"nodes": 4, "rounds": 20}, "data": data, "model": model}
    experiment |= {"train": {"batch": 16, "local_steps": 5, "lr": 0.1}, "policy": {"name": "dpsgd"}}
    with pytest.raises(gs.ExperimentError, match='task = "multi_label"'):
        gs.check(experiment)
    experiment["train"]["task"] = "multi_label"
    run = gs.run(experiment, out=tmp_path / "run", show=False)
    assert np.mean(run.predict(x, "mean").ravel() == y) > 0.96 and not run.warnings


@pytest.mark.parametrize("shape", [(None, 3), (2, 2, 2, 3)])
def test_an_input_that_nodes_cannot_hold_is_refused(keras: Any, shape: Any) -> None:
    model = keras.Sequential([keras.Input(shape), keras.layers.Reshape((-1, 3)), keras.layers.Dense(2)])
    with pytest.raises(gs.GossamerError, match="three axes of fixed lengths"):
        take(model, None, None, "classification")


def test_a_softmax_in_a_regression_is_refused(keras: Any) -> None:
    model = keras.Sequential([keras.Input((6,)), keras.layers.Dense(2, "softmax")])
    with pytest.raises(gs.ExperimentError, match="softmax, which the loss of regression does not have; remove it"):
        take(model, None, None, "regression")
