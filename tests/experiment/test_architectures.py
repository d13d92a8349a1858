"""Named architectures: their sizes against published ones, and what is refused."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

import gossamer as gs
from gossamer.api.given import as_files, written
from gossamer.experiment import load_experiment
from gossamer.spec.constants import LayerKind

EXAMPLE = Path(__file__).parents[2] / "examples" / "shapes_fomo.toml"
MOBILENET = {"architecture": "mobilenet_v1", "input": [32, 32, 3], "classes": 10}
LENET = {"architecture": "lenet5", "input": [28, 28, 1], "classes": 10}
FOMO = {"architecture": "fomo", "input": [96, 96, 3], "classes": 2, "width": 0.35}


def load(model: dict[str, Any], task: str | None = None) -> gs.Experiment:
    task = task or ("detection" if model.get("architecture") == "fomo" else "classification")
    with written(as_files(sections(model, task))) as (path, _):
        return load_experiment(path)


def sections(model: dict[str, Any], task: str) -> dict[str, Any]:
    return {
        "experiment": {"nodes": 2, "rounds": 1},
        "data": {"set": "digits"},
        "model": model,
        "train": {"batch": 1, "local_steps": 1, "lr": 0.1, "task": task},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "full"},
    }


@pytest.mark.parametrize(
    ("model", "parameters", "output"),
    [
        (MOBILENET | {"width": 0.5}, 74_250, (1, 1, 10)),  # the model of Gist's CIFAR-10 experiment
        # Keras' MobileNet has 4,253,864, with four numbers for each of 10,944 channels where this has a bias.
        (
            MOBILENET | {"input": [224, 224, 3], "classes": 250, "blocks": 13, "norm": "none"},
            4_253_864 - 3 * 10_944 - 750 * 1025,
            (1, 1, 250),
        ),
        (LENET, 61_706, (1, 1, 10)),
        (LENET | {"input": [32, 32, 3]}, 62_006, (1, 1, 10)),  # as in PyTorch's CIFAR-10 tutorial
    ],
)
def test_sizes_are_the_published_ones(model: dict[str, Any], parameters: int, output: tuple[int, ...]) -> None:
    network = load(model).network
    assert (network.parameters, network.shapes[-1]) == (parameters, output)


@pytest.mark.parametrize(("norm", "norms"), [("group", 8), ("layer", 8), ("none", 0)])
def test_fomo_has_the_blocks_of_mobilenet_v2(norm: str, norms: int) -> None:
    network = load(FOMO | {"norm": norm}).network
    widths = [layer.outputs for layer in network.layers if layer.kind is LayerKind.CONV]
    assert widths == [16, 16, 8, *[48, 48, 8] * 2, 48, 48, 16, *[96, 96, 16] * 2, 96, 32, 3]
    assert network.shapes[-1] == (12, 12, 3)
    sums = [at - layer.source for at, layer in enumerate(network.layers) if layer.kind is LayerKind.ADD]
    assert sums == [5 if norms else 4] * 3  # each reaches over one block
    groups = [layer.groups for layer in network.layers if layer.kind is LayerKind.NORM]
    assert len(groups) == norms and (set(groups) == {1}) == (norm == "layer")


def test_an_architecture_is_recorded_by_name_and_can_be_overridden(tmp_path: Path) -> None:
    experiment = load_experiment(EXAMPLE)
    (record := tmp_path / "copy.toml").write_text(experiment.dumps())
    assert load_experiment(record) == experiment and "layers" not in experiment.dumps()
    assert load_experiment(record, ["model.width=0.5"]).identity() != experiment.identity()
    classify = "train.task=classification"
    assert len(load_experiment(record, ["model.architecture=lenet5", classify]).network.layers) == 7
    assert load_experiment(record, ["model.layers=[4, 2]", classify]).network.parameters == 10


@pytest.mark.parametrize(
    ("model", "task", "message"),
    [
        (LENET | {"architecture": "mobilenet"}, None, "did you mean 'mobilenet_v1'"),
        (LENET | {"layers": [4, 2]}, None, "has both layers and architecture"),
        ({"architecture": "lenet5", "input": [28, 28, 1]}, None, "model.classes: is missing"),
        ({"architecture": "lenet5", "classes": 2}, None, "model.input: is missing"),
        ({"layers": [4, 2], "width": 0.5}, None, "model.width: applies only to model.architecture"),
        (LENET | {"norm": "layer"}, None, "architecture 'lenet5' has no such option"),
        (LENET | {"input": [8, 8, 1]}, None, "model.input: does not suit layer 3 of 'lenet5': .*give a larger input"),
        (MOBILENET | {"blocks": 14}, None, "model.blocks: is 14"),
        (FOMO, "classification", "'fomo' is a detector"),
        (FOMO | {"input": [8, 8, 1]}, None, "end in one cell"),
        (FOMO | {"classes": 256}, None, "end in 257 channels"),
        (MOBILENET, "detection", "end in one cell"),
    ],
)
def test_what_is_refused(model: dict[str, Any], task: str | None, message: str) -> None:
    with pytest.raises(gs.ExperimentError, match=message):
        load(model, task)
