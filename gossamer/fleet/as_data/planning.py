"""Give an experiment on a fleet's file the plan of the burst that boards with its settings would run.

Boards plan for themselves, since only they know their samples. Here the plan becomes ordinary options, which nodes
follow in lockstep. A run's record therefore needs no fleet file, and later releases can plan differently. Nodes send a
broadcast as one copy per neighbour, so the links, the coordinator and the frames need nothing special.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final, cast

from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment._load import Tables
from gossamer.experiment._sections import ExperimentSection, LinkSection
from gossamer.experiment.boards import BoardsSection
from gossamer.experiment.data import DataSection
from gossamer.experiment.data_source import Stated
from gossamer.experiment.section import Section
from gossamer.experiment.setup import graph_of
from gossamer.experiment.topologies import TopologySection
from gossamer.fleet.as_data.tables import fleet_like, read_fleet

_WHOLE_TABLES: Final = ("radio", "topology")  # Any option of these keeps the plan out of the table.


def add_burst_plan(tables: Tables, sections: Mapping[str, Section], path: Path, stated: Stated) -> tuple[str, ...]:
    """Add the plan's options to the tables of which `sections` were made, unless the user has chosen them."""
    link = sections["link"]
    assert isinstance(link, LinkSection)
    try:
        fleet = read_fleet(path)
        if fleet.bursts is None or fleet.has_means:
            return ()
        options, obstacle = _options(sections, path, stated)
    except GossamerError:  # Reading the samples reports this with the right key.
        return ()
    changed = (key for key, value in options.items() if tables.get(key[0], {}).get(key[1]) != value)
    keys = tuple(key for key in changed if _is_open(key, stated, link))
    for table, key in keys:
        tables.setdefault(table, {})[key] = options[table, key]
    if obstacle is None:
        return ()
    warning = (
        f"this run does not follow the bursts of {path.name}, because {obstacle}; "
        "its nodes neither take turns nor adapt their training, and its seconds are not those of the boards"
    )
    return (warning,)


def _options(
    sections: Mapping[str, Section], path: Path, stated: Stated
) -> tuple[dict[tuple[str, str], Any], str | None]:
    """Return the plan's options, or only the fleet's rounds and the reason why the nodes cannot follow it."""
    from gossamer.fleet.as_data.options import burst_options

    head, data = sections["experiment"], sections["data"]
    assert isinstance(head, ExperimentSection) and isinstance(data, DataSection)
    if (obstacle := _obstacle(sections, head)) is None:
        changed = {name: None if name in stated.written else stated.keys_of(name) for name in sections}
        try:
            rounds = head.rounds if "rounds" in stated.keys_of("experiment") else None
            fleet = fleet_like(path, sections, changed, rounds, may_run=stated.may_run)
        except ExperimentError as error:
            obstacle = f"{error.problems[0].key} {error.problems[0].what}"
        else:
            return burst_options(fleet, data, head.nodes), None
    options = burst_options(fleet_like(path, sections, {}, None, may_run=stated.may_run), data, head.nodes)
    rounds = options["experiment", "rounds"] - options.get(("burst", "sharing_rounds"), 0)
    return {("experiment", "rounds"): rounds, ("time", "checkpoint_every"): 0}, obstacle


def _obstacle(sections: Mapping[str, Section], head: ExperimentSection) -> str | None:
    """Name a setting of the experiment's own with which its nodes could not follow a plan."""
    topology, boards = cast("TopologySection", sections["topology"]), sections["boards"]
    if head.pace == "free":
        return 'experiment.pace is "free"'
    if graph_of(topology, head.nodes).directed:
        return "its topology is directed"
    return "it has [[boards]]" if isinstance(boards, BoardsSection) and boards.groups else None


def _is_open(key: tuple[str, str], stated: Stated, link: LinkSection) -> bool:
    table, option = key
    if table == "radio" and ("bandwidth_kbps" in stated.keys_of("link") or link.between):
        return False  # These describe separate links.
    if table in _WHOLE_TABLES or table == "train":
        return not stated.has_table(table)
    return option not in stated.keys_of(table)
