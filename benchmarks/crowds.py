"""Measure how well many teachers learn a table together, in one room and behind walls.

Run: python benchmarks/crowds.py DATA [--cases 3 16 rooms ...] [--tables wifi ...] [--seeds 3]

The tables, the network and the twin are those of benchmarks/tables.py, and the boards have the scattered numbers of
sketches. The same rows are dealt to the teachers of each case, and an untaught board is scored 75 s after the last
lesson, or 150 s with walls or failures. `agreed` is the time from that lesson until the last board took the
result that all boards end with. If the untaught board has no result when it is scored, that run is left out of the mean
accuracy, and the line says so.

The results leave out `vowel`, which has too few rows. The constants of turns were chosen on the training rows
(--validate) of `robot`, `phase` and `glove`. The seconds count from when the last lesson is due, and boards take a few
more to store a whole table.
"""

from __future__ import annotations

import itertools
import re
import struct
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np
from houses import House, open_house, random_house
from tables import Rows, Script, Table, chosen_tables, table_parser

from gossamer.fleet.folder.folder import JOURNAL
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.protocol.numbers import derived_ids
from gossamer.spec.constants import BurstEvent, Note
from gossamer.spec.messages import Metrics

TAUGHT_S = 60  # Boards have met by then.
SCORED_S = 75
SETTLED_S = 60  # After the score, a second burst for a late tally has so long to end.
QUIET_S = 30  # The traffic of this last part of a run shows whether the fleet has come to rest.
EXPECTED = re.compile("score:|sensor has been silent")  # These boards have none.
Pairs = list[tuple[int, int]]


def at_random(table: Table, teachers: int, seed: int) -> list[Rows]:
    """Give each teacher an equal share of all classes."""
    rows = np.random.default_rng(seed).permutation(table.pool)
    return [rows[board::teachers] for board in range(teachers)]


def by_class(table: Table, teachers: int, seed: int) -> list[Rows]:
    """Cut the rows into equal shares in the order of their classes, so that neighbours have the same one or two."""
    random = np.random.default_rng(seed)
    rows = random.permutation(table.pool)
    places = random.permutation(int(table.labels.max()) + 1)[table.labels[rows]]
    return [random.permutation(share) for share in np.array_split(rows[np.argsort(places, kind="stable")], teachers)]


def unevenly(table: Table, teachers: int, seed: int) -> list[Rows]:
    """Give two rows to each teacher, and the others to the first three."""
    rows = np.random.default_rng(seed).permutation(table.pool)
    few, many = rows[: 2 * (teachers - 3)], rows[2 * (teachers - 3) :]
    return [*np.array_split(many, 3), *np.array_split(few, teachers - 3)]


def two_rooms(boards: int) -> Pairs:
    """Put half of the teachers into each room, and the untaught board into the door."""
    half = boards // 2
    return [(a, b) for a, b in itertools.combinations(range(boards), 2) if (a < half) == (b < half) or b == boards - 1]


def corridor(reach: int) -> Callable[[int], Pairs]:
    """Put the boards in a line, where each hears so many to either side. The untaught board is at one end."""
    return lambda boards: [(a, b) for a, b in itertools.combinations(range(boards), 2) if b - a <= reach]


class Case(NamedTuple):
    """Who is taught what, and who hears whom."""

    teachers: int
    deal: Callable[[Table, int, int], list[Rows]] = at_random
    walls: Callable[[int], Pairs] | None = None
    untaught: int = 1
    failing: int = 0  # So many teachers lose their power 20 s after the last lesson, which is during the burst.


CASES = {
    **{str(teachers): Case(teachers) for teachers in (3, 16, 32, 64)},
    "32_by_class": Case(32, by_class),
    "32_unevenly": Case(32, unevenly),
    "32_failing": Case(32, failing=2),
    "32_of_200": Case(32, untaught=168),
    "room": Case(16, by_class),
    "rooms": Case(16, by_class, two_rooms),
    "corridor": Case(16, by_class, corridor(3)),
    "chain": Case(16, by_class, corridor(1)),
    "house": Case(16, by_class, lambda boards: random_house(0, boards)),
}


def _results_of(house: House) -> list[tuple[float, int, int]]:
    """Return for each running board when it last took a result, of which burst, and the CRC of its weights."""
    found = []
    for board in (board for board in house.air.boards if board.process):
        at_s, burst, crc = np.nan, 0, 0
        for entry in read_journal(board.folder / JOURNAL).entries:
            if entry.kind is Note.REPORT:
                crc = int(Metrics.parse(entry.data).words["weights_crc"])
            elif entry.kind is Note.BURST and entry.data[0] in (BurstEvent.FINISHED, BurstEvent.ADOPTED):
                at_s, burst = entry.ms / 1000, struct.unpack_from("<I", entry.data, 4)[0]
        found.append((at_s, burst, crc))
    return found


def _had_result(house: House, at_s: float) -> bool:
    """Return whether the last board, which is untaught, had taken any result by then."""
    entries = read_journal(house.air.boards[-1].folder / JOURNAL).entries
    bursts = (entry for entry in entries if entry.kind is Note.BURST and entry.ms <= 1000 * at_s)
    return any(entry.data[0] == BurstEvent.ADOPTED for entry in bursts)


def play(table: Table, case: Case, seed: int, overrides: Sequence[str] = ()) -> dict[str, float]:
    """Run one fleet, and return its figures."""
    boards = case.teachers + case.untaught
    script = Script(table, boards, seed, overrides)
    for board, rows in enumerate(case.deal(table, case.teachers, seed)):
        script.teach(board, rows, TAUGHT_S)
    scored_s = TAUGHT_S + (2 * SCORED_S if case.walls or case.failing else SCORED_S)
    script.ask(boards - 1, table.tested, scored_s)
    ids = derived_ids(boards * (seed + 1))[-boards:]
    with open_house(script.made, "hidden", script.overrides, ids=ids) as house:
        assert house.air.radio is not None
        if case.walls:
            house.hear_only(case.walls(boards))
        house.run_until(TAUGHT_S + 20)
        for board in house.air.boards[: case.failing]:
            house.air.stop(board)
        house.run_until(scored_s + 10)
        air_s = house.air.radio.report().air_s
        house.run_until(scored_s + SETTLED_S)
        settled_air_s = house.air.radio.report().air_s
        house.run_until(scored_s + SETTLED_S + QUIET_S)
        times_s, bursts, crcs = zip(*_results_of(house), strict=True)
        return {
            "untaught": house.percent()[boards - 1][0] if _had_result(house, scored_s) else np.nan,
            "agreed": np.max(times_s) - TAUGHT_S if len(set(crcs)) == 1 else np.inf,
            "last burst": max(bursts),
            "airtime": air_s,
            "% load afterwards": 100 * (house.air.radio.report().air_s - settled_air_s) / QUIET_S,
            "warnings": sum(event.kind == Line.TEXT and not EXPECTED.search(event.text) for event in house.events),
        }


def _print(title: str, results: Sequence[dict[str, float]]) -> None:
    columns = {key: [result[key] for result in results] for key in results[0]}
    scored = [percent for percent in columns["untaught"] if not np.isnan(percent)]
    columns["untaught"] = scored or [np.nan]
    means = ", ".join(f"{key} {np.mean(values):5.1f}" for key, values in columns.items())
    line = f"{title:24} {means}, latest {max(columns['agreed']):.0f}"
    if len(scored) < len(results):
        line += f"; no result in time, and left out of `untaught`: {len(results) - len(scored)} of {len(results)} runs"
    print(line, flush=True)


def main() -> None:
    """Print a line for each case and table, and each case's means."""
    parser = table_parser(__doc__)
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="an option of the fleet file")
    given = parser.parse_args()
    tables = chosen_tables(given)
    for case in given.cases:
        results: list[dict[str, float]] = []
        for name, table in tables.items():
            results += (play(table, CASES[case], seed, given.set) for seed in range(given.seeds))
            _print(f"{case}, {name}", results[-given.seeds :])
        _print(f"{case}, mean", results)


if __name__ == "__main__":
    main()
