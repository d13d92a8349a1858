"""Decide whether a recorded run can become a longer one."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from gossamer.errors import RunError
from gossamer.experiment import Experiment
from gossamer.results.recorded import WEIGHTS, different_keys
from gossamer.system import quoted


def is_longer(asked: Experiment, recorded: Experiment, folder: Path) -> bool:
    """Tell whether an experiment is the recorded one with more rounds.

    Raises: RunError if it is, but the recorded rounds would have been different in the longer run.
    """
    more = asked.experiment.rounds - recorded.experiment.rounds
    if more <= 0 or different_keys(recorded, asked).keys() != {"experiment.rounds"}:
        return False
    for reason in _dependences(asked):
        fix = "start a new run with another --out"
        if (folder / WEIGHTS).is_file():
            start = quoted(f"model.node_weights={(folder / WEIGHTS).resolve()}")
            fix += f"; with --set {start}, it begins with these weights"
        raise RunError(f"cannot take more rounds, because {reason} depends on experiment.rounds", str(folder), fix)
    return True


def _dependences(experiment: Experiment) -> Iterator[str]:
    """Name the schedule and the rule classes that know the length of the run."""
    schedule = experiment.schedule
    if experiment.burst.sharing_rounds:
        yield "burst.sharing_rounds"
    if schedule.program is None and schedule.policy != "constant":
        yield f"the schedule {schedule.policy}"
    for program in filter(None, (schedule.program, experiment.policy.program)):
        if "rounds" in program.uses or any(option.type == "rounds" for option in program.options):
            yield f"the class {program.name}"
