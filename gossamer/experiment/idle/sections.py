"""Find the built-in options that other options leave without effect."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final

from gossamer.experiment._checks import exact
from gossamer.experiment._sections import ScheduleSection
from gossamer.experiment.idle.findings import Idle, if_given, is_given, is_spelled_out
from gossamer.experiment.policies import GistPolicy
from gossamer.experiment.rules_needs import chooses_steps
from gossamer.experiment.setup import Setup
from gossamer.rules.scores import SCORES, ScoreSource, score_named
from gossamer.util.text import counted

_AVERAGED_SCORES: Final = tuple(score.name.lower() for score, row in SCORES.items() if row.source is ScoreSource.STEPS)


def in_sections(e: Setup) -> Iterator[Idle]:
    """Yield what has no effect on any graph."""
    if e.policy.bits == 32:
        yield from if_given(e, "policy", "error_feedback", "with 32 bits, which lose nothing", "lower policy.bits")
    if e.policy.name == "fedavg":
        yield from if_given(e, "policy", "own_weight", "with fedavg, whose nodes adopt the server's model")
    if isinstance(e.policy, GistPolicy):
        yield from _in_gist(e, e.policy)
    if isinstance(e.schedule, ScheduleSection):
        yield from _in_schedule(e, e.schedule)
    if e.train.is_private and not e.data.common_validation:
        yield from _without_validation(e)
    if e.experiment.pace == "free":
        yield from if_given(e, "churn", "span", 'with pace = "free"', "set churn.up_s and churn.down_s instead")
    elif not e.churn.away:
        yield from if_given(e, "churn", "span", "without random absences", "set churn.away above 0")
    if not e.link.loss and not any(own.loss for own in e.link.between):
        yield from if_given(e, "link", "burst_frames", "without losses", "set link.loss above 0")
    if not e.faults.event:
        yield from if_given(e, "faults", "groups", "without events", "add a [[faults.event]]")
    yield from _in_time_model(e)
    if e.emu.backend == "process":
        yield from if_given(e, "emu", "memory_mib cpus image", "without containers", 'set emu.backend = "docker"')


def _in_time_model(e: Setup) -> Iterator[Idle]:
    if not e.model.needs_torch:
        yield from if_given(e, "time", "step_s", "with a model that nodes can compute, whose steps are modelled")
        return
    why = "with a model in PyTorch, whose time and energy are not modelled"
    yield from if_given(e, "time", "clock_mhz cycle_table", why)
    yield from if_given(e, "energy", "wait volts power", why)
    if e.experiment.pace == "lockstep":
        yield from if_given(e, "time", "slowest spread round_every_s", why, 'choose experiment.pace = "free"')


def takes_one_step(e: Setup) -> bool:
    """Tell whether every round has exactly one local step."""
    return e.train.local_steps == 1 and not chooses_steps(e)


def _without_validation(e: Setup) -> Iterator[Idle]:
    why = "in a private run, whose nodes do not validate on their samples"
    fix = "set data.common_validation"
    if e.data.validation and (is_given(e, "data.validation") or is_spelled_out(e, "data.validation")):
        yield Idle("data.validation", f"has no effect {why}", f"{fix} instead, or remove it")
    if isinstance(e.policy, GistPolicy) and e.policy.success == "sender":
        if is_spelled_out(e, "policy.success"):
            yield Idle("policy.success", f"has no effect {why}", f"{fix}, or remove it")
        yield from if_given(e, "policy", "success_base", why, fix)


def _in_gist(e: Setup, gist: GistPolicy) -> Iterator[Idle]:
    if gist.segments == 1:
        why = "with a single segment, which holds the whole model"
        yield from if_given(e, "policy", "unit score reduce score_ema probes base", why, "raise policy.segments")
    if gist.sends == 0:
        why = "with sends = 0, since only the most changed weights are sent"
        yield from if_given(e, "policy", "segments base spread", why, "raise policy.sends")
    if gist.head and gist.segments == 2:
        yield from if_given(
            e, "policy", "base", "with one segment besides that of policy.head", "raise policy.segments"
        )
    if gist.unit == "layer" and is_given(e, "policy.segments") and gist.segments > (layers := len(e.network.trainable)):
        what = f"is {gist.segments}, but the model trains only {counted(layers, 'layer')}, so some segments stay empty"
        yield Idle("policy.segments", what, "lower it, or choose a smaller policy.unit")
    if gist.unit == "parameter":
        yield from if_given(e, "policy", "reduce", "on units of one parameter", "choose another policy.unit")
    if gist.score not in _AVERAGED_SCORES:
        fix = f"choose one of the scores {', '.join(_AVERAGED_SCORES)}"
        yield from if_given(e, "policy", "score_ema", f'with score = "{gist.score}"', fix)
    elif takes_one_step(e) and gist.score_ema < 1:
        why = "with one local step, since the average starts anew in every round"
        yield from if_given(e, "policy", "score_ema", why, "raise train.local_steps")
    if score_named(gist.score).source is not ScoreSource.HESSIAN:
        yield from if_given(e, "policy", "probes", f'with score = "{gist.score}"', 'set policy.score = "hutchinson"')
    if gist.robust != "none":
        yield from if_given(e, "policy", "success_base", "in a robust merge, which does not weight neighbours")
    if gist.success == "equal":
        yield from if_given(e, "policy", "success_base", 'with success = "equal"', "choose another policy.success")


def _in_schedule(e: Setup, schedule: ScheduleSection) -> Iterator[Idle]:
    why = "with a constant learning rate" if schedule.policy == "constant" else "with this schedule.policy"
    if "adastair" in schedule.policy:
        yield from _in_adastair(e, schedule)
    else:
        yield from if_given(e, "schedule", "milestones stair_factor", why, 'set schedule.policy = "adastair"')
    if "adaloss" not in schedule.policy:
        options = "patience loss_factor reference loss_ema"
        yield from if_given(e, "schedule", options, why, 'set schedule.policy = "adaloss"')
    if schedule.reference != "ema":
        yield from if_given(e, "schedule", "loss_ema", f'with reference = "{schedule.reference}"', 'choose "ema"')
    program = e.policy.program
    if schedule.policy == "constant" and (program is None or "floor" not in program.uses):
        yield from if_given(e, "schedule", "floor", why, "choose another schedule.policy")
    if schedule.policy in ("adastair", "cosine") and schedule.floor >= e.train.lr:
        yield Idle("schedule.policy", "has no effect, since schedule.floor equals train.lr", "lower the floor")


def _in_adastair(e: Setup, schedule: ScheduleSection) -> Iterator[Idle]:
    rounds = e.training_rounds
    never = "so AdaStair never lowers the learning rate"
    if schedule.stair_factor == 1:
        yield Idle("schedule.stair_factor", f"is 1, {never}", "raise it")
    elif all(math.ceil(exact(milestone) * rounds) >= rounds for milestone in schedule.milestones):
        fix = "give earlier ones, or raise experiment.rounds"
        yield Idle("schedule.milestones", f"has none before the end of the run, {never}", fix)
