"""Train one node privately beside Opacus, on the MNIST perceptron (docs/experiments/private-training.md).

It needs PyTorch, Opacus, the extra `privacy`, and MNIST where studies/tinygist/mnist.toml expects it.

Run: python benchmarks/private_training.py
"""

from __future__ import annotations

import tempfile
import warnings
from pathlib import Path
from statistics import fmean
from typing import Any

import numpy as np

from gossamer import twin_sim
from gossamer.experiment import load_experiment
from gossamer.job import Job
from gossamer.preparing import prepare

EXPERIMENT = Path(__file__).parents[1] / "studies/tinygist/private.toml"
SAMPLES = 6000
BATCH = 250
EPOCHS = 5
RATE = 0.5
EPSILONS = (1.0, 3.0, 8.0)
SEEDS = (1, 2, 3)
ONE_NODE = {
    "experiment.nodes": 2,  # A single node would get all of MNIST. These two share nothing, and the first counts.
    "policy.name": "local",
    "experiment.rounds": EPOCHS,
    "data.labels_per_node": 10,
    "data.samples_per_node": SAMPLES,
    "data.test_max": 10000,
    "train.batch": BATCH,
    "train.local_steps": SAMPLES // BATCH,
    "train.lr": RATE,
    "train.dp_repeatable": "true",
}


def ours(job: Job) -> tuple[float, float]:
    """Return the node's accuracy and epsilon."""
    assert job.privacy is not None
    with tempfile.TemporaryDirectory() as folder, twin_sim.open_place(job, "sim", "native", Path(folder)) as place:
        place.start(0)
        row = [place.round(number) for number in range(EPOCHS)][-1][0]
    return row["test_correct"] / row["test_count"], job.privacy.epsilons[0]


def theirs(job: Job, seed: int) -> tuple[float, float]:
    """Return the accuracy and epsilon of Opacus with the job's samples, first weights and noise level."""
    import opacus
    import torch

    assert job.privacy is not None and job.starts is not None
    torch.manual_seed(seed)
    torch.set_num_threads(1)

    def tensors(x: Any, y: Any) -> tuple[Any, Any]:
        features = x * np.float32(job.config["feature_scale"]) + np.float32(job.config["feature_offset"])
        return torch.tensor(features, dtype=torch.float32), torch.tensor(y, dtype=torch.int64)

    model = torch.nn.Sequential(torch.nn.Linear(784, 12), torch.nn.ReLU(), torch.nn.Linear(12, 10))
    torch.nn.utils.vector_to_parameters(torch.tensor(job.starts[:, 0]), model.parameters())
    x, y = job.shards[0]  # It begins with the common validation samples.
    assert len(y) == SAMPLES + (job.experiment.data.common_validation or 0)
    samples = torch.utils.data.TensorDataset(*tensors(x[-SAMPLES:], y[-SAMPLES:]))
    engine = opacus.PrivacyEngine(accountant="rdp")
    model, optimizer, batches = engine.make_private(
        module=model,
        optimizer=torch.optim.SGD(model.parameters(), lr=RATE),
        data_loader=torch.utils.data.DataLoader(samples, batch_size=BATCH),
        noise_multiplier=job.privacy.noise,
        max_grad_norm=job.privacy.clip,
    )
    for _ in range(EPOCHS):
        for features, labels in batches:
            optimizer.zero_grad()
            torch.nn.functional.cross_entropy(model(features), labels).backward()
            optimizer.step()
    features, labels = tensors(job.test_x, job.test_y)
    with torch.no_grad():
        accuracy = float((model(features).argmax(1) == labels).double().mean())
    return accuracy, engine.get_epsilon(job.privacy.delta)


def main() -> None:
    """Print the means over the seeds."""
    warnings.simplefilter("ignore")  # Opacus warns that its fast generator is not secure.
    print("| budget | noise | accuracy, Gossamer | Opacus | epsilon, Gossamer | Opacus |\n" + "|---" * 6 + "|")
    for epsilon in EPSILONS:
        results = []
        for seed in SEEDS:
            options = ONE_NODE | {"experiment.seed": seed, "train.dp_epsilon": epsilon}
            job = prepare(load_experiment(EXPERIMENT, [f"{key}={value}" for key, value in options.items()]))
            results.append((*ours(job), *theirs(job, seed)))
        accuracy, spent, their_accuracy, their_spent = map(fmean, zip(*results, strict=True))
        assert job.privacy is not None
        figures = f"{100 * accuracy:.1f} | {100 * their_accuracy:.1f} | {spent:.3f} | {their_spent:.3f}"
        print(f"| {epsilon:g} | {job.privacy.noise:.2f} | {figures} |", flush=True)


if __name__ == "__main__":
    main()
