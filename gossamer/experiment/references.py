"""Derive the experiments that show how good a result is: nodes that train alone, and one that has all their samples."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import Literal

from gossamer.experiment._model import Experiment
from gossamer.experiment._sections import ScheduleSection, TrainSection
from gossamer.experiment.policies import LocalPolicy
from gossamer.experiment.topologies import RingTopology
from gossamer.experiment.unstated import FORMER_MAX_NORM
from gossamer.spec.local import most_steps


@dataclass(frozen=True)
class Training:
    """The options of [train] that are chosen for the references."""

    optimizer: Literal["sgd", "adam"]
    lr: float
    weight_decay: float = 0.0

    def __str__(self) -> str:
        return f"{self.optimizer}, a cosine schedule from {self.lr:g}, and a weight decay of {self.weight_decay:g}"


def trained_with(experiment: Experiment, training: Training) -> Experiment:
    """Return an experiment that takes the same steps, but with these settings and a cosine schedule."""
    kept = ("batch", "local_steps", "local_epochs", "trainable", "task", "task_options")
    train = TrainSection(**{name: getattr(experiment.train, name) for name in kept}, **asdict(training))
    return experiment.model_copy(update={"train": train, "schedule": ScheduleSection(policy="cosine")})


def without_sharing(experiment: Experiment) -> Experiment:
    """Return an experiment with the same data, model, training and schedule, whose nodes have no links or faults."""
    head = experiment.experiment
    return Experiment.model_construct(
        experiment=head.model_copy(update={"pace": "lockstep", "eval_every": head.rounds}),
        data=experiment.data,
        model=experiment.model,
        train=experiment.train,
        schedule=experiment.schedule,
        policy=LocalPolicy(name="local", max_norm=FORMER_MAX_NORM),  # Stored references are named with this limit.
        topology=RingTopology(kind="ring"),
    )


def in_one_place(experiment: Experiment, steps: int) -> Experiment:
    """Return the experiment of one node that takes as many `steps` per round as all nodes together."""
    alone = without_sharing(experiment)
    train = alone.train
    local_steps = min(steps, most_steps(alone.network, train.batch))
    # Only a schedule from a rule file can make use of validation samples.
    data = alone.data if alone.schedule.program else alone.data.model_copy(update={"validation": 0.0})
    return alone.model_copy(
        update={
            "experiment": alone.experiment.model_copy(update={"nodes": 1}),
            "data": data,
            "train": train.model_copy(update={"local_steps": local_steps, "local_epochs": None}),
        }
    )
