"""Find what rule classes can do in an experiment's training, but not in a fleet's."""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.experiment import Experiment
from gossamer.experiment._explain import Finding
from gossamer.experiment.rules_needs import unmet_in_training
from gossamer.fleet.config.config import FleetConfig


def check_rule_classes(config: FleetConfig, settings: Experiment) -> Iterator[Finding]:
    """Yield the classes that are not translated, change a loss which the fleet lacks, or choose its samples."""
    policy, schedule = settings.policy.program, settings.schedule.program
    yield from unmet_in_training(settings)
    for key, program in (("policy", "name"), policy), (("schedule", "policy"), schedule):
        if program is None:
            continue
        if program.obstacles:
            listed = "".join(f"\n{obstacle}" for obstacle in program.obstacles)
            yield key, f"only the simulator can run {program.name}, as ordinary Python", f"change these lines:{listed}"
            continue
        if program.needs["needs_targets"] and config.model.means:
            what = f"{program.name} uses the targets of a softmax, but training from means has none"
            yield key, what, "replace model.means with bursts = true"
        if program.needs["needs_targets"] and config.fleet.target:
            what = f"{program.name} uses the targets of a softmax, but a fleet with fleet.target has none"
            yield key, what, f"choose another {key[0]}"
        if program.scored:
            what = f"{program.name} scores its own array `{program.scored}`, but a fleet's boards answer with w"
            yield key, what, f"choose another {key[0]}, or keep it in an experiment"
        if program.sets_samples:
            what = f"{program.name} sets samples, but a board trains on the samples that it has been taught so far"
            yield key, what, "remove the assignment"
