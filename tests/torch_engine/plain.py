"""Train nodes in a plain PyTorch loop, on the batches that SPEC.md 4.2 gives them."""

import copy

import numpy as np
import torch
from torch.nn import functional

import gossamer as gs
from gossamer.spec import local

NODES, ROUNDS, BATCH, STEPS, SEED = 4, 2, 6, 3, 5


def shards_of(shape, *, tokens=0, sizes=(12,) * NODES):
    """Return samples of three classes for each node, and test samples."""
    rng = np.random.default_rng(0)

    def part(count):
        x = rng.integers(0, tokens, (count, *shape)) if tokens else rng.normal(size=(count, *shape)).astype(np.float32)
        return x, np.arange(count) % 3

    return {"shards": [part(size) for size in sizes], "test": part(9), "validation": 0.0}


def experiment(model, data, **tables):
    train = {"batch": BATCH, "lr": 0.1, **tables.pop("train", {})}
    return {
        "experiment": {"nodes": len(data["shards"]), "rounds": ROUNDS, "seed": SEED, **tables.pop("experiment", {})},
        "data": data,
        "model": model,
        "train": train if "local_epochs" in train else {"local_steps": STEPS, **train},
        "policy": "dpsgd",
        "topology": "full",
        **tables,
    }


def run(folder, model, data, **tables):
    return gs.run(experiment(model, data, **tables), out=folder, show=False, threads=1)


def batches(data, number, node, steps=STEPS):
    x, y = map(torch.from_numpy, data["shards"][node])
    rows = local.batch_positions(SEED, number, np.array([node]), np.array([len(y)]), steps * BATCH)
    return [(x[own], y[own]) for own in rows.reshape(steps, BATCH)]


def average(models):
    states = [model.state_dict() for model in models]
    floats = [name for name, tensor in states[0].items() if tensor.is_floating_point()]
    mean = {name: torch.stack([state[name] for state in states]).mean(0) for name in floats}
    for model in models:
        model.load_state_dict(mean, strict=False)


def trained(model, data, *, optimizer=None, loss=None, merge=average, steps=lambda samples: STEPS):
    """Return each node's module after the rounds. `loss` gets the node, its module and the batch."""
    models = [copy.deepcopy(one) for one in (model if isinstance(model, list) else [model] * len(data["shards"]))]
    optimizers = [(optimizer or (lambda own: torch.optim.SGD(own, 0.1)))(one.parameters()) for one in models]
    loss = loss or (lambda node, module, x, y: functional.cross_entropy(module(x), y))
    for number in range(ROUNDS):
        for node, (module, own) in enumerate(zip(models, optimizers, strict=True)):
            module.train()
            for x, y in batches(data, number, node, steps(len(data["shards"][node][1]))):
                own.zero_grad()
                loss(node, module, x, y).backward()
                own.step()
        merge(models)
    return [one.eval() for one in models]


def assert_same(found, models, **options):
    """Compare the weights of a run with those of each node's module."""
    for node, model in enumerate(models):
        blank = copy.deepcopy(model)
        for tensor in blank.state_dict().values():
            tensor.zero_()
        loaded = found.load_into(blank, node, **options).state_dict()
        for name, tensor in model.state_dict().items():
            if tensor.is_floating_point():
                torch.testing.assert_close(loaded[name], tensor, rtol=0, atol=1e-5, msg=lambda text, n=name: n + text)
