"""Read the file of a fleet: boards that learn from their own sensors (docs/fleets/fleets.md)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, Final

from pydantic import TypeAdapter, ValidationError

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment._checks import check_success
from gossamer.experiment._dump import as_toml_line
from gossamer.experiment._explain import Finding, Key, explain_unknown
from gossamer.experiment._load import OtherLoader, Tables, _keys, frozen_tables
from gossamer.experiment._model import Experiment
from gossamer.experiment._sections import RulesSchedule, ScheduleSection
from gossamer.experiment._words import fifo_places
from gossamer.experiment.assumptions import unfit_for_fleets
from gossamer.experiment.boards import BoardGroup, BoardsSection
from gossamer.experiment.defaults import FLEET_MAX_NORM, filled
from gossamer.experiment.energy import FleetEnergy, PowerTable
from gossamer.experiment.free_checks import FREE_POLICIES
from gossamer.experiment.learning import given_options
from gossamer.experiment.own_rules import TAGS, complete, misfits, names_rules, selects_rules, short, split
from gossamer.experiment.policies import BuiltInPolicy, GistPolicy, RulesPolicy
from gossamer.experiment.rules_plan import misplanned
from gossamer.experiment.section import U32_MAX, Section
from gossamer.experiment.topologies import FileTopology, Link
from gossamer.fleet.config.actions import ActionSection, check_shared_outputs, drop_misplaced
from gossamer.fleet.config.ask import AskSection
from gossamer.fleet.config.bursts import (
    PERIODIC_SCHEDULES,
    Bursts,
    add_burst_defaults,
    add_merge_momentum,
    can_adapt_training,
    check_bursts,
    stated_training,
)
from gossamer.fleet.config.config import (
    NORMAL_CLASSES,
    POLICY_DEFAULTS,
    VIBRATION_CLASSES,
    FleetConfig,
    FleetLink,
    FleetModel,
    FleetSchedule,
    FleetTrain,
    StoredSchedule,
    check_fleet,
)
from gossamer.fleet.config.config import FleetSection as FleetSection
from gossamer.fleet.config.converting import ConversionError
from gossamer.fleet.config.defaults import HOLD_S, Unstated, add_camera_defaults, add_signal_defaults
from gossamer.fleet.config.device import DeviceSection
from gossamer.fleet.config.front import FrontSection, complete_front
from gossamer.fleet.config.named_boards import complete_boards
from gossamer.fleet.config.quantity import (
    check_target,
    complete_target,
    target_policy,
    widen_layers,
)
from gossamer.fleet.config.rows import check_rows, complete_rows
from gossamer.fleet.config.rule_classes import check_rule_classes
from gossamer.fleet.config.traces import TracesSection
from gossamer.fleet.config.trial import STORED_MEASUREMENTS, TrialSection
from gossamer.fleet.config.typed import check_typed
from gossamer.fleet.config.weights import SOURCES, layer_options, layers_of
from gossamer.fleet.config.window_order import by_channel, reads_by_reading, was_reordered
from gossamer.spec.constants import Learner
from gossamer.spec.fronts import Backbone, SpeechEntry
from gossamer.spec.learners import FleetLearner, learner_class, learner_named
from gossamer.util.suggestions import allowed_names, similar_names

_FLEET_DEFAULTS: Final = {"policy.max_norm": FLEET_MAX_NORM, "time.checkpoint_every": 1}  # Experiments have others.
_SECTIONS: Final = [name for name in FleetConfig.model_fields if name != "name"]
_BUILT_IN: Final = TypeAdapter[Section](BuiltInPolicy)
# The checks of a node's settings name these as an experiment file does.
_FLEET_KEYS: Final[dict[Key, Key]] = {("experiment", "name"): ("name",), ("data", "validation"): ("fleet", "held_out")}


@dataclass(frozen=True)
class Fleet:
    """Hold a fleet file: `own` is its section [fleet], `rules` what the other sections make of each board's node.

    With another `kind` of learner than the network, `rules` has one dense layer from the features to the classes.
    """

    name: str
    path: Path
    rules: Experiment
    own: FleetSection
    overrides: tuple[str, ...] = ()
    kind: Learner = Learner.NETWORK
    bursts: Bursts | None = None
    declines_bursts: bool = False  # The file says `bursts = false`.
    order: str | None = None  # The option `model.order`.
    has_default_momentum: bool = False  # The image leaves `policy.merge_momentum` out where it does not fit.
    adapts_training: bool = False  # Boards may train harder than `rules` says, with a third stair.
    samples_file: str = ""  # The option `model.samples`.
    tuning_obstacles: tuple[str, ...] = ()  # Without these options of the file, `adapts_training` would be true.
    measured_file: str = ""  # The name that `fleet.trial.measured` gave; the option holds the contents.
    states_loss: bool = False  # `link.loss` is set, perhaps to 0.
    unstated: Unstated = field(default_factory=dict, compare=False)  # See defaults.py.
    rules_label: int = field(default=0, compare=False)  # The word `rules_hash` of a folder with the same classes.

    @property
    def can_forget_others(self) -> bool:
        """Whether any board can withdraw what another one was taught."""
        return self.learner.shares_samples or self.bursts is not None

    @property
    def has_means(self) -> bool:
        """Whether the boards' network starts from the classes' means."""
        return self.bursts is not None and self.bursts.has_means

    @property
    def has_distance(self) -> bool:
        """Whether a lesson takes effect at once, and a guess is judged by its distance instead of its probability."""
        return self.has_means or not self.learner.trains

    @cached_property
    def learner(self) -> FleetLearner:
        """Return the learner with its options."""
        return self.own.learner(self.kind)

    def experiment(self, boards: int, links: Sequence[Link]) -> Experiment:
        """Return what a record of so many boards says of them; it has two nodes at least, and cannot be run."""
        head = self.rules.experiment.model_copy(update={"nodes": max(2, boards), "rounds": U32_MAX})
        policy = self.rules.policy.model_copy(update={"fifo": fifo_places(self.rules, self.own.peers_max)})
        topology = FileTopology(kind="file", links=tuple(links))
        model = self.rules.model
        if model.weights is not None:  # the source may move or change, but the image beside the record keeps them
            model = model.model_copy(update={"weights": "experiment.bin"})
        changed = {"experiment": head, "model": model, "policy": policy, "topology": topology}
        return self.rules.model_copy(update=changed)

    @property
    def rule_file(self) -> Path | None:
        """Return the Python file that `policy.name` names, or None for a built-in policy."""
        return split(self.rules.policy.name)[0] if isinstance(self.rules.policy, RulesPolicy) else None

    @property
    def schedule_file(self) -> Path | None:
        """Return the Python file that `schedule.policy` names, or None for a built-in schedule."""
        return split(self.rules.schedule.policy)[0] if isinstance(self.rules.schedule, RulesSchedule) else None


def load_fleet(path: Path | str, overrides: Sequence[str] = ()) -> Fleet:
    """Read the file of a fleet, and run the rule file that it names, if any.

    Raises ExperimentError, which names every problem with its line.
    """
    return FleetLoader(Path(path)).load(overrides)


def load_stored_fleet(path: Path, overrides: Sequence[str], known: Mapping[str, Any] | None = None) -> Fleet:
    """Read the copy of a fleet file in a folder, without running any Python. Raises ExperimentError.

    `known` holds the options of [policy] that its rule file gave when the folder was written;
    with them, that file is not even parsed.
    """
    return FleetLoader(path, run_files=False).load(overrides, known)


def load_foreign_fleet(path: Path) -> Fleet:
    """Check a fleet file as `load_fleet` does, but only parse its rule files. Raises ExperimentError."""
    return _ForeignLoader(path).load(())


class FleetLoader(OtherLoader):
    """Read and check a fleet file, and collect all its problems before raising."""

    own = {
        "fleet": FleetSection,
        "model": FleetModel,
        "train": FleetTrain,
        "schedule": FleetSchedule,
        "link": FleetLink,
        "boards": BoardsSection,
        "energy": FleetEnergy,
    }
    inner = {
        ("boards", "groups"): list(BoardGroup.model_fields),
        ("energy", "power"): list(PowerTable.model_fields),
        ("fleet", "front"): list(FrontSection.model_fields),
        ("fleet", "actions"): list(ActionSection.model_fields),
        ("fleet", "ask"): list(AskSection.model_fields),
        ("fleet", "device"): list(DeviceSection.model_fields),
        ("fleet", "traces"): list(TracesSection.model_fields),
        ("fleet", "trial"): list(TrialSection.model_fields),
    }

    def load(self, overrides: Sequence[str], known: Mapping[str, Any] | None = None) -> Fleet:
        """Apply defaults and overrides; see `load_stored_fleet` for `known`. Raises ExperimentError."""
        tables: dict[str, Any] = dict(self._read())
        if "experiment" in tables and "fleet" not in tables:
            mend = "give it to `gossamer run`"
            raise ExperimentError([Problem(str(self._path), "", "is an experiment, not a fleet", mend)])
        name = tables.pop("name", None)
        names_policy = isinstance(tables.get("policy"), dict) and "name" in tables["policy"]
        _add_defaults(tables)
        self._override(tables, overrides)
        _add_normal_defaults(tables)
        self._stop_at(complete_target(tables) or complete_rows(tables))
        names_policy |= ("policy", "name") in self._set
        obstacles = stated_training(tables, names_policy)
        has_bursts = add_burst_defaults(tables, names_policy)
        has_default_momentum = has_bursts and add_merge_momentum(tables, names_policy)
        self._choose_schedule(tables, has_bursts)
        self._drop_unknown(tables)
        for finding in drop_misplaced(tables.get("fleet"), FleetSection.model_fields):
            self._note(*finding)
        for finding in complete_boards(tables.get("fleet")):
            self._note(*finding)
        is_stored = not self._run_files
        unstated = add_signal_defaults(tables, is_stored=is_stored)
        self._complete_front(tables)
        unstated = {**unstated, **add_camera_defaults(tables, is_stored=is_stored)}
        trial = own.get("trial") if isinstance(own := tables.get("fleet"), dict) else None
        stored = STORED_MEASUREMENTS if is_stored else None
        measured_file = self._read_measured(trial, ("fleet", "trial", "measured"), stored)
        _add_speech_defaults(tables)
        overrides = [*overrides, *self._convert_layers(tables), *self._complete_layers(tables)]
        self._stop_at(widen_layers(tables))
        self._refuse_training(tables)
        sections = {section: self._validate_own(tables, section) for section in self.own}
        rounds = model.rounds if isinstance(model := sections["model"], FleetModel) else U32_MAX
        sections["policy"] = self._read_policy(tables["policy"], known, rounds)
        if isinstance(sections["schedule"], RulesSchedule):
            sections["schedule"] = self._read_schedule(sections["schedule"], sections["policy"], rounds)
        if name is None:
            self._problems.append(Problem(str(self._path), "name", "is missing", 'begin the file with name = "door"'))
        self._check_own(sections)
        if self._problems:
            raise ExperimentError(dict.fromkeys(self._problems))
        config = FleetConfig.model_validate({"name": str(name), **sections})
        can_adapt = has_bursts and can_adapt_training(tables["model"])
        if config.boards.groups:
            obstacles.append("boards.groups")
        return Fleet(
            config.name,
            self._path,
            self._node_settings(config),
            config.fleet,
            tuple(overrides),
            config.model.number,
            Bursts.of(config),
            declines_bursts=tables["model"].get("bursts") is False,
            has_default_momentum=has_default_momentum,
            adapts_training=can_adapt and not obstacles,
            tuning_obstacles=tuple(obstacles) if can_adapt else (),
            order=config.model.order,
            samples_file=config.model.samples,
            measured_file=measured_file,
            states_loss="loss" in config.link.model_fields_set,
            unstated=unstated,
        )

    def written(self, overrides: Sequence[str]) -> dict[str, Any]:
        """Return the tables of a valid file as they would be with the overrides written into it, without defaults."""
        tables: dict[str, Any] = dict(self._read())
        self._override(tables, overrides)
        return tables

    def _choose_schedule(self, tables: Tables, has_bursts: bool) -> None:
        """With bursts, read [schedule] as an experiment's. Raises ExperimentError for a schedule of the other mode."""
        schedule, model = tables["schedule"], tables.get("model")
        name = schedule.get("policy", "constant") if isinstance(schedule, dict) else "constant"
        if has_bursts and name == "plateau":
            self._note(("schedule", "policy"), "is 'plateau', which does not restart with a burst", 'choose "adaloss"')
            raise ExperimentError(self._problems)
        if name not in PERIODIC_SCHEDULES and isinstance(model, dict) and model.get("bursts") is False:
            fix = 'remove model.bursts = false, or choose "constant" or "plateau"'
            self._note(("schedule", "policy"), f"is {name!r}, which needs bursts", fix)
            raise ExperimentError(self._problems)
        if has_bursts:
            self.own = {**self.own, "schedule": RulesSchedule if selects_rules("schedule", name) else ScheduleSection}
        elif not self._run_files:
            self.own = {**self.own, "schedule": StoredSchedule}

    def _read_schedule(self, schedule: RulesSchedule, policy: Section | None, rounds: int) -> Section:
        """Complete [schedule] from its rule file, of which a stored folder has a copy."""
        if not self._may_run("schedule"):
            schedule = schedule.model_copy(update={"policy": short(schedule.policy)}).only_read(self._path.parent)
        completed, findings = complete("schedule", schedule, self._path.parent, rounds)
        if isinstance(policy, RulesPolicy) and self._run_files and not findings and not self._problems:
            findings += misfits(policy, completed, rounds)
            file, other = (self._path.parent / split(schedule.policy)[0]).resolve(), split(policy.name)[0]
            if file.name == other.name and file != other:
                findings.append((("schedule", "policy"), "has the same file name as policy.name", "rename one file"))
        for finding in findings:
            self._note(*finding)
        return completed

    def _complete_front(self, tables: Tables) -> None:
        """Read the backbone, if there is one. Raises ExperimentError, as the other checks depend on it."""
        self._stop_at(complete_front(tables.get("fleet"), self._path.parent, is_stored=not self._run_files))

    def _stop_at(self, findings: Sequence[Finding]) -> None:
        """Raise ExperimentError if there are any findings."""
        for finding in findings:
            self._note(*finding)
        if findings:
            raise ExperimentError(self._problems)

    def _complete_layers(self, tables: Tables) -> list[str]:
        """Add the layers of given weights, and return them as overrides, which a fleet's folder remembers."""
        model = tables.get("model")
        if not isinstance(model, dict) or "layers" in model or not learner_named(model.get("kind", "network")).trains:
            return []
        if not isinstance(name := model.get("weights"), str):
            return []
        own = tables["fleet"] if isinstance(tables.get("fleet"), dict) else {}
        if (found := self._layers_of(name, own, model.get("order"))) is None:
            what = "holds no weights" if (self._path.parent / name).exists() else "does not exist"
            self._note(("model", "weights"), f"{name} {what}", SOURCES)
            raise ExperimentError(self._problems)
        tables["model"] = found | model
        return [f"model.{key}={as_toml_line(value)}" for key, value in found.items() if key not in model]

    def _layers_of(self, weights: str, own: Mapping[str, Any], order: Any) -> dict[str, Any] | None:
        """Return the layers with which boards run given weights; None if there are none. `own` is [fleet]."""
        source = self._path.parent / weights
        found = layers_of(source, own.get("front"), order, None if "target" in own else own.get("classes"))
        if found is not None and reads_by_reading(found, own.get("front")) and was_reordered(source):
            with suppress(ConversionError):  # Reading the weights reports it.
                return by_channel(found)
        return found

    def _convert_layers(self, tables: Tables) -> list[str]:
        """Rewrite listed layers that read a raw window by reading, and return the new ones as overrides.

        A stored fleet has those overrides already, or else is older, and its boards run the layers as they are listed.
        """
        model, own = tables.get("model"), tables.get("fleet")
        if not (self._run_files and isinstance(model, dict) and isinstance(own, dict)):
            return []
        if model.get("order") == "by_channel" or not reads_by_reading(layer_options(model), own.get("front")):
            return []
        if isinstance(weights := model.get("weights"), str):
            if reads_by_reading(self._layers_of(weights, own, model.get("order")) or {}, own["front"]):
                return []  # These weights were trained on windows as boards have them.
        try:
            converted = by_channel(layer_options(model))
        except ConversionError as error:
            fix = f"write input = [{own['front']['channels']}, {own['front']['window']}, 1], and layers for that"
            self._note(("model", "layers"), f"cannot read a window channel after channel, because {error}", fix)
            return []
        tables["model"] = model | converted
        return [f"model.{key}={as_toml_line(value)}" for key, value in converted.items()]

    def _refuse_training(self, tables: Tables) -> None:
        """Report the sections that only a network has a use for."""
        model = tables.get("model")
        kind = model.get("kind") if isinstance(model, dict) else None
        if kind in [other.name.lower() for other in Learner if not learner_class(other).trains]:
            for section, defaults in ("train", {}), ("schedule", {}), ("policy", POLICY_DEFAULTS):
                if tables[section] != defaults:
                    self._note((section,), f"does not apply to the learner '{kind}'", "remove the section")
            for key in given_options(tables["boards"]):
                self._note(key, f"does not apply to the learner '{kind}'", "remove it")

    def _node_settings(self, config: FleetConfig) -> Experiment:
        """Translate the options for a node, and run the checks that fleets share with experiments."""
        try:
            sections = config.node_sections()
        except ValidationError as error:
            if error.title != "ExperimentSection":
                raise
            self._explain("experiment", {"name": config.name}, error)
            raise ExperimentError(self._problems) from error
        for finding in list(check_target(config)) or check_bursts(config):
            self._note(*finding)
        self._check_all(sections)
        settings = filled(Experiment.model_validate(sections), _FLEET_DEFAULTS)
        if config.model.weights is None and not self._problems and settings.network.frozen:
            what = "freezes layers, which would stay random without model.weights"
            self._note(("train", "trainable"), what, "name trained weights, or remove it")
        # In a burst, a sender without held-out samples weighs as much as its share of all samples.
        if isinstance(config.policy, GistPolicy) and not (config.model.bursts and config.policy.success == "sender"):
            for finding in check_success(config.policy, settings.data):
                self._note(*finding)
        if self._run_files and isinstance(config.policy, RulesPolicy):
            for finding in list(unfit_for_fleets(settings, config.fleet.peers_max)) or misplanned(settings):
                self._note(*finding)
        if self._run_files and not self._problems:
            for finding in check_rule_classes(config, settings):
                self._note(*finding)
        if self._problems:
            raise ExperimentError(dict.fromkeys(self._problems))
        return settings

    def _drop_unknown(self, tables: Tables) -> None:
        """Report and remove the sections and keys that a fleet does not have."""
        for unknown in [section for section in tables if section not in _SECTIONS]:
            known = ["name", *_SECTIONS]
            fix = (
                "write [[fleet.actions]]"
                if unknown == "actions"
                else allowed_names(known, similar_names(unknown, known))
            )
            self._note((unknown,), "is not a section of a fleet file", fix)
            del tables[unknown]
        for section, kind in self.own.items():
            if kind is RulesSchedule:  # Its class declares further options.
                continue
            table, allowed = tables.get(section), list(kind.model_fields)
            for key in [key for key in table if key not in allowed] if isinstance(table, dict) else []:
                del tables[section][key]
                if section == "fleet" or key not in _keys(section):
                    self._note(*explain_unknown((section, key), allowed, self._all_keys(), "key"))
                else:
                    self._note(
                        (section, key), "does not apply to fleets", f"remove it; [{section}] has {', '.join(allowed)}"
                    )

    def _read_policy(self, table: Any, known: Mapping[str, Any] | None, rounds: int) -> Section | None:
        """Validate [policy] and complete it from its rule file, or from what is `known`; None if it is wrong."""
        name = table.get("name") if isinstance(table, dict) else "dpsgd"
        if name not in FREE_POLICIES and not selects_rules("policy", name):
            allowed = f"allowed {', '.join(FREE_POLICIES)}"
            self._note(("policy", "name"), f"is {name!r}, which fleets do not support", allowed)
            return None
        try:
            if not selects_rules("policy", name):
                return _BUILT_IN.validate_python(frozen_tables(table))
            policy = RulesPolicy.model_validate(frozen_tables({**(known or {}), **table}))
        except ValidationError as error:
            self._explain("policy", table, error)
            return None
        if not self._may_run("policy"):  # the file of a stored folder, which has a copy of the rule file
            copy = f"{self._path.parent.resolve()}/{short(policy.name)}"
            policy = policy.model_copy(update={"name": copy}).only_read(self._path.parent)
        if known is not None:
            return policy
        completed, findings = complete("policy", policy, self._path.parent, rounds)
        if isinstance(completed, RulesPolicy) and completed.asks:
            what = "asks neighbours for parts, but the boards of a fleet never wait for each other"
            findings.append((("policy", "name"), what, "use rules that send without being asked"))
        for finding in findings:
            self._note(*finding)
        return completed

    def _check_own(self, sections: Mapping[str, Section | None]) -> None:
        """Check the sections that are valid by themselves."""
        fleet, schedule, link = (sections[name] for name in ("fleet", "schedule", "link"))
        if isinstance(fleet, FleetSection):
            findings = [*check_rows(fleet)] or check_fleet(fleet, sections["model"])
            if isinstance(link, FleetLink):
                findings += check_shared_outputs(len(fleet.shared_actions), link.mtu_bytes)
            if not findings and self._run_files:  # A stored fleet has its prototypes in its image.
                findings = check_typed(fleet, sections["model"])
            for finding in findings:
                self._note(*finding)
        if isinstance(schedule, FleetSchedule):
            for finding in schedule.problems():
                self._note(*finding)
        boards = sections["boards"]
        for at, group in enumerate(boards.groups if isinstance(boards, BoardsSection) else ()):
            if group.clock_mhz is not None:
                mend = "remove it, and set the boards' clock in their sdkconfig"
                self._note(("boards", at, "clock_mhz"), "does not apply to fleets", mend)
        if isinstance(link, FleetLink) and not link.auth and self._run_files:
            self._note(("link", "auth"), "is false, but boards only start with authenticated frames", "remove it")

    def _all_keys(self) -> list[str]:
        own = [f"{section}.{key}" for section, kind in self.own.items() for key in kind.model_fields]
        return list(
            dict.fromkeys([*own, *(f"policy.{key}" for name in FREE_POLICIES for key in _keys("policy", name))])
        )

    def _keys_named(self, name: str) -> list[str]:
        return [key for key in self._all_keys() if key.partition(".")[2] == name]

    def _note(self, key: Key, what: str, mend: str | None) -> None:
        super()._note(_FLEET_KEYS.get(key, key), what, mend and mend.replace("data.validation", "fleet.held_out"))


class _ForeignLoader(FleetLoader):
    def _may_run(self, section: str) -> bool:
        """Only the methods that come with Gossamer may run."""
        name = self._read().get(section, {}).get(TAGS[section])
        return selects_rules(section, name) and not names_rules(name)


def _add_defaults(tables: Tables) -> None:
    """Add the optional tables before overrides apply, so that setting one option leaves the other defaults alone."""
    for section in ("train", "schedule", "link", "policy", "boards", "energy"):
        tables.setdefault(section, {})
    if isinstance(tables["policy"], dict):
        tables["policy"] = {**POLICY_DEFAULTS, **target_policy(tables), **tables["policy"]}
    if isinstance(tables.get("fleet"), dict):
        tables["fleet"].setdefault("traces", {})
        tables["fleet"].setdefault("trial", {})


def _add_normal_defaults(tables: Tables) -> None:
    """Give a fleet that learns what is normal its classes and its learner."""
    fleet = tables.get("fleet")
    if isinstance(fleet, dict) and "learn_normal_s" in fleet:
        if isinstance(fleet.get("front"), dict) and fleet["front"].get("kind") == "vibration":
            fleet.setdefault("classes", list(VIBRATION_CLASSES))
            fleet.setdefault("hold_s", HOLD_S)  # Stored fleets had this default too.
        fleet.setdefault("classes", list(NORMAL_CLASSES))
        tables.setdefault("model", {"kind": "anomaly"})


def _add_speech_defaults(tables: Tables) -> None:
    """Take the limit from a speech model that has one. It is a cosine, so it suits only `examples` and `means`."""
    match tables:
        case {
            "fleet": {"front": {"file": Backbone(speech=SpeechEntry() as entry)}},
            "model": {"kind": "examples"} | {"means": True},
        }:
            tables["fleet"].setdefault("unknown_below", entry.unknown_below)
