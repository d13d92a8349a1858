"""Work out what an author's rules need of the rest of an experiment: options, memory of the core, metric columns."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final

from gossamer.experiment._explain import Finding
from gossamer.experiment.assumptions import assumed_by
from gossamer.experiment.frames import check_partial_messages
from gossamer.experiment.policies import GistPolicy
from gossamer.experiment.setup import Setup
from gossamer.place import is_column_name
from gossamer.spec.constants import Task

if TYPE_CHECKING:
    from gossamer.rules import Program

_KEYS: Final = (("policy", "name"), ("schedule", "policy"))  # that name a class
# The tasks whose batches gs_rules_step.c can show to rules.
_OPEN_TASKS: Final = Task.CLASSIFICATION, Task.REGRESSION, Task.MULTI_LABEL, Task.AUTOENCODER
# Through these names, a class learns something about its node's samples.
_OF_SAMPLES: Final = frozenset({"see_gradient", "see_loss", "validate", "validation_loss", "success", "w"})


def unmet(experiment: Setup) -> Iterator[Finding]:
    """Find where the classes of an experiment and its other options do not go together."""
    yield from _misnamed_metrics(experiment)
    yield from unmet_in_training(experiment)
    if experiment.policy.program is not None:
        yield from _conflicts(experiment)
        yield from check_partial_messages(experiment)


def batch_bytes(experiment: Setup, program: Program) -> int:
    """Return the size of a batch's arrays, which the core keeps behind a class's scratch memory (SPEC.md 14.4)."""
    needs = program.needs
    arrays = 2 * needs["needs_targets"] + needs["needs_logits"] + needs["needs_logit_gradient"]
    return arrays * 4 * experiment.train.batch * experiment.network.classes


def why_schedule_needs_memory(experiment: Setup) -> str | None:
    """Say what the class of [schedule] does that a frugal node cannot, if anything."""
    if (program := experiment.schedule.program) is None:
        return None
    if "see_gradient" in program.entries:
        return f"{program.name} defines see_gradient"
    return f"{program.name} sets samples" if program.sets_samples else None


def unmet_in_training(experiment: Setup) -> Iterator[Finding]:
    """Find what conflicts with classes that change the loss or the samples."""
    policy, schedule = experiment.policy.program, experiment.schedule.program
    sets_steps = None
    for key, program in zip(reversed(_KEYS), (schedule, policy), strict=True):
        if program is None:
            continue
        if program.needs["needs_targets"] and experiment.network.task not in _OPEN_TASKS:
            task = experiment.network.task.name.lower()
            what = f"{program.name} uses the outputs or targets of a batch, which rules cannot see in {task}"
            yield key, what, "use other rules, or another train.task"
        if "validated_success" in program.uses and program is schedule and not experiment.data.validation:
            yield ("data", "validation"), f"is 0, but {program.name} calls validate()", "set it to 0.2, for example"
        sets_steps = program.name if program.sets_steps_at else sets_steps
        if program.sets_samples and sets_steps and experiment.train.local_epochs:
            what = f"cannot follow the samples that {program.name} sets, because {sets_steps} also sets local_steps"
            yield ("train", "local_epochs"), what, "replace it with local_steps, and compute the steps in the class"
    if why := why_schedule_needs_memory(experiment):
        for at, group in enumerate(experiment.boards.groups):
            if option := group.frugal_option:
                yield ("boards", at, option), f"{why}, which frugal nodes cannot run", "remove it, or the schedule"
    if policy is not None and schedule is not None:
        yield from _conflicts_of_classes(policy, schedule)


def _conflicts_of_classes(policy: Program, schedule: Program) -> Iterator[Finding]:
    if "backward" in policy.uses and "see_gradient" in schedule.entries:
        what = f"{policy.name} calls backward(), which would discard the gradient that {schedule.name} leaves"
        yield ("schedule", "policy"), what, "write the whole loss in one of the two classes"
    if policy.scored and schedule.scored:
        what = f"{policy.name} and {schedule.name} both set `scored`, but a node reports one model"
        yield ("schedule", "policy"), what, "remove it from one of them"
    seen = sorted(_OF_SAMPLES & {*schedule.uses, *schedule.entries})
    if schedule.sets_samples and seen and "secret noise" in assumed_by(policy):
        what = (
            f"{schedule.name} uses `{seen[0]}` and sets samples, so whether a node sends at all could reveal its data, "
            f"which the noise of {policy.name} does not cover"
        )
        yield ("schedule", "policy"), what, "set samples from the round and the node only"


def scores_of_another_loss(experiment: Setup) -> Iterator[str]:
    """Warn if Gist ranks the weights by the task's loss, although a schedule changes the gradient."""
    from gossamer.rules.scores import score_named

    policy, schedule = experiment.policy, experiment.schedule.program
    is_changed = schedule is not None and "see_gradient" in schedule.entries
    if is_changed and isinstance(policy, GistPolicy) and score_named(policy.score).follows_training:
        yield (
            f"policy.score: {policy.score!r} is computed from the task's loss, without the schedule's see_gradient; "
            'choose "gradient", "taylor" or "fisher" to rank by the gradients that were applied'
        )


def missed_senders(experiment: Setup) -> Iterator[str]:
    """Warn if rules may leave a node without samples, and so silent, although the policy counts on every node."""
    policy, programs = experiment.policy, (experiment.schedule.program, experiment.policy.program)
    counts_on_all = policy.name in ("choco", "segmented_gossip") or (
        policy.program is not None and (policy.program.asks or "no loss" in assumed_by(policy.program))
    )
    for program in programs if counts_on_all else ():
        if program is not None and program.may_empty_shard:
            yield (
                f"policy.name: needs every node to send, but a node only listens while {program.name} sets its "
                "samples to 0; write self.samples = max(1, ...)"
            )


def _conflicts(experiment: Setup) -> Iterator[Finding]:
    """Find the options that the class of [policy] would silently ignore, and what it needs but does not get."""
    policy: Any = experiment.policy
    program: Program = policy.program
    ignored = {}
    if "merge" in program.entries:
        ignored = dict.fromkeys(("robust", "merge_momentum", "own_weight"), "defines its own merge")
    if "own values" in program.uses:
        ignored["error_feedback"] = "packs its own arrays"
    for key, why in ignored.items():
        if getattr(policy, key) != type(policy).model_fields[key].default:
            yield (
                ("policy", key),
                f"does not apply, because {program.name} {why}",
                "remove it, or write it in the class",
            )
    if "validate" in program.uses and not experiment.data.validation:
        yield ("data", "validation"), f"is 0, but {program.name} calls validate()", "set it to 0.2, for example"


def _misnamed_metrics(experiment: Setup) -> Iterator[Finding]:
    """Find the kept fields that cannot be columns of the metrics."""
    room = 2 * (experiment.network.layers_room - len(experiment.network.trainable))  # in METRICS (SPEC.md 14.4)
    taken = {"local_steps"} if chooses_steps(experiment) else set()
    for name, tag in _KEYS:
        program = getattr(experiment, name).program
        for field in program.metrics if program else ():
            if field in taken or not is_column_name(field):
                yield (
                    (name, tag),
                    f"{program.name}'s metric `{field}` has the name of an existing column",
                    "give it another name",
                )
            elif len(taken) == room:
                what = (
                    f"{program.name}'s metric `{field}` is one too many: a report has room for {room} with this model"
                )
                yield (name, tag), what, "remove a metric=True"
            taken.add(field)


def metrics_of(experiment: Setup) -> dict[str, str]:
    """Return the words that rules add to METRICS, with their types: kept fields, then the steps if they choose them."""
    programs = [getattr(experiment, name).program for name, _ in _KEYS]
    kept = {field: kind for program in programs if program for field, kind in program.metrics.items()}
    return kept | {"local_steps": "u32"} if chooses_steps(experiment) else kept


def drains(experiment: Setup) -> bool:
    """Tell whether nodes leave when their batteries are empty."""
    return experiment.energy.battery_mah is not None and experiment.experiment.pace == "lockstep"


def reads_charge(experiment: Setup) -> bool:
    """Tell whether rules read the `charge` of their node's battery."""
    programs = [getattr(experiment, name).program for name, _ in _KEYS]
    return any(program and "charge" in program.uses for program in programs)


def chooses_steps(experiment: Setup) -> bool:
    """Tell whether rules set `local_steps` or `samples`; present nodes then report their steps as an extra column."""
    programs = [getattr(experiment, name).program for name, _ in _KEYS]
    return any(program and program.varies_steps for program in programs)
