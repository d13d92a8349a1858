"""Check what belongs to free nodes alone: their pace and time, the air they share, and when they are away."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from gossamer.experiment._explain import Finding, Key
from gossamer.experiment._sections import ChurnSection, ExperimentSection, FaultsSection, LinkSection, TimeSection
from gossamer.experiment.faults import HEALED
from gossamer.experiment.policies import PolicySection, RulesPolicy
from gossamer.experiment.radio import SET_BY_KIND, DutySection, FieldSection, RadioSection
from gossamer.experiment.section import Section
from gossamer.experiment.topologies import TopologySection
from gossamer.experiment.trace import misfits

Rule = Callable[..., Iterator[Finding]]

FREE_POLICIES: Final = ("gist", "dpsgd", "epidemic", "topk", "local")  # whose messages need no answer, nor their round
BY_SECONDS: Final = ("trace", "absent", "up_s", "down_s")  # the options of [churn] that rounds know nothing of
_OWN_SPEED: Final = 'remove it and set radio.throughput_kbps, or choose separate links with radio.kind = "none"'
_ONLY_FREE: Final = {
    "time": ("cycles_per_instruction", "step_s", "wait_messages", "wait_s"),
    "radio": ("sense_m", "neighbours"),
    "field": ("speed_mps", "pause_s"),
    "duty": tuple(DutySection.model_fields),
    "churn": BY_SECONDS,
}


def given(section: Section) -> list[str]:
    """Name the options that are not as they are by default."""
    standard = type(section)()
    return [name for name in type(section).model_fields if getattr(section, name) != getattr(standard, name)]


def _lockstep(
    experiment: ExperimentSection,
    churn: ChurnSection,
    time: TimeSection,
    radio: RadioSection,
    field: FieldSection,
    duty: DutySection,
) -> Iterator[Finding]:
    if experiment.pace != "lockstep":
        return
    for name, section in {"time": time, "radio": radio, "field": field, "duty": duty, "churn": churn}.items():
        for key in given(section):
            if key in _ONLY_FREE[name]:
                yield (name, key), "has no effect in lockstep", 'remove it, or choose experiment.pace = "free"'


def _pace(
    experiment: ExperimentSection,
    policy: PolicySection,
    topology: TopologySection,
    churn: ChurnSection,
    faults: FaultsSection,
) -> Iterator[Finding]:
    if experiment.pace == "lockstep":
        return
    wait = 'choose experiment.pace = "lockstep"'
    if isinstance(policy, RulesPolicy):
        if policy.asks:
            yield ("policy", "name"), "makes nodes send requests and wait for the answers", wait
    elif policy.name not in FREE_POLICIES:
        what = f"is {policy.name!r}, whose nodes wait for each other"
        yield ("policy", "name"), what, f"free-running nodes support {', '.join(FREE_POLICIES)}; or {wait}"
    if topology.redraw:
        yield ("topology", "redraw"), "needs rounds that all nodes begin together", wait
    if churn.away or churn.leave:
        mend = f"free-running nodes support {', '.join(BY_SECONDS)}; or {wait}"
        yield ("churn", "leave" if churn.leave else "away"), "needs rounds that all nodes begin together", mend
    for number, event in enumerate(faults.event):
        if event.do not in (*HEALED, "heal"):
            what = f"is {event.do!r}, which needs rounds that all nodes begin together"
            yield ("faults", "event", number, "do"), what, f"allowed {', '.join(HEALED)}, heal; or {wait}"


def _absent(churn: ChurnSection, experiment: ExperimentSection) -> Iterator[Finding]:
    if churn.trace is not None and churn.absent:
        yield ("churn", "absent"), "cannot be combined with churn.trace", "give one of the two"
    for number, what, mend in misfits(churn.absent, experiment.nodes):
        yield ("churn", "absent", number), what, mend
    yield from _both("churn", churn, "up_s", "down_s")


def _wait(time: TimeSection) -> Iterator[Finding]:
    yield from _both("time", time, "wait_messages", "wait_s")


def _duty(duty: DutySection) -> Iterator[Finding]:
    yield from _both("duty", duty, "awake_s", "period_s")
    if duty.awake_s is None:
        yield from (_useless(("duty", key), "awake_s and period_s") for key in duty.unused() if key in given(duty))
    elif duty.period_s is not None and duty.awake_s > duty.period_s:
        yield ("duty", "awake_s"), f"is {duty.awake_s:g}, above period_s {duty.period_s:g}", "lower it"


def _radio(radio: RadioSection, field: FieldSection, link: LinkSection) -> Iterator[Finding]:
    if radio.kind is None and radio.throughput_kbps is not None:
        yield _useless(("radio", "throughput_kbps"), "radio.kind")
    if radio.range_m is None:
        allowed = ("kind", "throughput_kbps", *(SET_BY_KIND if radio.on else ()))
        for name, section in (("radio", radio), ("field", field)):
            yield from (_useless((name, key), "radio.range_m") for key in given(section) if key not in allowed)
    if not radio.on:
        return
    for key in SET_BY_KIND if radio.kind is not None else ():
        if key == "rate_kbps":
            if key in given(radio) and radio.throughput_kbps is None:
                what = "replaces the rate at which the throughput of radio.kind was measured"
                yield ("radio", key), what, "give radio.throughput_kbps too, or remove it"
        elif key in given(radio):
            yield ("radio", key), "is determined by radio.kind", "remove one of the two"
    if radio.sense_m is not None and radio.range_m is not None and radio.sense_m < radio.range_m:
        what = f"is {radio.sense_m:g}, below range_m {radio.range_m:g}"
        yield ("radio", "sense_m"), what, "raise it to at least range_m: a node senses every frame that it can receive"
    if radio.kind is None and not radio.retries and "window_max" in given(radio):
        yield _useless(("radio", "window_max"), "radio.retries")
    if radio.retries and radio.window_max < radio.window:
        yield ("radio", "window_max"), f"is {radio.window_max}, below window {radio.window}", "raise it"
    places: list[Key] = [("link", "bandwidth_kbps")] if "bandwidth_kbps" in given(link) else []
    for number, between in enumerate(link.between):
        if between.bandwidth_kbps is not None:
            places.append(("link", "between", number, "bandwidth_kbps"))
    for place in places:
        yield (
            place,
            f"has no effect when radio.{'range_m' if radio.kind is None else 'kind'} is set",
            "remove it, and set radio.rate_kbps" if radio.kind is None else _OWN_SPEED,
        )


def _field(field: FieldSection, experiment: ExperimentSection, radio: RadioSection) -> Iterator[Finding]:
    if radio.range_m is None:
        return
    for key in ("speed_mps", "pause_s"):
        low, high = getattr(field, key)
        if low > high:
            yield ("field", key), f"[{low:g}, {high:g}] is in descending order", "write the smaller value first"
    if field.speed_mps[0] == 0 < field.speed_mps[1]:
        mend = "set the minimum above 0, or all nodes eventually come to a standstill"
        yield ("field", "speed_mps"), f"is [0, {field.speed_mps[1]:g}]", mend
    yield from (_useless(("field", key), "field.speed_mps") for key in field.unused() if key in given(field))
    if field.places_m is None:
        return
    if len(field.places_m) != experiment.nodes:
        what = f"has {len(field.places_m)} positions for {experiment.nodes} nodes"
        yield ("field", "places_m"), what, "write one for each node"
    width_m, height_m = field.size_m
    for number, (x_m, y_m) in enumerate(field.places_m):
        if x_m > width_m or y_m > height_m:
            what = f"[{x_m:g}, {y_m:g}] is outside of the field"
            yield ("field", "places_m", number), what, f"allowed up to [{width_m:g}, {height_m:g}], field.size_m"


def _both(name: str, section: Section, first: str, second: str) -> Iterator[Finding]:
    values = {key: getattr(section, key) for key in (first, second)}
    for key, other in ((first, second), (second, first)):
        if values[key] is None and values[other] is not None:
            yield (name, key), "is missing", f"{name}.{other} needs it"


def _useless(key: tuple[str, str], without: str) -> Finding:
    return key, f"has no effect without {without}", "remove it, or set that option too"


FREE_RULES: Final[dict[Rule, tuple[str, ...]]] = {
    _lockstep: ("experiment", "churn", "time", "radio", "field", "duty"),
    _pace: ("experiment", "policy", "topology", "churn", "faults"),
    _absent: ("churn", "experiment"),
    _wait: ("time",),
    _duty: ("duty",),
    _radio: ("radio", "field", "link"),
    _field: ("field", "experiment", "radio"),
}
