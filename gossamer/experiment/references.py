"""Derive the experiments that show how good a result is: nodes that train alone, and one that has all their samples."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import Literal

from gossamer.experiment._model import Experiment
from gossamer.experiment._sections import RulesSchedule, ScheduleSection, TrainSection
from gossamer.experiment.module_section import with_rule_hooks
from gossamer.experiment.policies import LocalPolicy, PolicySection, RulesPolicy
from gossamer.experiment.topologies import RingTopology
from gossamer.experiment.unstated import FORMER_MAX_NORM
from gossamer.spec.local import most_steps


@dataclass(frozen=True)
class Training:
    """The options of [train] that are chosen for the references."""

    optimizer: Literal["sgd", "adam"]
    lr: float
    weight_decay: float = 0.0

    def describe(self, experiment: Experiment) -> str:
        """Name the settings, for the experiment that `trained_with` has returned."""
        schedule = "a cosine schedule" if experiment.schedule.program is None else "your schedule"
        return f"{self.optimizer}, {schedule} from {self.lr:g}, and a weight decay of {self.weight_decay:g}"


def _defines_task(section: PolicySection | ScheduleSection | RulesSchedule) -> bool:
    """Tell whether a section's class has `loss` or `predict`. Without them, the model may not learn its task at all."""
    return (program := section.program) is not None and not program.hooks.isdisjoint(("loss", "predict"))


def trained_with(experiment: Experiment, training: Training) -> Experiment:
    """Return an experiment that takes the same steps, but with these settings and a cosine schedule.

    A schedule that defines the loss or the prediction stays.
    """
    kept = ("batch", "local_steps", "local_epochs", "trainable", "task", "task_options", "device")
    train = TrainSection(**{name: getattr(experiment.train, name) for name in kept}, **asdict(training))
    schedule = experiment.schedule if _defines_task(experiment.schedule) else ScheduleSection(policy="cosine")
    return experiment.model_copy(update={"train": train, "schedule": schedule})


def without_sharing(experiment: Experiment) -> Experiment:
    """Return an experiment with the same data, model, training and schedule, whose nodes have no links or faults.

    Of its policy, only a class's loss and prediction stay.
    """
    head, own = experiment.experiment, experiment.policy
    policy = LocalPolicy(name="local", max_norm=FORMER_MAX_NORM)  # Stored references are named with this limit.
    if isinstance(own, RulesPolicy) and _defines_task(own):
        policy = own.alone()
    sections = with_rule_hooks({"model": experiment.model, "schedule": experiment.schedule, "policy": policy})
    return Experiment.model_construct(
        experiment=head.model_copy(update={"pace": "lockstep", "eval_every": head.rounds}),
        data=experiment.data,
        model=sections["model"],
        train=experiment.train,
        schedule=experiment.schedule,
        policy=policy,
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
