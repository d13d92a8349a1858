"""Choose how each group of `[[boards]]` learns: the richest method that fits its memory (docs/hardware/profiles.md)."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from gossamer.experiment._explain import Finding, Key
from gossamer.experiment.boards import BoardsSection
from gossamer.experiment.group_learning import GroupLearning
from gossamer.experiment.policies import PolicySection
from gossamer.experiment.rules_needs import why_schedule_needs_memory
from gossamer.experiment.setup import Setup
from gossamer.spec.constants import Among
from gossamer.spec.nn import Model
from gossamer.spec.nn.recompute import best_cuts
from gossamer.spec.roles import Method, Roles


def given_options(table: Any) -> Iterator[Key]:
    """Yield the keys of `GroupLearning` in a table of boards that is not validated yet."""
    groups = table.get("groups") if isinstance(table, dict) else None
    for at, group in enumerate(groups if isinstance(groups, list) else ()):
        if isinstance(group, dict):
            yield from (("boards", at, name) for name in GroupLearning.model_fields if name in group)


def _obstacle(policy: PolicySection) -> tuple[str, str] | None:
    """Return what keeps nodes from being frugal, and how to remove it."""
    if policy.name != "dpsgd":
        return f"the policy is {policy.name}", 'set policy.name = "dpsgd"'
    if policy.robust != "none":
        return "a robust merge compares all of a round's messages", "remove policy.robust"
    if policy.merge_momentum:
        return "momentum needs the weights from before the merge", "remove policy.merge_momentum"
    return None


def check_learning(boards: BoardsSection, policy: PolicySection) -> Iterator[Finding]:
    """Yield the groups that are told to be frugal, but cannot be."""
    for at, group in enumerate(boards.groups):
        if (option := group.frugal_option) is None:
            continue
        if group.frugal is False:
            yield ("boards", at, option), "needs frugal nodes, but frugal is false", "remove one of the two"
        elif obstacle := _obstacle(policy):
            what, mend = obstacle
            yield ("boards", at, option), f"frugal nodes merge on arrival, but {what}", f"{mend}, or remove {option}"


def check_frugal_model(boards: BoardsSection, network: Model) -> Iterator[Finding]:
    """Yield the groups that are told to be frugal with a model that needs a whole batch in memory."""
    for at, group in enumerate(boards.groups):
        if group.frugal_option and network.statistics.size:
            what = "frugal nodes hold one sample at a time, and batch normalization needs the whole batch"
            yield ("boards", at, group.frugal_option), what, f"use group_norm, or remove {group.frugal_option}"


def _methods(experiment: Setup, group: GroupLearning) -> list[Method]:
    """List the methods that a group's options allow, the richest first."""
    model = experiment.network
    layers = [block.layer for block in model.trainable]
    methods = [] if group.frugal_option else [(Method(), layers[0])]
    may_be_frugal = not (_obstacle(experiment.policy) or model.statistics.size or experiment.train.is_private)
    if group.frugal is not False and may_be_frugal and not why_schedule_needs_memory(experiment):
        among = Among[group.merge_among.upper()]
        for layer in layers if group.last_layers is None else layers[-group.last_layers :][:1]:
            methods.append((Method(frugal=True, lowest=layer if layer > layers[0] else 0, among=among), layer))
    recomputing = (False, True) if group.recompute is None else (group.recompute,)
    cut = (replace(it, cuts=best_cuts(model, first) if cuts else 0) for it, first in methods for cuts in recomputing)
    return list(dict.fromkeys(cut))


def _first_fitting(methods: Sequence[Method], memory_bytes: int, needed: Callable[[Roles], int]) -> Method:
    """Return the first method that fits or, if none does, the smallest, whose size the refusal then names."""
    sizes = {}
    for method in methods if len(methods) > 1 else ():
        sizes[method] = needed(Roles(((range(1), method),) if method != Method() else ()))
        if sizes[method] <= memory_bytes:
            return method
    return min(sizes, key=sizes.__getitem__, default=methods[0])


def choose_roles(experiment: Setup, needed: Callable[[Roles], int]) -> Roles:
    """Choose each group's method. `needed` returns the bytes that node 0 takes in an image with the given roles."""
    boards = experiment.boards
    chosen = [_first_fitting(_methods(experiment, it), it.profile.memory_bytes, needed) for it in boards.groups]
    return Roles(tuple((nodes, chosen[at]) for nodes, at in boards.spans() if chosen[at] != Method()))


def describe_choices(experiment: Setup, roles: Roles) -> Iterator[str]:
    """Name the groups whose memory makes them compute other weights than their options alone would."""
    boards = experiment.boards
    methods = {boards.group_of(nodes.start): method for nodes, method in roles.entries}
    for at, group in enumerate(boards.groups):
        if at in methods and replace(methods[at], cuts=0) != replace(_methods(experiment, group)[0], cuts=0):
            method = methods[at].describe(experiment.network)
            yield f"boards[{at}]: for lack of memory on {group.profile}, the method is '{method}'"


def describe_untrained(experiment: Setup, roles: Roles, nodes: int) -> Iterator[str]:
    """Tell if there are layers that start at random, and that none of the first `nodes` nodes trains."""
    if experiment.model.weights is not None or experiment.model.node_weights is not None:
        return
    lowest = min((roles.of(node).lowest for node in range(nodes)), default=0)
    layers = [block.layer for block in experiment.network.trainable]
    if untrained := sum(layer < lowest for layer in layers):
        yield (
            f"boards: no node trains the first {untrained} of {len(layers)} layers, so their weights stay random; "
            "let some boards train all layers, or start from trained model.weights"
        )


def why_not_frugal(experiment: Setup, group: GroupLearning) -> str | None:
    """Say what keeps a group from saving memory, unless its own options do."""
    if experiment.network.statistics.size:
        return "batch normalization keeps the activations of a whole batch: lower train.batch, or use group_norm"
    if group.frugal is not False and (why := why_schedule_needs_memory(experiment)):
        return f"nodes cannot save memory by being frugal, because {why}"
    if group.frugal is False or not (obstacle := _obstacle(experiment.policy)):
        return None
    return f"to let nodes save memory by being frugal, {obstacle[1]}"
