"""Plan the memory, messages and image words of an experiment's rule classes, and warn about their use."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from gossamer.experiment._explain import Finding
from gossamer.experiment.assumptions import unmet_assumptions, unmet_requirements
from gossamer.experiment.frames import longest_message_bytes
from gossamer.experiment.own_rules import TAGS, OwnRules
from gossamer.experiment.rules_needs import (
    batch_bytes,
    drains,
    missed_senders,
    reads_charge,
    scores_of_another_loss,
    unmet,
)
from gossamer.experiment.setup import Setup
from gossamer.spec.array_message import Limits
from gossamer.spec.constants import RULES_OPTIONS_MAX, RULES_WORDS, Element

if TYPE_CHECKING:
    from gossamer.rules import Plan, Program


_EVERYBODY_MESSAGES: Final = 20  # senders in a round, where each node picks its receivers among all others
_PLACES_MAX: Final = 65535


def plan_of(experiment: Setup, name: str, peers_max: int) -> Plan:
    """Return the memory and messages of a section's class."""
    head = experiment.experiment
    return getattr(experiment, name).program.plan(
        experiment.own_values(name),
        nodes=head.nodes,
        peers=peers_max,
        parameters=experiment.network.parameters,
        rounds=experiment.training_rounds,
        model=experiment.network,
        batch=experiment.train.batch,
        queue=lambda plan: experiment.policy.fifo or _most_messages(experiment, plan, peers_max),
    )


def array_limits(experiment: Setup, plan: Plan) -> Limits | None:
    """Return what a message of the policy's own arrays may hold; None if all its messages are of the model."""
    if plan.sends_anything:  # Such messages stay with their senders. This length only makes nodes join fragments.
        return Limits(experiment.link.mtu_bytes)
    return Limits.of(plan.arrays, experiment.policy.bits) if plan.arrays else None


def misplanned(experiment: Setup) -> Iterator[Finding]:
    """Find what classes need that no node can have: it depends on the whole experiment."""
    named = [name for name in TAGS if isinstance(getattr(experiment, name), OwnRules)]
    if not named:
        return
    from gossamer.rules import RulesError
    from gossamer.rules.checking.packing import mispacked
    from gossamer.rules.errors import NOTHING_TO_FALSIFY

    yield from unmet_requirements(experiment)
    peers_max = experiment.plan().peers_max
    for name in named:
        try:
            program, plan = getattr(experiment, name).program, plan_of(experiment, name, peers_max)
            problems = list(mispacked(program.read, plan.parts, program.needs.get("has_zero_gaps", False)))
            limits, most_bytes = array_limits(experiment, plan), longest_message_bytes(experiment.link)
            if limits and limits.most_bytes > most_bytes:
                what = f"{program.name} can pack {limits.most_bytes:,} bytes, but a message holds only {most_bytes:,}"
                yield (name, TAGS[name]), what, "send shorter arrays, or raise link.mtu_bytes"
            has_floats = any(bound.element == Element.FLOAT and bound.rank for bound in plan.arrays)
            if plan.arrays and not has_floats and experiment.faults.liars and experiment.faults.lie != "none":
                yield ("faults", "lie"), *NOTHING_TO_FALSIFY
        except RulesError as error:
            problems = list(error.problems)
        for problem in problems:
            where = f"{problem.file}:{problem.line}: " if problem.line else ""
            yield (name, TAGS[name]), where + problem.what, problem.mend
    yield from unmet(experiment)


def rules_warnings(experiment: Setup) -> Iterator[str]:
    """Name what the experiment's classes may say but rarely mean. Raises RulesError if they cannot be read."""
    for name in TAGS:
        if (program := getattr(experiment, name).program) is not None:
            yield from (f"{one.file}:{one.line}: {one.what}; {one.mend}" for one in program.warnings)
            yield from _negative_weights(experiment, program)
    yield from unmet_assumptions(experiment)
    yield from _unmeant_lies(experiment)
    yield from scores_of_another_loss(experiment)
    yield from missed_senders(experiment)
    if reads_charge(experiment) and not drains(experiment):
        yield "the rules read `charge`, which is always 1 here; it needs energy.battery_mah, in lockstep"


def _unmeant_lies(experiment: Setup) -> Iterator[str]:
    """Warn if liars do not attack, or may do so twice."""
    faults = experiment.faults
    if faults.has_attack and reads_lies(experiment):
        yield "faults.attack: the rules read `lies`, so the attack comes on top of whatever they let Byzantine nodes do"
    if faults.has_attack and faults.liar_count == experiment.experiment.nodes and experiment.policy.name != "fedavg":
        yield "faults.liars: includes every node, so the attack has no victim; lower it"
    if faults.liars and faults.attack is None and faults.lie == "none" and not reads_lies(experiment):
        yield 'faults.lie: is "none", and the policy has no attack of its own, so no node attacks; choose another value'


def reads_lies(experiment: Setup) -> bool:
    """Tell whether the class of [policy] or [schedule] asks whether its node lies."""
    return any(program and "lies" in program.uses for program in (getattr(experiment, name).program for name in TAGS))


def _negative_weights(experiment: Setup, program: Program) -> Iterator[str]:
    """Ask a fresh node how it weighs an ordinary message: a merge takes a negative weight as 0, and counts nothing."""
    from gossamer.rules import RulesFaultError

    entries = [entry for entry in ("message_weight", "own_weight") if entry in program.entries]
    if not entries or "merge" in program.entries or program.obstacles:  # A draft never gets made-up calls.
        return
    head, peers = experiment.experiment, max(1, experiment.plan().peers_max)
    rounds = experiment.training_rounds
    sizes = {"nodes": head.nodes, "peers": peers, "parameters": experiment.network.parameters, "rounds": rounds}
    values, network = experiment.own_values("policy"), experiment.network
    node = program.node(
        values, **sizes, seed=head.seed, id=0, model=network, batch=experiment.train.batch, prints=False
    )
    rates = dict.fromkeys(("rate", "first_rate"), experiment.train.lr)
    node.begin(peers=peers, round=0, samples=1, success=1, validation_loss=1, floor=experiment.schedule.floor, **rates)
    for entry in entries:
        with suppress(RulesFaultError):  # the run will tell
            if (weight := node.call(entry, 1.0)) < 0:
                what = f"{program.name}.{entry}(1.0) returns {weight:g}, and a merge takes a negative weight as 0"
                yield f"policy.name: {what}; return 0 or more"


def most_messages(experiment: Setup, peers_max: int) -> int:
    """Return how many messages a round can bring a node; one more stops a run in lockstep."""
    return _most_messages(experiment, plan_of(experiment, "policy", peers_max), peers_max)


def _most_messages(experiment: Setup, plan: Plan, peers_max: int) -> int:
    from gossamer.rules.checking.sends import sends_to_each

    program, shown = experiment.policy.program, 0
    everybody = getattr(experiment.policy, "everybody", False)
    senders = min(peers_max, _EVERYBODY_MESSAGES) if everybody else peers_max
    if program is not None and not plan.messages:
        facts = {"layers": len(experiment.network.trainable), "peers_max": peers_max}
        to_each, besides = sends_to_each(program.read.methods, facts | experiment.own_values("policy"))
        shown = peers_max * to_each + senders * besides
    return min(plan.messages or max(1, senders * plan.parts, shown), _PLACES_MAX)


def rules_words(experiment: Setup, peers_max: int) -> dict[str, int]:
    """Return the words of `RULES_WORDS` and of the block ARRAYS; none without an author's rules."""
    programs = [getattr(experiment, name).program for name in TAGS]
    if not any(programs):
        return {}
    from gossamer.rules import rules_hash

    words = {**dict.fromkeys(RULES_WORDS, 0), "rules_parts": 1, "rules_hash": rules_hash(*programs)}
    options: list[int] = []
    limits = None
    for name, program in zip(TAGS, programs, strict=True):
        if program is None:
            continue
        plan = plan_of(experiment, name, peers_max)
        options += program.words(experiment.own_values(name))
        scratch = plan.scratch + batch_bytes(experiment, program)
        words |= {f"rules_{name}_kept": plan.kept, f"rules_{name}_scratch": scratch}
        if name == "policy":
            words |= {"rules_indexed": program.indexed, "rules_asks": program.asks}
            words |= {"rules_parts": plan.parts, "rules_values": plan.largest_part}
            limits = array_limits(experiment, plan)
            if program.needs["needs_senders"]:
                fifo = experiment.policy.fifo or most_messages(experiment, peers_max)
                words["rules_policy_kept"] += (fifo + 1) // 2 * 4
    assert len(options) <= RULES_OPTIONS_MAX
    words |= {f"rules_option{i}": word for i, word in enumerate(options)}
    return {name: int(words[name]) for name in RULES_WORDS} | (limits.words() if limits else {})
