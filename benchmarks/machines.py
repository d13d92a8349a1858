"""Measure the false alarms of the starter `machine`, and the faults that it finds, on public recordings.

Run: python benchmarks/machines.py DIR [NAME ...] [--set fleet.sensitivity=0.5]

DIR holds clones of the repositories in SOURCES, each under its own name; missing ones are left out.
docs/results/senses.md has the results. The firmware runs on this PC with the starter's fleet file, and is scored as by
`gossamer fleet try`. machine_recordings.py says how each recording becomes the readings of the starter's sensor.

The detector was designed with these recordings at hand, so none of them is an independent test.

A bearing that runs to failure has no labels, so its recorded vibration level decides. It counts as healthy until 30 s
before that level reaches 1.5 times the initial one, and as worn from twice that on. Synthesized signals have no starts
or knocks, so their few false reports say little about real use.

The small fan has seven healthy recordings of five minutes, and five of them begin while its speed is still settling.
Each teaches a board in turn, which then hears the other six, followed by the fan with clogging and with friction.

The ceiling fan and the air conditioner switch between their speeds every 20 s, and then have a fault at each of three
speeds. Each is played twice, with a different part as the learning time. The ceiling fan's fault is a coin fixed to one
blade. It is missed at high speed, where it changes the vibration about as much as healthy drift does.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import machine_recordings as recordings
import numpy as np
from machine_recordings import Life

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.scoring.machines.anomalies import Faults
from gossamer.fleet.scoring.scoring import Answers, judge_boards
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.twin.boards import Air, build_board

ROOT = Path(__file__).parents[1]
STARTER = ROOT / "examples/start/machine/machine.toml"
APP = ROOT / "tests/fleet/bare_app.c"  # The starter's own application only adds the button and the LED.
COUNTS_PER_G = 2048
TRUTHS = {"normal": 0, "anomaly": 1, "": NOBODY}


@dataclass(frozen=True)
class Source:
    """A repository with recordings of one kind of machine."""

    repository: str
    read: Callable[[Path], Iterator[Life]]
    is_synthesized: bool = False  # Only its spectra or levels were recorded.


SOURCES = {
    "small-fan-cold": Source("nxp-appcodehub/ap-ml-state-monitor", recordings.cold_small_fan),
    "small-fan-warm": Source("nxp-appcodehub/ap-ml-state-monitor", recordings.warm_small_fan),
    "fan": Source("ShawnHymel/tinyml-example-anomaly-detection", recordings.fan),
    "conditioner": Source("LucasBelucci/Projeto-Sensor-Arduino", recordings.conditioner),
    "seeded-bearings": Source("XiongMeijing/CWRU-1", recordings.seeded_bearings, is_synthesized=True),
    "learning-bearings": Source(
        "wkzs111/phm-ieee-2012-data-challenge-dataset", recordings.learning_bearings, is_synthesized=True
    ),
    "rig": Source("analogdevicesinc/CbM-Datasets", recordings.rig, is_synthesized=True),
    "pump": Source("waico/SKAB", recordings.pump, is_synthesized=True),
    "test-bearings": Source(
        "wkzs111/phm-ieee-2012-data-challenge-dataset", recordings.test_bearings, is_synthesized=True
    ),
}


def trace_of(life: Life) -> Trace:
    """Return what the starter's driver reads during a life."""
    counts = [np.rint(COUNTS_PER_G * signal).clip(-32768, 32767).astype(np.int16) for signal, _ in life.parts]
    truth = np.repeat(np.array([TRUTHS[name] for _, name in life.parts], np.uint8), [len(part) for part in counts])
    rows = len(truth)
    released = np.broadcast_to(np.uint64(2**64 - 1), rows)
    unlabelled = np.broadcast_to(np.uint8(NOBODY), rows)
    ms = np.arange(rows, dtype=np.uint32)
    return Trace(life.name, ms, np.concatenate(counts), np.ones(rows, np.bool_), released, unlabelled, truth)


def run_board(fleet: Fleet, trace: Trace) -> Faults:
    """Play a trace to the firmware, and score its reports."""
    answers = Answers()
    end_ms = int(trace.ms[-1])
    with (
        tempfile.TemporaryDirectory() as folder,
        Air(build_board(APP), build_fleet_image(fleet), bytes(32), [trace], Path(folder)) as air,
    ):
        air.step_ms = 60_000
        for event in air.run(end_ms):
            answers.append(event)
    (score,) = judge_boards(fleet, [trace], [answers], end_ms, 0.5)
    if score.faults is None:
        raise SystemExit(f"{trace.name}: {'; '.join(score.notes)}")
    return score.faults


def describe(results: Sequence[Faults]) -> str:
    """Return the figures of some lives together."""
    hours = sum(faults.normal_ms for faults in results) / 3_600_000
    if not hours:
        return "never finished learning"
    louder = sum(len(faults.louder_alarms_ms) for faults in results)
    notices = sum(len(faults.false_alarms_ms) for faults in results) - louder
    share = sum(faults.false_windows for faults in results) / sum(faults.normal_windows for faults in results)
    found = sum(faults.faults_found for faults in results)
    return (
        f"{hours:5.2f} healthy hours, {notices} notices and {louder} louder ({(notices + louder) / hours:.2f}/h), "
        f"{share:.1%} of that time in either state; {found} of {sum(faults.faults for faults in results)} faults"
    )


def main() -> None:
    """Measure the machines whose recordings are there."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("folder", type=Path, help="the folder with the clones")
    parser.add_argument("names", nargs="*", help=f"any of {', '.join(SOURCES)}; the default is all")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="change a fleet option")
    given = parser.parse_args()
    fleet = load_fleet(STARTER, given.set)
    groups: dict[str, list[Faults]] = {}
    for name, source in SOURCES.items():
        clone = given.folder / Path(source.repository).name
        if name not in (given.names or SOURCES) or not clone.is_dir():
            continue
        results = []
        reported = []
        for life in source.read(clone):
            results.append(run_board(fleet, trace_of(life)))
            if life.wears_out and results[-1].faults:
                reported.append(results[-1].fault_windows_found > 0)
            print(f"  {life.name:28}{describe(results[-1:])}", flush=True)
        print(f"{name:30}{describe(results)}", flush=True)
        if reported:
            print(f"{'':30}{sum(reported)} of {len(reported)} were in either state while they were worn")
        groups.setdefault("all synthesized" if source.is_synthesized else "all real", []).extend(results)
    if not groups:
        parser.error(f"{given.folder} has none of the clones")
    for name, results in groups.items():
        print(f"{name:30}{describe(results)}")


if __name__ == "__main__":
    main()
