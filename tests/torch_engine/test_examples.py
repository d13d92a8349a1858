"""The shipped examples agree with plain PyTorch loops, and the manual's code runs."""

import copy
import re
import runpy
from importlib.util import find_spec
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.spec import local
from tests.torch_engine.plain import assert_same

torch = pytest.importorskip("torch")
F = torch.nn.functional
pytestmark = pytest.mark.long
ROOT = Path(__file__).parents[2]
ROUNDS = 3


def example(name, folder, look):
    """Run an example briefly. Return its names, its first module or modules, its run, and what `look` saw."""
    path = ROOT / "examples/pytorch" / name
    assert len(path.read_text("utf-8").splitlines()) <= 50
    names, seen = runpy.run_path(str(path)), []
    torch.manual_seed(1)
    first = names["EXPERIMENT"]["model"]()
    options = {"experiment.rounds": ROUNDS}
    note = lambda view: seen.append(look(view))  # noqa: E731
    return first, gs.run(names["EXPERIMENT"], set=options, out=folder, show=False, threads=1, callback=note), seen


def training_samples(run, shards, node):
    x, y = shards[node]
    rows = local.split(1, node, len(y), round(1000 * run.experiment.data.validation))[1]
    return torch.tensor(x[rows]), torch.tensor(y[rows])


def train(run, model, samples, number, node, loss):
    x, y = samples
    own = run.experiment.train
    optimizer = torch.optim.SGD(model.parameters(), own.lr)
    rows = local.batch_positions(1, number, np.array([node]), np.array([len(y)]), own.local_steps * own.batch)
    for batch in rows.reshape(own.local_steps, own.batch):
        optimizer.zero_grad()
        loss(model, x[batch], y[batch]).backward()
        optimizer.step()


def test_fedproto_with_two_architectures(tmp_path):
    first, run, seen = example("fedproto.py", tmp_path, lambda view: (view.shards, view.test))
    shards, (test_x, test_y) = seen[0]
    models, means = [copy.deepcopy(one) for one in first], None
    samples = [training_samples(run, shards, node) for node in range(8)]

    def loss(model, x, y):
        features = model.body(x)
        return F.cross_entropy(model.head(features), y) + (0 if means is None else 0.1 * F.mse_loss(features, means[y]))

    for number in range(ROUNDS):
        for node, model in enumerate(models):
            train(run, model, samples[node], number, node, loss)
        features = torch.cat([model.body(x).detach() for model, (x, _) in zip(models, samples, strict=True)])
        labels = torch.cat([y for _, y in samples])
        means = torch.stack([features[labels == label].mean(0) for label in range(10)])
    assert_same(run, models, scaled=True)
    nearest = [torch.cdist(model.body(torch.tensor(test_x)), means).argmin(1).numpy() for model in models]
    np.testing.assert_allclose(run.final_score, [(own == test_y).mean() for own in nearest], atol=1.5 / len(test_y))


@pytest.mark.skipif(not find_spec("sktime"), reason="sktime is not installed")
def test_attention_under_gist(tmp_path):
    """The loop repeats each round's training from the weights that Gist has merged."""
    look = lambda view: (view.shards, view.weights_before_merge, view.weights_after_merge)  # noqa: E731
    model, run, seen = example("attention.py", tmp_path, look)
    layers = run.experiment.model.layout.architectures[0]
    tensors = [model.get_parameter(name) for layer in layers for name in layer.tensors]
    assert len(tensors) == len(list(model.parameters()))
    start = np.tile(torch.nn.utils.parameters_to_vector(tensors).detach().numpy()[:, None], 4)
    for number, (shards, trained, merged) in enumerate(seen):
        for node in range(4):
            torch.nn.utils.vector_to_parameters(torch.tensor(start[:, node]), tensors)
            samples = training_samples(run, shards, node)
            train(run, model, samples, number, node, lambda own, x, y: F.cross_entropy(own(x), y))
            np.testing.assert_allclose(
                trained[:, node], torch.nn.utils.parameters_to_vector(tensors).detach(), atol=1e-5
            )
        start = merged
    assert len(seen) == ROUNDS and not np.array_equal(trained, merged)


def test_the_manuals_code_runs(tmp_path, monkeypatch):
    blocks = re.findall(r"```python\n(.*?)```", (ROOT / "docs/experiments/pytorch.md").read_text("utf-8"), re.DOTALL)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "page.py").write_text("\n".join(blocks))
    run = runpy.run_path("page.py")["run"]
    assert run.experiment.model.rule_hooks == ("loss",) and run.columns["train_loss"][-1].mean() < np.log(10)
