"""Work out what an author's rules need of the rest of an experiment: options, memory of the core, metric columns."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final

from gossamer.experiment._explain import Finding
from gossamer.experiment._frames import check_partial_messages
from gossamer.experiment._setup import Setup
from gossamer.place import is_column_name
from gossamer.spec.constants import Task

if TYPE_CHECKING:
    from gossamer.rules import Program

_KEYS: Final = (("policy", "name"), ("schedule", "policy"))  # that name a class


def unmet(experiment: Setup) -> Iterator[Finding]:
    """Find where the classes of an experiment and its other options do not go together."""
    yield from _misnamed_metrics(experiment)
    if experiment.policy.program is not None:
        yield from _conflicts(experiment)
        yield from check_partial_messages(experiment)


def add_core_bytes(words: dict[str, int], experiment: Setup, fifo: int) -> None:
    """Add to the words of an image what the core keeps behind the memory of the class of [policy] (SPEC.md 14.4)."""
    program = experiment.policy.program
    assert program is not None
    if program.needs["needs_senders"]:
        words["rules_policy_kept"] += (fifo + 1) // 2 * 4
    if program.needs["needs_targets"]:
        words["rules_policy_scratch"] += 2 * 4 * experiment.train.batch * experiment.network.classes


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
    if program.needs["needs_targets"] and experiment.network.task is not Task.CLASSIFICATION:
        what = f"{program.name} uses `outputs` or `targets`, which exist only in classification"
        yield ("policy", "name"), what, "use other rules, or another train.task"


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
    """Tell whether rules set `local_steps`; the rows of present nodes then have it as an extra column."""
    programs = [getattr(experiment, name).program for name, _ in _KEYS]
    return any(program and program.sets_steps_at for program in programs)
