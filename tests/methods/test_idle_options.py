"""An option gets a warning exactly if changing it changes no weight: every option of every policy is tried."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any, Literal, get_args, get_origin

import numpy as np
import pytest

import gossamer as gs
from gossamer import twin_sim
from gossamer.errors import ExperimentError
from gossamer.experiment import Experiment, RulesPolicy, idle_options, load_experiment, shared_idle_options
from gossamer.experiment._sections import ScheduleSection
from gossamer.experiment.policies import BuiltInPolicy
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.image.image import build_fleet_image
from gossamer.rules import load
from gossamer.rules.methods import METHODS, source_of
from tests.messages import mentions
from tests.methods import tiny

Options = dict[str, Any]  # by their full names, such as "policy.bits"

BUILT_IN = {get_args(kind.model_fields["name"].annotation)[0]: kind for kind in get_args(get_args(BuiltInPolicy)[0])}
BASE: Options = {
    "experiment.nodes": 6,
    "experiment.rounds": 4,
    "data.validation": 0.3,
    "model.layers": [tiny.FEATURES, 3, tiny.CLASSES],
    "train.batch": 4,
    "train.local_steps": 2,
    "topology.kind": "full",
}
# Some policies need other settings to run at all, or for their options to matter in so small an experiment.
NEEDS: dict[str, Options] = {
    "relay_sum": {"topology.kind": "line"},
    "fedper": {"model.layers": [tiny.FEATURES, 3, 3, tiny.CLASSES]},
    "gist": {"policy.threshold": 1},
    "topk": {"policy.ratio": 0.9},
}
# A value for each option that differs from its default. A new option must be added here.
CHANGED: Options = {
    **{"bits": 4, "error_feedback": True, "max_norm": 0.01, "own_weight": 0.5, "merge_momentum": 0.4},
    **{"robust": "median", "trim": 2, "clip": 0.1, "segments": 3, "sends": 4, "threshold": 9, "unit": "kernel"},
    **{"score": "weight", "reduce": "mean", "score_ema": 0.1, "base": 1000.0, "head": 0.5, "spread": "round_robin"},
    **{"success": "verified", "success_base": 50.0, "pulls": 1, "ratio": 0.3, "reuse_after": 4, "fanout": 1},
    **{"gamma": 0.2, "pushes": 1, "beta": 0.5, "mu": 0.5, "theta": 0.5, "rho": 0.5, "personal": 2, "density": 0.8},
    **{"drop": 0.1, "sampled": 3, "top": 1, "search_rounds": 2, "fragments": 4, "copies": 1},
    **{"suspects": 2, "radius": 0.01, "keep": 2, "bound": 0.01, "noise": 0.5, "by_success": True, "reshuffle": False},
    **{"pieces": 3, "gain": 0.6, "fade": 0.5, "percent": 50, "trigger": 1e6, "probes": 1, "lam": 0.5},
    "side": 1,  # It only sizes buffers, so any value either is refused, as this one, or gives the same weights.
}
# Gossamer fills these in, except `frames`, which changes the traffic even where it leaves the weights alone.
NOT_TRIED = {"name", "hash", "everybody", "asks", "fifo", "frames"}
COMMON = [name for name in RulesPolicy.model_fields if name not in NOT_TRIED]
SITUATIONS: list[Options] = [
    {},
    {"train.local_steps": 1},
    {"experiment.nodes": 1},
    {"faults.liars": 1},
    {"policy.robust": "clipped"},
]
FOR_COMMON: list[Options] = [{}, {"policy.bits": 8}, {"policy.robust": "trimmed"}, {"experiment.nodes": 1}]


def experiment_of(folder: Path, options: Options) -> Experiment:
    sections: dict[str, dict[str, Any]] = {}
    for key, value in (BASE | NEEDS.get(options["policy.name"], {}) | options).items():
        section, _, option = key.partition(".")
        sections.setdefault(section, {})[option] = value
    return tiny.experiment(folder, options["policy.name"], **sections)


def weights_of(folder: Path, experiment: Experiment) -> np.ndarray:
    with twin_sim.open_place(tiny.job_of(experiment), "sim", "numpy", folder / "run", threads=1) as place:
        place.start(0)
        for number in range(experiment.experiment.rounds):
            place.round(number)
        return np.array(place.weights())


@cache
def extremes_of(name: str) -> dict[str, list[Any]]:
    """Return a policy's particular options, each with the values at which it might switch off another."""
    if name in METHODS:
        options = load(source_of(name)).options
        return {one.name: [one.low or type(one.value)(0), one.high or CHANGED[one.name]] for one in options}
    fields = {key: field for key, field in BUILT_IN[name].model_fields.items() if key not in RulesPolicy.model_fields}
    extremes = {}
    for key, field in fields.items():
        values = get_args(field.annotation) if get_origin(field.annotation) is Literal else (0, 1)
        extremes[key] = [value for value in values if value != field.default]
    return extremes


def misjudged(folder: Path, situation: Options, changes: Options) -> Iterator[str]:
    """Make each change in a situation, and yield those whose warning, or lack of one, is wrong."""
    try:
        unchanged = experiment_of(folder, situation)
    except ExperimentError:
        return
    before = weights_of(folder, unchanged)
    for key, value in changes.items():
        if key in situation:
            continue
        try:
            changed = experiment_of(folder, situation | {key: value})
        except ExperimentError:
            continue  # A refusal is not silent either.
        warnings = changed.warnings()
        is_idle = np.array_equal(weights_of(folder, changed), before)
        is_called_idle = any(text.startswith(f"{key}: has no effect") for text in warnings)
        is_explained = any(text.startswith(f"{key}:") or ("assumes" in text and " but " in text) for text in warnings)
        if is_called_idle and not is_idle:
            yield f"{key} has an effect in {situation}"
        elif is_idle and not is_explained:
            yield f"{key} has no effect in {situation}"


def policies(quick: str) -> list[Any]:
    marks = {name: pytest.mark.long if name == quick else pytest.mark.slow for name in (*BUILT_IN, *METHODS)}
    return [pytest.param(name, marks=mark) for name, mark in marks.items()]


@pytest.mark.parametrize("name", policies(quick="quasi_global"))
def test_the_options_of_each_policy(name: str, tmp_path: Path) -> None:
    extremes = extremes_of(name)
    changes = {f"policy.{option}": CHANGED[option] for option in extremes}
    situations = SITUATIONS + [{f"policy.{option}": value} for option in extremes for value in extremes[option]]
    if name == "tinygist_sdfa":
        changes["policy.segments"] = 2  # The value in CHANGED is its default.
    if name == "gist":
        situations += [{"policy.head": 0.5, "policy.sends": 0}, {"policy.head": 0.5, "policy.segments": 2}]
        situations += [{"policy.head": 0.5}, {"policy.score": "fisher", "train.local_steps": 1}]
    found = []
    for situation in situations if changes else ():
        found += misjudged(tmp_path, {"policy.name": name, **situation}, changes)
    assert not found, "\n".join(found)


@pytest.mark.parametrize("name", policies(quick="fedavg"))
def test_the_common_options_with_each_policy(name: str, tmp_path: Path) -> None:
    changes = {f"policy.{option}": CHANGED[option] for option in COMMON}
    changes |= {"topology.redraw": True, "faults.liars": 1}
    if name != "local":
        changes["link.loss"] = 0.5
    found = []
    for situation in FOR_COMMON:
        is_alone = "experiment.nodes" in situation
        if is_alone and name == "fedavg":
            continue  # A single node still has its server, and the rounding of what it sends decides.
        # Every experiment must name some graph, and a baseline keeps that of what it is compared with.
        graph = {} if is_alone or name in ("local", "fedavg") else {"topology.kind": "star"}
        found += misjudged(tmp_path, {"policy.name": name, **situation}, changes | graph)
    assert not found, "\n".join(found)


@pytest.mark.long
@pytest.mark.parametrize("schedule", get_args(ScheduleSection.model_fields["policy"].annotation))
def test_the_options_of_each_schedule(schedule: str, tmp_path: Path) -> None:
    changes = {"milestones": [0.2], "stair_factor": 2.0, "floor": 4.0, "loss_factor": 4.0, "loss_ema": 1.0}
    changes |= {"patience": [0.01, 0.01, 0.01], "reference": "best"}
    assert changes.keys() == ScheduleSection.model_fields.keys() - {"policy"}
    changes = {f"schedule.{option}": value for option, value in changes.items()}
    stalling = {"policy.name": "local", "schedule.policy": schedule, "train.lr": 5.0, "experiment.rounds": 12}
    if "adaloss" in schedule:
        stalling |= {"schedule.patience": [0.01, 0.01]}
    situations = [stalling, stalling | {"schedule.reference": "ema"}]
    assert [text for situation in situations for text in misjudged(tmp_path, situation, changes)] == []


@pytest.mark.long
def test_every_option_has_a_value_to_try() -> None:
    options = {option for name in (*BUILT_IN, *METHODS) for option in extremes_of(name)}
    assert options | set(COMMON) == CHANGED.keys()


DPSGD = {"policy.name": "dpsgd"}
ALIE = DPSGD | {"faults.attack": "alie", "faults.liars": 1}
REDRAWN = DPSGD | {"topology.redraw": True}
RING = [[node, (node + 1) % 6] for node in range(6)]


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"policy.name": "krum", "faults.liars": 1, "faults.lie": "none"}, ("faults.lie:", "no node attacks")),
        ({"policy.name": "fedprox", "train.local_steps": 1}, ("policy.mu", "train.local_steps")),
        ({"policy.name": "epidemic", "policy.fanout": 6}, ("policy.fanout", "lower it to 5")),
        ({"policy.name": "segmented_gossip", "policy.pulls": 3, "topology.kind": "ring"}, ("lower it to 2",)),
        (
            {"policy.name": "push_sum", "policy.pushes": 4, "topology.kind": "exponential"},
            ("lower it to 3",),
        ),
        ({"policy.name": "dpsgd", "policy.robust": "trimmed", "policy.trim": 3}, ("policy.trim", "lower it to 2")),
        ({"policy.name": "pens", "policy.search_rounds": 5}, ("policy.search_rounds", "4 rounds")),
        ({"policy.name": "dpsgd", "churn.span": 3}, ("churn.span", "churn.away")),
        ({"policy.name": "dpsgd", "schedule.policy": "adastair", "schedule.milestones": [0.9]}, ("never lowers",)),
        (DPSGD | {"churn.leave": [{"node": 2, "from": 4, "to": 6}]}, ("churn.leave", "node 2", "experiment.rounds")),
        (DPSGD | {"topology.kind": "ring", "link.between": [{"nodes": [0, 3], "loss": 0.9}]}, ("0 and 3",)),
        (REDRAWN | {"topology.kind": "regular", "topology.degree": 5}, ("topology.redraw", "degree = 5")),
        (REDRAWN | {"topology.kind": "watts_strogatz", "topology.rewire": 0.0}, ("topology.redraw", "rewire = 0")),
        (REDRAWN | {"topology.kind": "erdos_renyi", "topology.probability": 1.0}, ("probability = 1",)),
        (DPSGD | {"topology.kind": "file", "topology.sequence": [RING, RING], "topology.every": 4}, ("first graph",)),
        (DPSGD | {"experiment.nodes": 2, "policy.robust": "median"}, ("policy.robust", "one value")),
        (DPSGD | {"experiment.pace": "free", "churn.span": 3}, ("churn.span", "churn.down_s")),
        (DPSGD | {"emu.memory_mib": 64}, ("emu.memory_mib", "docker")),
        (DPSGD | {"experiment.rounds": 1, "schedule.policy": "cosine"}, ("schedule.policy", "single round")),
        (DPSGD | {"experiment.rounds": 1, "policy.bits": 4, "policy.error_feedback": True}, ("error_feedback",)),
        (ALIE | {"faults.liars": 6}, ("faults.liars", "every node")),
    ],
)
def test_one_warning_names_the_fix(options: Options, words: tuple[str, ...], tmp_path: Path) -> None:
    (warning,) = experiment_of(tmp_path, options).warnings()
    assert mentions(warning, *words)


@pytest.mark.parametrize(
    "options",
    [
        DPSGD | {"churn.leave": [{"node": 2, "from": 3, "to": 6}]},
        DPSGD | {"topology.kind": "ring", "topology.directed": True, "link.between": [{"nodes": [1, 0], "loss": 0.9}]},
        REDRAWN | {"topology.kind": "regular", "topology.degree": 2, "link.between": [{"nodes": [0, 3], "loss": 0.9}]},
        DPSGD | {"experiment.nodes": 3, "policy.robust": "median"},
        DPSGD | {"emu.memory_mib": 64, "emu.backend": "docker"},
        ALIE | {"faults.liars": 5},
    ],
)
def test_an_option_that_just_has_an_effect_gets_no_warning(options: Options, tmp_path: Path) -> None:
    assert [text for text in experiment_of(tmp_path, options).warnings() if "symmetric" not in text] == []


@pytest.mark.parametrize(
    ("idle", "other", "is_shared"),
    [
        ({"policy.name": "epidemic", "topology.kind": "ring"}, "dpsgd", True),
        ({"policy.name": "epidemic", "topology.kind": "ring"}, "local", False),
        ({"policy.name": "epidemic", "topology.kind": "ring"}, "fedavg", False),
    ],
)
def test_a_case_without_use_for_a_value_does_not_hide_its_warning(
    idle: Options, other: str, is_shared: bool, tmp_path: Path
) -> None:
    cases = [experiment_of(tmp_path, options) for options in (idle, idle | {"policy.name": other})]
    assert bool(shared_idle_options([(case, idle_options(case)) for case in cases])[0]) == is_shared


def test_a_recorded_experiment_gives_its_defaults_without_a_warning(tmp_path: Path) -> None:
    for name in ("gist", "local", "clipped_gossip"):
        (tmp_path / "written.toml").write_text(experiment_of(tmp_path, {"policy.name": name}).resolved().dumps())
        assert load_experiment(tmp_path / "written.toml").warnings() == []


MINE = """
from gossamer.rules import Rules, f32, option, scratch, u32

class Mine(Rules):
    forgotten, factor, places = option(f32, 1.0), option(f32, 1.0), option(u32, 2)
    spare = scratch(f32, "places")

    def share(self):
        self.pack(self.scaled())
        self.send(0)

    def scaled(self) -> f32:
        return 2.0 * self.factor
"""


def test_an_option_that_a_users_class_never_reads(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(MINE)
    options = {"policy.name": "mine.py:Mine", "policy.forgotten": 2.0, "policy.factor": 2.0, "policy.places": 3}
    (warning,) = experiment_of(tmp_path, options).warnings()
    assert mentions(warning, "policy.forgotten", "Mine")


def test_a_copy_of_a_method_is_checked_until_its_behaviour_changes(tmp_path: Path) -> None:
    text = load(source_of("fedprox")).text
    (tmp_path / "copy.py").write_text(text)
    (tmp_path / "changed.py").write_text(text.replace("self.w - self.start", "self.w"))
    copy, changed = (
        experiment_of(tmp_path, {"policy.name": f"{file}.py:FedProx", "train.local_steps": 1}).warnings()
        for file in ("copy", "changed")
    )
    assert len(copy) == 1 and changed == []


@pytest.mark.long
def test_a_study_warns_only_about_a_value_that_no_case_uses(tmp_path: Path) -> None:
    options = {"policy.name": "dpsgd", "policy.bits": 8, "churn.span": 2, "experiment.rounds": 1}
    data = {"data.set": "breast_cancer", "model.layers": [30, 2]}
    experiment_of(tmp_path, options | data)
    cases = "".join(f'[[case]]\nname = "{name}"\nset = {{ "policy.name" = "{name}" }}\n' for name in ("dpsgd", "local"))
    (tmp_path / "study.toml").write_text(f'[study]\nname = "idle"\nexperiment = "tiny.toml"\nseeds = 1\n{cases}')
    done = gs.study(tmp_path / "study.toml", out=tmp_path / "out", jobs=1, show=False)
    assert len(done.warnings) == 2 and all("churn.span" in text for text in done.warnings)


@pytest.mark.long
def test_a_fleet_is_warned_too() -> None:
    overrides = ["policy.bits=32", "policy.error_feedback=true", "schedule.loss_factor=4.0"]
    fleet = load_fleet(Path(__file__).parents[2] / "examples/door/door.toml", [*overrides, "schedule.policy=constant"])
    image = build_fleet_image(fleet, scaling=np.ones((2, fleet.own.front.features), np.float32))
    said = "\n".join(cautions(fleet, image, 2))
    assert mentions(said, "policy.error_feedback", "schedule.loss_factor") and "adaloss" not in said
