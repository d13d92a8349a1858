"""A model's last activation must suit its task: what is advised, and what is refused."""

from __future__ import annotations

import numpy as np
import pytest
from sklearn.datasets import load_breast_cancer

import gossamer as gs
from gossamer.api.given import as_files, written
from gossamer.runs.jobs import prepare
from tests.messages import mentions
from tests.taken import OTHERS

X = np.random.default_rng(1).normal(size=(200, 3))
SHARES = np.tile([0.25, 0.75], 100)  # The mean is 0.5 and the deviation 0.25.
SKEWED = np.tile([0.0] + [0.5] * 9, 20)  # Standardized, these are -3 and 1/3.
SILU = [{"kind": "sigmoid"}, {"kind": "multiply", "from": "last"}]


def experiment_of(task, ending, data, outputs=1, inputs=3, **train):
    layers = [{"kind": "dense", "width": 8, "activation": "relu"}, {"kind": "dense", "width": outputs, "name": "last"}]
    layers += [{"kind": layer} if isinstance(layer, str) else layer for layer in ending]
    return OTHERS | {
        "experiment": {"nodes": 4, "rounds": 20},
        "policy": {"name": "dpsgd"},
        "data": data,
        "model": {"input": [1, 1, inputs], "layers": layers},
        "train": {"task": task, "batch": 16, "local_steps": 5, "lr": 0.1, **train},
    }


def refusal_of(task, ending, y, x=X, outputs=None, scaling="standard", **train):
    data = {"x": x[:160], "y": y[:160], "test": (x[160:], y[160:]), "scaling": scaling}
    try:
        gs.check(experiment_of(task, ending, data, outputs or y[0].size, **train))
    except gs.ExperimentError as error:
        assert "last activation" in str(error)
        return str(error)
    return None


@pytest.mark.parametrize(
    ("ending", "name", "reach"),
    [  # The mean is 0.45 and the deviation 0.15.
        (["sigmoid"], "sigmoid", "0.45 to 0.6"),
        (["hard_sigmoid", "flatten", {"kind": "dropout", "rate": 0.1}], "hard_sigmoid", "0.45 to 0.6"),
        (["tanh"], "tanh", "0.3 to 0.6"),
        (["relu6"], "relu6", "0.45 to 1.35"),
        (["relu"], "relu", "0.45 upwards"),
        ([{"kind": "dense", "width": 1, "activation": "relu"}], "relu", "0.45 upwards"),
        (["hard_swish"], "hard_swish", "0.3937 upwards"),
        (SILU, "silu", "0.4082 upwards"),
    ],
)
def test_unreachable_targets_are_refused(ending, name, reach):
    refusal = refusal_of("regression", ending, SKEWED)
    assert mentions(refusal, f", {name},", "standardized", reach, "0 to 0.5", "remove it")
    assert "multi_label" not in refusal and "standardize = false" not in refusal
    assert not refusal_of("regression", ending, SKEWED, task_options={"standardize": False})


@pytest.mark.parametrize(
    "ending", [[], [{"kind": "relu", "slope": 0.1}], ["sigmoid", {"kind": "dense", "width": 1}], ["tanh", SILU[1]]]
)
def test_outputs_without_known_bounds_are_accepted(ending):
    assert not refusal_of("regression", ending, SKEWED)


def test_only_targets_beyond_a_bound_count():
    assert not refusal_of("regression", ["tanh"], SHARES / 3)
    assert refusal_of("regression", ["tanh"], SKEWED + 10_000)
    assert mentions(refusal_of("regression", ["tanh"], np.column_stack([SHARES, -SKEWED])), "'y[1]'", "-0.5 to")


def test_raw_targets_must_be_within_reach_too():
    y = np.column_stack([SHARES, 4 * SHARES])
    assert refusal_of("regression", ["sigmoid"], y).endswith("; remove it")
    refusal = refusal_of("regression", ["sigmoid"], y, task_options={"standardize": False})
    assert mentions(refusal, "0 to 1", "'y[1]'", "1 to 3") and "standardize" not in refusal


def test_a_regression_of_two_labels_is_pointed_to_multi_label():
    assert mentions(refusal_of("regression", ["sigmoid"], SHARES.round()), "remove it", '"multi_label"')


def test_an_autoencoder_must_reach_its_scaled_features():
    x = np.column_stack([SHARES, SHARES[::-1], SKEWED])
    assert mentions(
        refusal_of("autoencoder", ["sigmoid"], SHARES.round(), x, 3), "0 to 1", "-3 to 1", 'scaling = "range"'
    )
    assert not refusal_of("autoencoder", ["sigmoid"], SHARES.round(), x, 3, scaling="range")


def test_an_autoencoder_of_bytes_is_judged_by_what_the_model_sees():
    with written(as_files(experiment_of("autoencoder", ["sigmoid"], {"set": "digits"}, 64, 64))) as (path, _):
        assert not prepare(path, (), lambda text: None).warnings


def test_a_built_in_set_is_not_advised_another_scaling():
    with pytest.raises(gs.ExperimentError, match=r"last activation.*; remove it$"):
        gs.check(experiment_of("autoencoder", ["relu"], {"set": "breast_cancer"}, 30, 30))


def test_a_few_targets_just_beyond_a_bound_are_accepted():
    y, raw = np.linspace(0, 1, 200), {"task_options": {"standardize": False}}
    assert not refusal_of("regression", ["sigmoid"], y - 0.02, **raw)
    assert refusal_of("regression", ["sigmoid"], y - 0.2, **raw)


def test_logits_must_be_able_to_be_negative():
    assert mentions(refusal_of("multi_label", ["hard_sigmoid"], SHARES.round()), "hard_sigmoid", "logits", "remove it")
    assert not refusal_of("multi_label", ["tanh"], SHARES.round())


def advice_for(ending, data, inputs=3):
    with pytest.raises(gs.ExperimentError) as caught:
        gs.check(experiment_of("classification", ending, data, inputs=inputs))
    return str(caught.value)


def test_the_advice_for_one_output_names_all_that_must_change():
    assert advice_for([], {"x": X, "y": np.arange(200) % 2}).endswith('one output, set train.task = "multi_label"')
    assert mentions(advice_for([], {"x": X, "y": ["no", "yes"] * 100}), "labels as 0 and 1", "multi_label")
    assert mentions(advice_for([], {"x": X, "y": np.arange(200) % 3}), "end with 3", "regression")


@pytest.mark.long
@pytest.mark.parametrize("is_built_in", [False, True])
def test_a_binary_classifier_that_follows_the_advice_learns(is_built_in, tmp_path):
    x, y = load_breast_cancer(return_X_y=True)
    data = {"set": "breast_cancer"} if is_built_in else {"x": x, "y": y}
    advice = advice_for(["sigmoid"], data, inputs=30)
    assert mentions(advice, 'output, set train.task = "multi_label"', "remove the last sigmoid")
    assert "regression" not in advice
    run = gs.run(experiment_of("multi_label", [], data, inputs=30), out=tmp_path / "run", show=False)
    assert np.mean(run.predict(x, "mean").ravel() == y) > 0.96 and not run.warnings
