"""Check what no single option can know: how the sections of an experiment fit each other."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Any, Final

from gossamer.experiment._explain import Key
from gossamer.experiment._sections import (
    ChurnSection,
    EmuSection,
    ExperimentSection,
    FaultsSection,
    HilSection,
    LinkSection,
    ModelSection,
    RouteSection,
    ScheduleSection,
    TrainSection,
)
from gossamer.experiment.boards import check_boards
from gossamer.experiment.box_files import BOX_FORMATS
from gossamer.experiment.burst import check_burst
from gossamer.experiment.data import DataSection, check_data
from gossamer.experiment.energy import check_energy
from gossamer.experiment.faults import effects
from gossamer.experiment.frames import check_frame_size
from gossamer.experiment.free_checks import FREE_RULES, Rule
from gossamer.experiment.graphs import check_listed
from gossamer.experiment.learning import check_frugal_model, check_learning
from gossamer.experiment.model_layers import Finding, MisfitError, incomplete, network
from gossamer.experiment.policies import (
    GIST_FIFO,
    ChocoPolicy,
    FedavgPolicy,
    GistPolicy,
    GossipFlPolicy,
    LocalPolicy,
    PolicySection,
    SegmentedGossipPolicy,
    TopkPolicy,
)
from gossamer.experiment.section import Section
from gossamer.experiment.topologies import (
    ClusteredTopology,
    FileTopology,
    RegularTopology,
    TopologySection,
    TorusTopology,
    WattsStrogatzTopology,
)
from gossamer.rules.scores import ScoreSource, score_named
from gossamer.spec.nn import Model

_DROPOUT_DRAWS_MAX = 2**32
_BACKENDS = {"esp32s3": ("process",), "renode": ("process", "docker")}  # of machines that have not all


def exact(number: float) -> Fraction:
    """Return the decimal that was written, not its nearest double: 0.4 is 2/5."""
    return Fraction(str(number))


def squarest(nodes: int) -> tuple[int, int]:
    """Return rows and columns of the squarest torus."""
    rows = next(r for r in range(int(nodes**0.5 + 1), 0, -1) if nodes % r == 0 and r * r <= nodes)
    return rows, nodes // rows


def check(sections: Mapping[str, Section]) -> Iterator[Finding]:
    """Yield what is wrong; a check whose sections are not all valid is passed over."""
    parts: dict[str, Any] = dict(sections)
    model, train = sections.get("model"), sections.get("train")
    if isinstance(model, ModelSection) and isinstance(train, TrainSection):
        try:
            parts["network"] = network(model, train)
        except MisfitError as error:
            yield from error.findings
    for rule, needs in _RULES.items():
        if all(name in parts for name in needs):
            yield from rule(*(parts[name] for name in needs))


def _model(model: ModelSection) -> Iterator[Finding]:
    for key in sorted(set(model.unused()) & model.model_fields_set):
        if key == "init":
            yield (
                ("model", key),
                f"has no effect when model.{'module' if model.module else 'weights'} is set",
                "remove one of the two",
            )
        elif model.architecture is None:
            yield ("model", key), "applies only to model.architecture", "remove it"
        else:
            yield ("model", key), f"architecture '{model.architecture}' has no such option", "remove it"
    if model.node_init is not None and model.node_weights is not None:
        yield ("model", "node_init"), "has no effect when model.node_weights is set", "remove one of the two"
    yield from incomplete(model)


def _starts(model: ModelSection, policy: PolicySection) -> Iterator[Finding]:
    if (model.node_weights or model.node_init) and isinstance(policy, ChocoPolicy):
        yield (
            ("model", "node_weights" if model.node_weights else "node_init"),
            "'choco' needs all nodes to start from the same weights",
            "use model.weights, or another policy",
        )


def _train(train: TrainSection) -> Iterator[Finding]:
    if train.local_steps is None and train.local_epochs is None:
        yield ("train", "local_steps"), "is missing", "add it to [train], or add local_epochs"
    elif train.local_steps is not None and train.local_epochs is not None:
        yield ("train", "local_epochs"), "cannot be combined with train.local_steps", "remove one of the two"
    for key in sorted(set(train.unused()) & train.model_fields_set):
        other = "sgd" if train.optimizer == "adam" else "adam"
        mend = f"remove it, or choose '{other}'"
        yield ("train", key), f"optimizer '{train.optimizer}' has no such option", mend


def _dropout(network: Model, train: TrainSection) -> Iterator[Finding]:
    draws = (train.local_steps or 0) * train.batch * sum(network.dropout_sizes.values())
    if draws > _DROPOUT_DRAWS_MAX:
        what = f"{train.local_steps} steps of {train.batch} samples need {draws:,} dropout draws per round"
        yield ("train", "local_steps"), what, f"allowed up to {_DROPOUT_DRAWS_MAX:,}"


def _batch_norm(network: Model, train: TrainSection) -> Iterator[Finding]:
    for number, (layer, size) in enumerate(zip(network.layers, network.shapes, strict=False)):
        if layer.tracks and not network.is_foreign and train.batch * size.height * size.width == 1:
            what = f"is 1, so the batch normalization in model.layers[{number}] has one number per channel"
            yield ("train", "batch"), what, "raise it, or use group_norm"
            return


def _rate(train: TrainSection, schedule: ScheduleSection) -> Iterator[Finding]:
    if schedule.policy != "constant" and schedule.floor > train.lr:
        yield ("schedule", "floor"), f"is {schedule.floor:g}, above train.lr {train.lr:g}", "lower it"


def _targets(network: Model, data: DataSection) -> Iterator[Finding]:
    task, name = network.objective, network.task.name.lower()
    needs_class = task.has_classes or (data.deals_classes and not task.has_targets)
    if isinstance(data.label, tuple) and needs_class and not data.has_columns:
        mend = 'name one, or set train.task to "regression" or "multi_label"'
        yield ("data", "label"), f"names {len(data.label)} columns, but a sample has one class", mend
    if data.classes is not None and task.has_targets and not task.has_classes and data.kind not in BOX_FORMATS:
        yield ("data", "classes"), f"does not apply to the task '{name}'", "remove it"


def _policy(policy: PolicySection, network: Model, data: DataSection) -> Iterator[Finding]:
    count = network.parameters
    if isinstance(policy, TopkPolicy | ChocoPolicy) and policy.error_feedback:
        mend = f"remove it: {policy.name} already keeps unsent changes in its reference copy"
        yield ("policy", "error_feedback"), f"does not apply to '{policy.name}'", mend
    if isinstance(policy, ChocoPolicy) and policy.own_weight != 1:
        yield (
            ("policy", "own_weight"),
            "does not apply to 'choco', which does not average models",
            "remove it, and set gamma instead",
        )
    if isinstance(policy, GistPolicy | SegmentedGossipPolicy) and policy.segments > count:
        yield ("policy", "segments"), f"is {policy.segments}", f"allowed up to the model's {count} parameters"
    if isinstance(policy, SegmentedGossipPolicy) and policy.fifo is None and policy.segments * policy.pulls > 65535:
        yield ("policy", "pulls"), "segments * pulls is above 65535", "lower one, or set fifo"
    yield from _robust(policy)
    if isinstance(policy, GistPolicy):
        fifo = policy.fifo or GIST_FIFO
        if policy.threshold > fifo:
            mend = f"raise policy.fifo to {policy.threshold} or more, or nothing is ever merged"
            yield ("policy", "threshold"), f"is {policy.threshold}, above policy.fifo {fifo}", mend
        if policy.head == 0 and policy.sends == 0:
            yield ("policy", "sends"), "is 0: nothing is sent", "raise it, or set policy.head above 0"
        if policy.head > 0 and policy.segments == 1:
            yield (
                ("policy", "segments"),
                "is 1, so no segment is left besides that of the most changed weights",
                "allowed 2 or more when policy.head is set",
            )
        yield from _score(policy, network, data)
        # For a fleet, this depends on its bursts, which its record does not describe. They allow `sender`.
        if data.set != "sensors" and (data.kind, policy.success) != ("fleet", "sender"):
            yield from check_success(policy, data)


def _score(policy: GistPolicy, network: Model, data: DataSection) -> Iterator[Finding]:
    definition = score_named(policy.score)
    if not definition.follows_training:
        return
    at, name = ("policy", "score"), repr(policy.score)
    if data.set == "sensors":
        yield at, f"{name} is only for experiments, not for fleets", 'choose "gradient", "taylor" or "fisher"'
    elif network.statistics.size:
        what = f"{name} takes samples one by one, but the model trains a batch normalization"
        yield at, what, 'use group_norm, or choose "gradient", "taylor" or "fisher"'
    elif definition.source is ScoreSource.HESSIAN and not (network.is_perceptron and network.objective.has_classes):
        what = f"{name} needs a classifier of dense layers with biases, all of which are trained"
        yield at, what, 'choose "sample_fisher", which also estimates the curvature'


def check_success(policy: GistPolicy, data: DataSection) -> Iterator[Finding]:
    """Yield a finding if Gist has no samples to measure a sender's success on."""
    if policy.success != "equal" and data.validation == 0:
        mend = "set data.validation above 0, or success = 'equal'"
        yield ("policy", "success"), f"{policy.success!r} needs validation samples", mend


def _robust(policy: PolicySection) -> Iterator[Finding]:
    for key in sorted(set(policy.unused()) & policy.model_fields_set):
        rule = {"trim": "trimmed", "clip": "clipped"}[key]
        yield ("policy", key), f"has no effect with robust = {policy.robust!r}", f"remove it, or set robust = {rule!r}"
    if policy.robust == "none":
        return
    if isinstance(policy, GossipFlPolicy | FedavgPolicy | LocalPolicy | ChocoPolicy):
        what = f"{policy.name!r} does not merge values of several nodes in a round"
        yield ("policy", "robust"), what, "remove it, or choose another policy"
    if isinstance(policy, GistPolicy) and policy.unit != "parameter":
        yield ("policy", "robust"), f"compares single parameters, not unit {policy.unit!r}", 'set unit = "parameter"'
    if isinstance(policy, GistPolicy) and policy.success == "verified":
        yield (
            ("policy", "success"),
            "is 'verified', but robust merges do not weight neighbours",
            'set success = "equal"',
        )
    if policy.robust != "clipped" and policy.own_weight != 1:
        what = f"is {policy.own_weight:g}, but {policy.robust!r} treats a node's own value like any other"
        yield ("policy", "own_weight"), what, "remove it"


def _liars(faults: FaultsSection, experiment: ExperimentSection) -> Iterator[Finding]:
    nodes, given = experiment.nodes, faults.model_fields_set
    if faults.attack is None:
        for key in sorted(given & {"attack_options", "attack_hash"}):
            yield ("faults", key), "has no effect without an attack", "set faults.attack, or remove it"
    elif "lie" in given and faults.lie != "none":
        if faults.attack != "none":
            yield ("faults", "lie"), "would falsify the messages before faults.attack does", "remove one of them"
    else:
        faults = faults.model_copy(update={"lie": "none"})
    # A study may vary the number of liars from 0 on, with one attack.
    for key in sorted(set(faults.unused()) & given - {"attack_options", "attack_hash"}):
        if faults.liars:
            yield ("faults", key), 'has no effect with lie = "none"', "remove it"
        elif key != "attack" or "liars" not in given:
            yield ("faults", key), "has no effect without Byzantine nodes", "set faults.liars above 0, or remove it"
    if isinstance(faults.liars, tuple):
        if beyond := [node for node in faults.liars if node >= nodes]:
            yield ("faults", "liars"), f"names node {beyond[0]}", f"the nodes are 0 .. {nodes - 1}"
    elif faults.liars > nodes:
        yield ("faults", "liars"), f"is {faults.liars}", f"allowed 0 .. {nodes}, the number of nodes"


def _topology(topology: TopologySection, experiment: ExperimentSection) -> Iterator[Finding]:
    nodes = experiment.nodes
    if nodes == 1:  # has no links, whatever the topology
        return
    match topology:
        case TorusTopology(rows=rows, columns=columns):
            if rows is not None and columns is not None and rows * columns != nodes:
                yield ("topology", "rows"), f"{rows} * {columns} is not {nodes} nodes", _divisors(nodes)
            elif (given := rows or columns) is not None and nodes % given:
                key = "rows" if rows is not None else "columns"
                yield ("topology", key), f"is {given}, which does not divide {nodes} nodes", _divisors(nodes)
        case RegularTopology(degree=degree):
            if degree >= nodes:
                yield ("topology", "degree"), f"is {degree} with {nodes} nodes", f"allowed 1 .. {nodes - 1}"
            elif degree * nodes % 2:
                yield ("topology", "degree"), f"{degree} * {nodes} nodes is odd", "make one of the two even"
        case WattsStrogatzTopology(degree=degree):
            if degree >= nodes or degree % 2:
                allowed = f"allowed even numbers below the {nodes} nodes"
                yield ("topology", "degree"), f"is {degree}", allowed
        case ClusteredTopology(clusters=clusters):
            if clusters > nodes:
                yield ("topology", "clusters"), f"is {clusters}", f"allowed 1 .. {nodes}, the number of nodes"
        case FileTopology():
            yield from check_listed(topology, nodes)


def _divisors(nodes: int) -> str:
    return f"allowed divisors of {nodes}, such as {' * '.join(map(str, squarest(nodes)))}"


def check_link(link: LinkSection, network: Model, policy: PolicySection) -> Iterator[Finding]:
    """Yield the options of [link] that contradict each other or the model."""
    low, high = link.bandwidth_kbps
    if low > high:
        yield ("link", "bandwidth_kbps"), f"[{low}, {high}] is in descending order", "write the smaller value first"
    if link.jitter_ms > link.delay_ms:
        yield ("link", "jitter_ms"), f"is {link.jitter_ms:g}, above delay_ms {link.delay_ms:g}", "lower it"
    loss = max((loss for loss in (link.loss, *(own.loss or 0 for own in link.between)) if loss < 1), default=0)
    if link.burst_frames is not None and link.burst_frames < (least := 1 / (1 - loss)) - 1e-9:
        what = f"is {link.burst_frames:g}, but even independent losses of {loss:g} average {least:.3g} in a row"
        yield ("link", "burst_frames"), what, "raise it, or remove it"
    if link.corruption and not link.auth:
        yield ("link", "corruption"), "would go unnoticed, because frames are not authenticated", "set auth = true"
    yield from check_frame_size(link, network, policy)


def _own_links(link: LinkSection, experiment: ExperimentSection) -> Iterator[Finding]:
    seen: dict[tuple[int, ...], int] = {}
    for number, own in enumerate(link.between):
        at, ends = ("link", "between", number), tuple(sorted(own.nodes))
        if ends[0] == ends[1]:
            yield (*at, "nodes"), f"node {ends[0]} is linked to itself", "name two nodes"
        if ends[1] >= experiment.nodes:
            yield (*at, "nodes"), f"there is no node {ends[1]}", f"allowed 0 .. {experiment.nodes - 1}"
        if seen.setdefault(ends, number) != number:
            yield (
                (*at, "nodes"),
                f"the link between {ends[0]} and {ends[1]} is already in entry {seen[ends]}",
                "join the two",
            )
        if own.delay_ms is not None and own.delay_ms < link.jitter_ms:
            what = f"is {own.delay_ms:g}, below link.jitter_ms {link.jitter_ms:g}"
            yield (*at, "delay_ms"), what, "raise it, or lower the jitter"


def _emu(emu: EmuSection) -> Iterator[Finding]:
    if emu.backend not in _BACKENDS.get(emu.machine, (emu.backend,)):
        what = f"is {emu.machine!r}, which backend {emu.backend!r} does not support"
        yield ("emu", "machine"), what, 'set emu.backend = "process"'
    if emu.on_loss == "revive" and not emu.can_revive:
        yield (
            ("emu", "on_loss"),
            "is 'revive', which works only for nodes on kc705",
            "choose continue or stop",
        )
    if emu.renode is not None and (emu.machine, emu.backend) != ("renode", "process"):
        yield (
            ("emu", "renode"),
            "applies only to nodes in Renode",
            'set emu.machine = "renode" and emu.backend = "process"',
        )
    if emu.machine == "renode" and emu.image is not None:
        yield ("emu", "image"), "applies only to QEMU containers", "remove it: Renode needs no container image"
    if emu.backend == "remote":
        yield from _remote("emu", emu)


def _hil(hil: HilSection) -> Iterator[Finding]:
    if hil.backend == "remote":
        yield from _remote("hil", hil)
        if hil.shaping != "none":
            yield (
                ("hil", "shaping"),
                f"is {hil.shaping!r}, but boards that connect through a broker have no gateway",
                "leave it out",
            )
        if hil.clock_mhz != 160:
            yield (
                ("hil", "clock_mhz"),
                "does not apply to boards that connect through a broker",
                "remove it, and set the clock in their sdkconfig",
            )


def _remote(section: str, route: RouteSection) -> Iterator[Finding]:
    if route.run is None:
        yield (section, "run"), "is missing", "set it to the run name that the nodes or gateways use"
    if route.broker in ("none", "auto"):
        yield (section, "broker"), f"is {route.broker!r}", "remote nodes need a broker: mqtt://HOST:PORT"


def _churn(churn: ChurnSection, experiment: ExperimentSection) -> Iterator[Finding]:
    for number, absence in enumerate(churn.leave):
        at = ("churn", "leave", number)
        if absence.node >= experiment.nodes:
            yield (*at, "node"), f"there is no node {absence.node}", f"allowed 0 .. {experiment.nodes - 1}"
        if absence.from_ >= absence.to:
            yield (
                (*at, "to"),
                f"is {absence.to}, not above from = {absence.from_}",
                "raise it: the node is absent in the rounds from <= r < to",
            )


def _faults(faults: FaultsSection, experiment: ExperimentSection, link: LinkSection) -> Iterator[Finding]:
    named: list[tuple[Key, Sequence[int | str]]] = [(("groups", name), nodes) for name, nodes in faults.groups.items()]
    named += [(("event", i, "nodes"), event.nodes) for i, event in enumerate(faults.event)]
    complete = True
    for key, nodes in named:
        for wrong in sorted(node for node in nodes if isinstance(node, int) and node >= experiment.nodes):
            yield ("faults", *key), f"there is no node {wrong}", f"allowed 0 .. {experiment.nodes - 1}"
        for group in sorted(name for name in nodes if isinstance(name, str) and name not in faults.groups):
            complete = False
            known = ", ".join(faults.groups) or "none"
            yield ("faults", *key), f"there is no group {group!r}", f"groups of [faults.groups]: {known}"
    for number, event in enumerate(faults.event):
        at = ("faults", "event", number)
        if event.round >= experiment.rounds:
            yield (*at, "at"), f"is {event.at!r}", f"allowed 'round 0' .. 'round {experiment.rounds - 1}'"
        if not event.nodes and event.do != "heal":
            yield (*at, "nodes"), "is missing", f"name the nodes to {event.do}, by number or group"
        if event.do == "corrupt_link" and not link.auth:
            yield (*at, "do"), "would go unnoticed, because frames are not authenticated", "set link.auth = true"
        for option, owner in (("rate", "corrupt_link"), ("factor", "slow")):
            if event.do != owner and getattr(event, option) is not None:
                yield (*at, option), f"{event.do} has no such option", "remove it"
    if complete:
        for number, what, mend in effects(faults, experiment.rounds).problems:
            yield ("faults", "event", number), what, mend


_RULES: Final[dict[Rule, tuple[str, ...]]] = {
    check_data: ("data",),
    check_boards: ("boards",),
    check_learning: ("boards", "policy"),
    _model: ("model",),
    _starts: ("model", "policy"),
    _train: ("train",),
    _dropout: ("network", "train"),
    _batch_norm: ("network", "train"),
    check_frugal_model: ("boards", "network"),
    _rate: ("train", "schedule"),
    _targets: ("network", "data"),
    _policy: ("policy", "network", "data"),
    _topology: ("topology", "experiment"),
    check_link: ("link", "network", "policy"),
    _own_links: ("link", "experiment"),
    _churn: ("churn", "experiment"),
    _emu: ("emu",),
    _hil: ("hil",),
    _liars: ("faults", "experiment"),
    **FREE_RULES,
    check_energy: ("energy", "experiment"),
    check_burst: ("burst", "experiment"),
    _faults: ("faults", "experiment", "link"),
}
