"""Fill in the defaults that depend on other options, and those of options that are None until they are set."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Any, Final

from gossamer.experiment._sections import EmuSection
from gossamer.experiment.frames import can_have_independent_frames, has_independent_frames
from gossamer.experiment.privacy import DEFAULT_CLIP, DEFAULT_DELTA
from gossamer.experiment.radio_choice import DEFAULT_KIND, takes_default_radio
from gossamer.experiment.rules_plan import reads_lies
from gossamer.experiment.section import Section
from gossamer.experiment.setup import Setup

FLEET_MAX_NORM: Final = 1000.0


def with_network_and_clock(sections: Mapping[str, Section], tables: Mapping[str, Any]) -> dict[str, Section]:
    """Give the valid sections of an experiment's tables their radio and their emulated clock, before any checks."""
    found = dict(sections)
    if "radio" in found and takes_default_radio(tables):
        found["radio"] = filled(found["radio"], {"kind": DEFAULT_KIND})
    if isinstance(emu := found.get("emu"), EmuSection) and not emu.counts_instructions:
        found["emu"] = filled(emu, {"clock": "real"})
    return found


def with_sharing_defaults[S: Setup](experiment: S) -> S:
    """Make frames independent where they can be. Nodes that stand for a fleet's boards share as those do.

    Liars send what they pack if the rules carry out an attack of their own.
    """
    if experiment.faults.liars and reads_lies(experiment):
        experiment = filled(experiment, {"faults.lie": "none"})
    if experiment.data.kind == "fleet":
        return filled(experiment, {"policy.max_norm": FLEET_MAX_NORM})
    return filled(experiment, {"policy.frames": "independent" if can_have_independent_frames(experiment) else "joined"})


def defaults(experiment: Setup) -> dict[str, Any]:
    """Return the values that these options have in an experiment, by their full names."""
    data, train, time, network = experiment.data, experiment.train, experiment.time, experiment.network
    found: dict[str, Any] = {
        "data.test_max": data.most_tests(experiment.experiment.nodes),
        "train.task": network.task.name.lower(),
        **{f"train.task_options.{name}": value for name, value in network.objective.options.items()},
        "policy.frames": "independent" if has_independent_frames(experiment) else "joined",
        "radio.kind": experiment.radio.kind,
        "time.checkpoint_every": time.checkpoint_interval,
        "time.cycle_table": time.cycle_table_number,
    }
    if "hold_out" not in data.unused():
        found["data.hold_out"] = data.hold_out or "auto"
    if data.kind == "fleet":
        found["data.fleet_weights"] = bool(data.fleet_weights)
    if train.is_private:
        found |= {"train.dp_delta": train.dp_delta or DEFAULT_DELTA, "train.dp_clip": train.dp_clip or DEFAULT_CLIP}
    return found


def filled[S: Section](section: S, values: Mapping[str, Any]) -> S:
    """Return an experiment or a section with these values, by full name, for the options that it does not state.

    The options still do not count as stated in `model_fields_set`.
    """
    fields, update = type(section).model_fields, {}
    inner: defaultdict[str, dict[str, Any]] = defaultdict(dict)
    for key, value in values.items():
        name, _, rest = key.partition(".")
        if rest:
            inner[name][rest] = value
        elif name in fields and (getattr(section, name) is None or name not in section.model_fields_set):
            update[name] = value
    for name, within in inner.items():
        own = getattr(section, name)
        if isinstance(own, Section):
            update[name] = filled(own, within)
        elif isinstance(own, tuple):
            update[name] = tuple(filled(one, within) if isinstance(one, Section) else one for one in own)
        elif name == "task_options":
            update[name] = (own or {}) | {
                option: value for option, value in within.items() if option not in (own or ())
            }
    result = section.model_copy(update=update)
    result.model_fields_set.intersection_update(section.model_fields_set)
    return result
