"""Load an experiment file and report everything that is wrong with it at once."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from copy import deepcopy
from pathlib import Path

from gossamer import __version__
from gossamer.errors import ExperimentError, GossamerError, Problem
from gossamer.experiment._checks import check, check_link
from gossamer.experiment._dump import as_toml_line
from gossamer.experiment._load import Key, OtherLoader, Tables
from gossamer.experiment._model import Experiment
from gossamer.experiment._sections import FaultsSection, ModelSection
from gossamer.experiment.attack import complete_attack, unfit_for_attack
from gossamer.experiment.burst_checks import unfit_for_burst
from gossamer.experiment.data import DataSection
from gossamer.experiment.data_source import Stated, fleet_source, named_fleet
from gossamer.experiment.defaults import filled, with_network_and_clock, with_sharing_defaults
from gossamer.experiment.derived import BUFFERS, DERIVED, Derived, default_buffer, digest_of, option_names
from gossamer.experiment.frames import check_statistics
from gossamer.experiment.graphs import misfits as graph_misfits
from gossamer.experiment.idle.findings import value_of
from gossamer.experiment.ignored_limits import ignored_limits
from gossamer.experiment.inherited import Inheritance
from gossamer.experiment.kept_files import find_moved_files, record_info
from gossamer.experiment.limits import check_links
from gossamer.experiment.lost_nodes import forget_written_default
from gossamer.experiment.measured_radio import measured_frame_loss
from gossamer.experiment.measurements import other_clock
from gossamer.experiment.module_section import as_trained, complete_module, unfit_for_torch, with_rule_hooks
from gossamer.experiment.module_time import unfit_without_cycles
from gossamer.experiment.own_rules import CODE_KEYS, OwnRules
from gossamer.experiment.public_rows import check_arrays_exist
from gossamer.experiment.radio_choice import settle_radio
from gossamer.experiment.rules_plan import misplanned
from gossamer.experiment.section import Section
from gossamer.experiment.unstated import revision_of, unstated

POLICIES_WITHOUT_GRAPH = ("local", "fedavg", "epidemic")
# Loading adds these to a chosen file or class. They hold or identify its contents, so they count as chosen with it.
_CONTENTS = {
    "data.file": ("data.sha256", "data.file_groups"),
    "topology.path": ("topology.links", "topology.sequence"),
    "churn.trace": ("churn.absent",),
    "policy.name": ("policy.hash",),
    "schedule.policy": ("schedule.hash",),
    "faults.attack": ("faults.attack_hash",),
    "model.module": ("model.hash",),
}
_OTHER_FILES = {"fleet": "fleet try", "study": "study"}  # a section that only they have -> their command


def load_experiment(
    path: Path | str,
    overrides: Sequence[str] = (),
    *,
    run_files: bool = True,
    inherit: bool = True,
    as_recorded: bool = False,
) -> Experiment:
    """Read an experiment file, and the classes of rules that it names, whose files are run as Python.

    The experiment of a run's folder is an exception: its classes are read from their text, and no file is run.
    Without `run_files` the classes are not even read, and the experiment is only good for looking at.
    It has the values that the run derived if its choices are unchanged, and with `as_recorded` in any case.

    An override is `section.key=value` with a TOML value; a word needs no quotes. One that picks another policy,
    topology or partition leaves the file's options behind that only the old one knew. Without `inherit`, one that
    names a policy also leaves behind all options that would change its method.

    Raises: ExperimentError, which names every problem with its line, or the override it came from.
    """
    return _Loader(Path(path), run_files).load(overrides, inherit, as_recorded)


def inherited_warnings(experiment: Experiment) -> tuple[str, ...]:
    """Return those of an experiment's warnings that follow from its overrides, and not from its values."""
    return experiment._inheritance.warnings


def without_fleet_weights(experiment: Experiment) -> Experiment:
    """Load an experiment again without its fleet's weights, if it has them only by default. Raises ExperimentError."""
    if experiment._inheritance.source is None:
        return experiment
    path, overrides = experiment._inheritance.source
    return load_experiment(path, [*overrides, "data.fleet_weights=false"])


def replaces_radio(experiment: Experiment) -> bool:
    """Tell whether an override, such as a bandwidth, has selected another network than the file's `radio.kind`."""
    return experiment._inheritance.replaces_radio


def load_data(path: Path | str, overrides: Sequence[str] = ()) -> DataSection | None:
    """Read only [data] of an experiment file, to check its files beside whatever else is wrong; None if it is wrong."""
    try:
        return _Loader(Path(path)).load_data(overrides)
    except ExperimentError:
        return None


def place_problems(error: ExperimentError, path: Path | str, overrides: Sequence[str] = ()) -> ExperimentError:
    """Add to problems found later, such as by the data, where in the file or the overrides their keys were given."""
    loader = _Loader(Path(path))
    loader.load(overrides)
    return ExperimentError(problem if problem.where else loader.place(problem) for problem in error.problems)


def with_overrides(path: Path, overrides: Sequence[str]) -> Tables:
    """Return the tables of a valid experiment file as they would be with the overrides written into it."""
    return _Loader(path).written(overrides)


def _name_of(path: Path) -> str:
    """Make an experiment's name of its file's name, with the characters and the length that are allowed."""
    return re.sub(r"[^A-Za-z0-9._-]+", "-", path.stem).strip("._-")[:64] or "experiment"


def _needs_topology(sections: dict[str, Section]) -> bool:
    """Tell whether nodes may choose their peers from a graph. Otherwise the full one stands in for it."""
    policy, head = sections.get("policy"), sections.get("experiment")
    is_alone = getattr(head, "nodes", None) == 1
    turns_to_anyone = getattr(policy, "everybody", False)
    return not (is_alone or turns_to_anyone or getattr(policy, "name", None) in POLICIES_WITHOUT_GRAPH)


def _overridden(tables: Tables, path: Path, overrides: Sequence[str]) -> Tables:
    """Return a copy of tables with overrides, whose mistakes are not reported."""
    tables = deepcopy(tables)
    OtherLoader(path)._override(tables, overrides)
    return tables


def _default_buffers(path: Path) -> list[str]:
    """Name the buffers that have their default sizes in a record that states every option. Nobody chose these."""
    with suppress(GossamerError):
        recorded = load_experiment(path, run_files=False)
        return [key for key in BUFFERS if value_of(recorded, key) == default_buffer(recorded, key)]
    return []


def _with_default_buffers(experiment: Experiment, keys: Sequence[str]) -> Experiment:
    """Size these buffers for the experiment as it is now."""
    for key in keys:
        if (size := default_buffer(experiment, key)) != value_of(experiment, key):
            name, _, option = key.partition(".")
            section = getattr(experiment, name).model_copy(update={option: size})
            section.model_fields_set.discard(option)
            experiment = experiment.model_copy(update={name: section})
    return experiment


def _unchosen(experiment: Experiment, chosen: set[str]) -> list[str]:
    """Name all options of an experiment but the chosen ones."""
    kept = {"experiment.name", "boards.groups", *chosen, *(key for one in chosen for key in _CONTENTS.get(one, ()))}
    if experiment.data.kind == "fleet" and "data.sha256" not in chosen:  # It depends on `data.fleet_weights`.
        kept.discard("data.sha256")
    return [key for name, section in experiment for option, _ in section if (key := f"{name}.{option}") not in kept]


class _Loader(OtherLoader):
    def __init__(self, path: Path, run_files: bool = True) -> None:
        super().__init__(path, run_files)
        self._info = record_info(path)
        try:
            self._derived = Derived.of(self._info)
        except ValueError as error:
            damaged = Problem(str(path.with_name("run.json")), DERIVED, "is damaged", "restore the file")
            raise ExperimentError([damaged]) from error
        self._is_complete = self._info is not None and self._derived is None  # The tables state every option.
        self._fleet_changes: set[Key] = set()  # What a record has chosen in the tables that came from a fleet.

    def _read(self) -> Tables:
        tables = super()._read()
        find_moved_files(tables, self._path)
        return tables

    def _validate(self, tables: Tables) -> dict[str, Section]:
        if isinstance(head := tables.get("experiment"), dict):
            tables = tables | {"experiment": {"name": _name_of(self._path), **head}}
        sections = super()._validate({"topology": {"kind": "full"}, **tables})
        return sections if self._is_complete else with_network_and_clock(sections, tables)

    def written(self, overrides: Sequence[str]) -> Tables:
        tables = self._read()
        fleet_file = self._add_fleet_defaults(tables, overrides)
        self._override(tables, overrides)
        settle_radio(tables, self._set)
        if fleet_file is not None:
            self._sections_of(tables, fleet_file)
        return tables

    def load(self, overrides: Sequence[str], inherit: bool = True, as_recorded: bool = False) -> Experiment:
        tables = self._read()
        for other, command in _OTHER_FILES.items():
            if other in tables and "experiment" not in tables:
                mend = f"give it to `gossamer {command}`"
                raise ExperimentError([Problem(str(self._path), "", f"is a {other}, not an experiment", mend)])
        forget_written_default(tables)
        written, chosen = tuple(tables), option_names(tables)
        if (derived := self._derived) is not None:
            written = tuple(name for name in written if name not in derived.from_fleet)
            if as_recorded or derived.choices == digest_of(_overridden(tables, self._path, overrides)):
                tables, self._is_complete = derived.added_to(tables), True
                find_moved_files(tables, self._path)
        fleet_file = self._add_fleet_defaults(tables, overrides)
        policy = tables["policy"] if isinstance(tables.get("policy"), dict) else {}
        from_fleet = [name for name in tables if name not in (*written, "data")] if fleet_file else []
        self._override(tables, overrides)
        if self._run_files:
            check_arrays_exist(tables.get("data"), self._path)
        self._read_measured(tables.get("time"), ("time", "measured"))
        replaces_kind = settle_radio(tables, self._set)
        for key in () if inherit else self._inherited(policy):
            del policy[key]
            if "policy" in from_fleet:  # The fleet's table would bring the option back.
                from_fleet.remove("policy")
                chosen |= option_names({"policy": policy})
        chosen = (chosen | {f"{key[0]}.{key[1]}" for key in self._set}) & option_names(tables)
        states_start = fleet_file is None or "fleet_weights" in tables["data"]
        sections, plan_warnings = self._sections_of(tables, fleet_file)
        if "topology" not in tables and _needs_topology(sections):
            self._note(("topology",), "the section is missing", "add [topology]")
        experiment = self._with_measured(Experiment.model_validate(self._check_all(sections)))
        if experiment.model.outcome.is_taken:  # These stand for the module, which the run does not keep.
            chosen |= {f"model.{key}" for key in experiment.model.model_fields_set}
            chosen |= {f"train.{key}" for key in experiment.train.model_fields_set & {"trainable"}}
        if self._info is not None and self._is_complete:
            experiment = filled(experiment, unstated(experiment, revision_of(self._info)))
        elif self._run_files:
            experiment = with_sharing_defaults(experiment)
        if self._info is not None and derived is None:
            unchosen = [] if as_recorded or not self._run_files else _default_buffers(self._path)
            unchosen = [key for key in unchosen if tuple(key.split(".")) not in self._set]
            experiment = _with_default_buffers(experiment, unchosen)
        else:
            unchosen = _unchosen(experiment, chosen)
        source = (self._path, tuple(overrides)) if experiment.data.fleet_weights and not states_start else None
        experiment._inheritance = Inheritance(
            plan_warnings,
            replaces_kind,
            source,
            unchosen=tuple((key, value_of(experiment, key)) for key in unchosen),
            written=written,
            from_fleet=derived.from_fleet if derived is not None and self._is_complete else tuple(from_fleet),
            needs_derived=experiment.data.kind == "fleet" or (derived is not None and self._has_other_defaults()),
        )
        if self._run_files:
            too_large = list(check_links(experiment.topology, experiment.experiment.nodes, experiment.plan().policy))
            for finding in too_large or (*graph_misfits(experiment), *misplanned(experiment)):
                self._note(*finding)
            for finding in (*unfit_for_attack(experiment), *unfit_for_torch(experiment)):
                self._note(*finding)
            for finding in unfit_without_cycles(experiment):
                self._note(*finding)
            for finding in (*unfit_for_burst(experiment), *ignored_limits(experiment), *check_statistics(experiment)):
                self._note(*finding)
        if self._problems:
            raise ExperimentError(dict.fromkeys(self._problems))
        return as_trained(experiment) if experiment.model.outcome.is_taken else experiment

    def _has_other_defaults(self) -> bool:
        """Tell whether the derived values are those of a run that another release began."""
        match self._info:
            case {"versions": {"gossamer": release}}:
                return self._is_complete and release != __version__
        return self._is_complete

    def _with_measured(self, experiment: Experiment) -> Experiment:
        """Check the clock of `time.measured`, and take its loss unless the user has set `link.loss`."""
        if (figures := experiment.time.measured) is None:
            return experiment
        if what := other_clock(figures, experiment.clocks_mhz()):
            fix = f"set clock_mhz = {figures.clock_mhz} in [time] and [[boards]], or measure at the nodes' clock"
            self._note(("time", "measured"), what, fix)
        is_set = experiment.link.loss or "loss" in self._written.get("link", ()) or ("link", "loss") in self._set
        if is_set or (loss := measured_frame_loss(experiment)) is None:
            return experiment
        link = filled(experiment.link, {"loss": loss})
        for finding in check_link(link, experiment.network, experiment.policy):
            self._note(*finding)
        return experiment.model_copy(update={"link": link})

    def _sections_of(self, tables: Tables, fleet_file: Path | None) -> tuple[dict[str, Section], tuple[str, ...]]:
        """Validate the tables and read their rules, and add a fleet's weights and the plan of its burst to both."""
        stated = Stated(self._written, {*self._set, *self._fleet_changes}, self._may_run("policy"))
        if fleet_file is not None and self._run_files:
            fleet_source().add_start(tables, fleet_file, stated)
        sections = self._validate(tables)
        if not self._run_files:
            return sections, ()
        sections = self._read_rules(sections)
        if self._problems:
            return sections, ()
        sections = with_rule_hooks(sections)
        if fleet_file is None:
            return sections, ()
        warnings = fleet_source().add_plan(tables, sections, fleet_file, stated)
        with_rules = {name: section for name, section in sections.items() if isinstance(section, OwnRules)}
        return with_rule_hooks(self._validate(tables) | with_rules), warnings

    def _add_fleet_defaults(self, tables: Tables, overrides: Sequence[str]) -> Path | None:
        """Fill in what the fleet of `data.file` says. This precedes the overrides, which may change those options.

        Return the fleet's file if the experiment should also take the plan of its bursts.
        """
        of_data = [text for text in overrides if text.lstrip().startswith("data.")]
        name = named_fleet(_overridden({"data": tables.get("data", {})}, self._path, of_data)["data"])
        inherited = () if name is None or self._derived is None or self._is_complete else self._derived.from_fleet
        changes = {table: tables.pop(table) for table in inherited if isinstance(tables.get(table), dict)}
        self._written = {table: set(options) for table, options in tables.items() if isinstance(options, dict)}
        if name is None:
            return None
        path = self._path.parent / name
        takes_plan = fleet_source().add_defaults(tables, path, may_run=self._may_run("policy"))
        # They were overrides, but must not allow a file to run as the user's own do.
        loader = OtherLoader(self._path)
        loader._override(tables, [f"{at}.{key}={as_toml_line(v)}" for at in changes for key, v in changes[at].items()])
        self._fleet_changes = set(loader._set)
        return path if takes_plan else None

    def _complete(self, sections: dict[str, Section]) -> dict[str, Section]:
        sections = super()._complete(sections)
        faults = sections.get("faults")
        if isinstance(faults, FaultsSection) and faults.attack is not None:
            faults = filled(faults, {"lie": "none"})
            if self._run_files:
                faults, wrong = complete_attack(faults, self._path.parent, self._may_run("faults"))
                for finding in wrong:
                    self._note(*finding)
            sections = sections | {"faults": faults}
        wrong = []
        if not self._problems:
            sections, wrong = complete_module(sections, self._path.parent, self._may_run("model"))
        if isinstance(model := sections.get("model"), ModelSection) and (model.layout or model.outcome.is_taken):
            wrong += check(sections)  # Most checks need the layers.
        for finding in wrong:
            self._note(*finding)
        data = sections.get("data")
        if isinstance(data, DataSection) and data.kind == "fleet" and data.sha256 is None and not self._problems:
            sha256 = fleet_source().digest(Path(data.files[0]), bool(data.fleet_weights))
            return sections | {"data": data.model_copy(update={"sha256": sha256})}
        return sections

    def _may_run(self, section: str) -> bool:
        """Allow also a file that the user names in an override; a fleet's overrides are stored in its folder."""
        key = (section, CODE_KEYS[section])
        return super()._may_run(section) or (self._run_files and key in self._set)

    def load_data(self, overrides: Sequence[str]) -> DataSection | None:
        tables = self._read()
        self._override(tables, overrides)
        if isinstance(train := tables.get("train"), dict) and train.get("task", "classification") != "classification":
            return None  # its targets can only be checked against a model
        sections = self._complete({name: part for name, part in self._validate(tables).items() if name == "data"})
        data = sections.get("data")
        if not isinstance(data, DataSection) or any(check({"data": data})) or isinstance(data.label, tuple):
            return None
        return data if data.sha256 is not None else None  # files that cannot be read are told already
