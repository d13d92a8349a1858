"""Tell whether an experiment's rule classes may have computed something else in earlier releases."""

from __future__ import annotations

from typing import TYPE_CHECKING

from gossamer.errors import GossamerError
from gossamer.experiment._model import Experiment
from gossamer.experiment.idle.classes import method_of

if TYPE_CHECKING:
    from gossamer.rules import Program


def may_differ_from_python(experiment: Experiment) -> bool:
    """Judge the classes by their text. The published methods did not differ, and an unreadable class cannot run."""
    try:
        policy = None if method_of(experiment) else experiment.policy.program
        programs = filter(None, (policy, experiment.schedule.program))
        return any(_may_differ(program, experiment) for program in programs)
    except GossamerError:
        return False


def may_have_packed_as_model(experiment: Experiment) -> bool:
    """Tell whether a translated class packs a vector that releases up to 0.31 took for a model, whatever it was."""
    try:
        program = experiment.policy.program
    except GossamerError:
        return False
    return program is not None and len(program.read.sent) == 1


def _may_differ(program: Program, experiment: Experiment) -> bool:
    from gossamer.rules.checking.wrapping import may_have_wrapped, may_pack_negative_field
    from gossamer.rules.layout import has_places
    from gossamer.rules.released_methods import RELEASED_HASHES

    read = program.read
    if program.hash in RELEASED_HASHES.values():
        return False
    if any(map(has_places, read.sizes.values())):
        plan = experiment.plan()
        if not plan.constant or any(len(peers) < plan.peers_max for peers in plan.peers(0)):
            return True
    keeps_old_values = any(one.text.startswith("the old self.") for one in read.temporaries.values())
    has_gaps = program.needs.get("has_zero_gaps", False)
    return keeps_old_values or has_gaps or may_have_wrapped(read) or may_pack_negative_field(read)
