"""Check the committed table of studies/two_castles.toml against the program of the paper's authors.

It needs PyTorch, networkx, matplotlib, the extra `zoo`, and a checkout of github.com/Zhaoxian-Wu/IOS at commit e687969.
Their graph, training loop, attacks and aggregation rules run in float64 on the study's samples, first weights and
batches. The Gaussian attack draws its own noise. One seed takes about five minutes.

Run: python benchmarks/two_castles.py CHECKOUT [--seed 1]

With seed 1, 20 of the 25 cells agree within one point, and 11 within 0.1. The mean under sign flipping, the median
under isolation, and clipping under ALIE differ by 3 to 8 points. These runs amplify rounding errors: a learning rate of
0.9000001 instead of 0.9 moves our results by 2 to 9 points. With `data.set = "mnist"`, whose pixels range from 0 to 1
instead of -1 to 1, all three agree within 0.1 points. Clipping under the Gaussian attack differs by 5 points, since
each program draws its own noise. Clipping without attack differs by 8, because the degrees are then unequal, and the
authors use Metropolis weights where our rules use equal ones.

IOS under sign flipping reaches 89.1, 35.0 and 37.5 % with our three seeds, and 89.2, 24.2 and 27.2 % in the authors'
program. Our last two are still near 53 % after 2,000 rounds.
"""

from __future__ import annotations

import argparse
import contextlib
import csv
import io
import random
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest import mock

import numpy as np

from gossamer.job import Job
from gossamer.preparing import prepare
from gossamer.spec.local import batch_positions
from gossamer.trials import load_study

STUDIES = Path(__file__).parents[1] / "studies"
HONEST = 10
ATTACKS = {
    "Gaussian": "D_gaussian",
    "sign flipping": "D_sign_flipping",
    "isolation": "D_isolation_weight",
    "ALIE": "D_alie",
}
DEFENCES: dict[str, tuple[str, dict[str, Any]]] = {
    "mean": ("D_meanW", {}),
    "median": ("D_median", {}),
    "trimmed mean": ("D_trimmed_mean", {}),
    "clipping": ("D_self_centered_clipping", {"threshold_selection": "parameter", "threshold": 0.3}),
    "IOS": ("D_ios", {}),
}


def theirs(module: str) -> Any:
    """Import a module of the authors' package."""
    return import_module(f"ByrdLab.{module}")


def their_graph() -> Any:
    """Return the paper's graph. Its liars are the nodes 7 and 9, which the study numbers last."""
    sample = random.Random.sample  # Since Python 3.11, it refuses networkx's view of the nodes.
    with mock.patch.object(random.Random, "sample", lambda self, nodes, k: sample(self, list(nodes), k)):
        return theirs("graph").TwoCastle(k=6, byzantine_size=2, seed=40)


def their_accuracy(job: Job, defence: str, situation: str) -> float:
    """Return the honest nodes' mean accuracy after the last round."""
    torch = import_module("torch")
    torch.set_num_threads(1)
    head, datasets = job.experiment.experiment, theirs("library.dataset")

    def dataset(x: Any, y: Any) -> Any:
        return datasets.StackedDataSet(torch.tensor(x / 127.5 - 1), torch.tensor(y.astype(np.int16)))

    def batches(dataset: Any, rng_pack: object) -> Iterator[Any]:
        digit = int(dataset.targets[0])  # It is also the number of our node that has it.
        for number in range(head.rounds + 1):
            positions = batch_positions(head.seed, number, np.array([digit]), np.array([len(dataset)]), 32)
            yield dataset[positions[:, 0]]

    assert job.starts is not None
    starts = iter(job.starts.T)

    def initialize(model: Any, **_: object) -> None:
        weights = torch.tensor(next(starts))
        model.linear.weight.data.copy_(weights[:-10].reshape(10, -1))
        model.linear.bias.data.copy_(weights[-10:])

    train = dataset(*map(np.concatenate, zip(*job.shards[:HONEST], strict=True)))
    data = datasets.DataPackage("mnist", train, dataset(job.test_x, job.test_y))
    data.num_classes = 10
    task = theirs("tasks.softmaxRegression").softmaxRegressionTask(data)
    graph = their_graph() if situation in ATTACKS else their_graph().honest_subgraph()
    name, options = DEFENCES[defence]
    program = theirs("decentralizedAlgorithm").DSGD(
        graph=graph,
        aggregation=getattr(theirs("aggregation"), name)(graph, **options),
        attack=getattr(theirs("attack"), ATTACKS[situation])(graph) if situation in ATTACKS else None,
        data_package=data,
        partition_cls=theirs("library.partition").LabelSeperation,
        lr_ctrl=theirs("library.learnRateController").one_over_sqrt_k_lr(a=1, b=1),
        initialize_fn=initialize,
        get_train_iter=batches,
        fix_seed=True,
        seed=head.seed,
        **{key: getattr(task, key) for key in ("weight_decay", "model", "loss_fn", "test_fn", "get_test_iter")},
        **task.super_params | {"rounds": 1, "display_interval": head.rounds},
    )
    with contextlib.redirect_stdout(io.StringIO()):
        _, _, accuracies, _ = program.run()
    return float(accuracies[-1])


def main() -> None:
    """Print both accuracies for each cell of the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("checkout", type=Path, nargs="?")
    parser.add_argument("--seed", type=int, default=1)
    given = parser.parse_args()
    if given.checkout is None:
        parser.print_help()
        return
    sys.path.insert(0, str(given.checkout))
    trials = load_study(STUDIES / "two_castles.toml").trials
    job = prepare(next(trial for trial in trials if trial.seed == given.seed).experiment)
    print("| situation | defence | ours, % | theirs, % |\n|---|---|---|---|")
    gaps = []
    for row in csv.DictReader((STUDIES / "results/two_castles/table.csv").read_text("utf-8").splitlines()):
        if int(row["seed"]) == given.seed:
            ours, other = 100 * float(row["accuracy"]), 100 * their_accuracy(job, row["case"], row["situation"])
            print(f"| {row['situation']} | {row['case']} | {ours:.2f} | {other:.2f} |", flush=True)
            gaps.append(abs(ours - other))
    print(f"{sum(gap < 0.1 for gap in gaps)} of {len(gaps)} cells agree within 0.1 points, all within {max(gaps):.2f}")


if __name__ == "__main__":
    main()
