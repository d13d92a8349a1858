"""Load an experiment file and report everything that is wrong with it at once."""

from __future__ import annotations

import re
from collections.abc import Sequence
from copy import deepcopy
from pathlib import Path

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment._checks import check, check_link
from gossamer.experiment._load import OtherLoader, Tables
from gossamer.experiment._model import Experiment
from gossamer.experiment._sections import FaultsSection, ModelSection
from gossamer.experiment.attack import complete_attack, unfit_for_attack
from gossamer.experiment.burst_checks import unfit_for_burst
from gossamer.experiment.data import DataSection
from gossamer.experiment.data_source import Stated, fleet_source, named_fleet
from gossamer.experiment.defaults import filled, with_network_and_clock, with_sharing_defaults
from gossamer.experiment.frames import check_statistics
from gossamer.experiment.graphs import misfits as graph_misfits
from gossamer.experiment.ignored_limits import ignored_limits
from gossamer.experiment.inherited import Inheritance
from gossamer.experiment.kept_files import find_moved_files, record_info
from gossamer.experiment.limits import check_links
from gossamer.experiment.lost_nodes import forget_written_default
from gossamer.experiment.measured_radio import measured_frame_loss
from gossamer.experiment.measurements import other_clock
from gossamer.experiment.module_section import as_trained, complete_module, unfit_for_torch, with_rule_hooks
from gossamer.experiment.own_rules import CODE_KEYS, OwnRules
from gossamer.experiment.public_rows import check_arrays_exist
from gossamer.experiment.radio_choice import settle_radio
from gossamer.experiment.rules_plan import misplanned
from gossamer.experiment.section import Section
from gossamer.experiment.unstated import revision_of, unstated

POLICIES_WITHOUT_GRAPH = ("local", "fedavg", "epidemic")
_OTHER_FILES = {"fleet": "fleet try", "study": "study"}  # a section that only they have -> their command


def load_experiment(
    path: Path | str, overrides: Sequence[str] = (), *, run_files: bool = True, inherit: bool = True
) -> Experiment:
    """Read an experiment file, and the classes of rules that it names, whose files are run as Python.

    The experiment of a run's folder is an exception: its classes are read from their text, and no file is run.
    Without `run_files` the classes are not even read, and the experiment is only good for looking at.

    An override is `section.key=value` with a TOML value; a word needs no quotes. One that picks another policy,
    topology or partition leaves the file's options behind that only the old one knew. Without `inherit`, one that
    names a policy also leaves behind all options that would change its method.

    Raises: ExperimentError, which names every problem with its line, or the override it came from.
    """
    return _Loader(Path(path), run_files).load(overrides, inherit)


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


class _Loader(OtherLoader):
    def _read(self) -> Tables:
        tables = super()._read()
        find_moved_files(tables, self._path)
        return tables

    def _validate(self, tables: Tables) -> dict[str, Section]:
        if isinstance(head := tables.get("experiment"), dict):
            tables = tables | {"experiment": {"name": _name_of(self._path), **head}}
        sections = super()._validate({"topology": {"kind": "full"}, **tables})
        return sections if record_info(self._path) is not None else with_network_and_clock(sections, tables)

    def written(self, overrides: Sequence[str]) -> Tables:
        tables = self._read()
        fleet_file = self._add_fleet_defaults(tables, overrides)
        self._override(tables, overrides)
        settle_radio(tables, self._set)
        if fleet_file is not None:
            self._sections_of(tables, fleet_file)
        return tables

    def load(self, overrides: Sequence[str], inherit: bool = True) -> Experiment:
        tables = self._read()
        for other, command in _OTHER_FILES.items():
            if other in tables and "experiment" not in tables:
                mend = f"give it to `gossamer {command}`"
                raise ExperimentError([Problem(str(self._path), "", f"is a {other}, not an experiment", mend)])
        forget_written_default(tables)
        fleet_file = self._add_fleet_defaults(tables, overrides)
        policy = tables["policy"] if isinstance(tables.get("policy"), dict) else {}
        self._override(tables, overrides)
        if self._run_files:
            check_arrays_exist(tables.get("data"), self._path)
        self._read_measured(tables.get("time"), ("time", "measured"))
        replaces_kind = settle_radio(tables, self._set)
        for key in () if inherit else self._inherited(policy):
            del policy[key]
        states_start = fleet_file is None or "fleet_weights" in tables["data"]
        sections, plan_warnings = self._sections_of(tables, fleet_file)
        if "topology" not in tables and _needs_topology(sections):
            self._note(("topology",), "the section is missing", "add [topology]")
        experiment = self._with_measured(Experiment.model_validate(self._check_all(sections)))
        if (info := record_info(self._path)) is not None:
            experiment = filled(experiment, unstated(experiment, revision_of(info)))
        elif self._run_files:
            experiment = with_sharing_defaults(experiment)
        source = (self._path, tuple(overrides)) if experiment.data.fleet_weights and not states_start else None
        experiment._inheritance = Inheritance(plan_warnings, replaces_kind, source)
        if self._run_files:
            too_large = list(check_links(experiment.topology, experiment.experiment.nodes, experiment.plan().policy))
            for finding in too_large or (*graph_misfits(experiment), *misplanned(experiment)):
                self._note(*finding)
            for finding in (*unfit_for_attack(experiment), *unfit_for_torch(experiment)):
                self._note(*finding)
            for finding in (*unfit_for_burst(experiment), *ignored_limits(experiment), *check_statistics(experiment)):
                self._note(*finding)
        if self._problems:
            raise ExperimentError(dict.fromkeys(self._problems))
        return as_trained(experiment) if experiment.model.outcome.is_taken else experiment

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
        link = experiment.link.model_copy(update={"loss": loss})
        for finding in check_link(link, experiment.network, experiment.policy):
            self._note(*finding)
        return experiment.model_copy(update={"link": link})

    def _sections_of(self, tables: Tables, fleet_file: Path | None) -> tuple[dict[str, Section], tuple[str, ...]]:
        """Validate the tables and read their rules, and add a fleet's weights and the plan of its burst to both."""
        stated = Stated(self._written, self._set, self._may_run("policy"))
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
        chosen = {"data": deepcopy(tables.get("data", {}))}
        OtherLoader(self._path)._override(chosen, [text for text in overrides if text.lstrip().startswith("data.")])
        self._written = {name: set(table) for name, table in tables.items() if isinstance(table, dict)}
        if (name := named_fleet(chosen["data"])) is None:
            return None
        path = self._path.parent / name
        return path if fleet_source().add_defaults(tables, path, may_run=self._may_run("policy")) else None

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
