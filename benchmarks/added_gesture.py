"""Measure how well lessons on one board teach another board a gesture that had no recordings.

Run: python benchmarks/added_gesture.py RECORDINGS... [--seeds 3] [--first 0] [--lessons 5]

Each argument is a file or folder that `gossamer new --from arduino` takes for three or more gestures. For each seed,
one gesture is drawn and left out of the project, which gets its name as a spare class. One board is taught its first
recordings, 0.5 to 1.5 s after each. The firmware of a second board is then played its other recordings, and the
held-out ones of the old gestures. For comparison, that board also runs alone. Made-up rest separates the gestures.

docs/fleets/fleet-updating.md has the results.
"""

from __future__ import annotations

import argparse
import tempfile
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from gossamer._new.signals import Plan, Request, Stretch, make_plan, read_signals, write_trace
from gossamer._new.signals.windows import between_rests
from gossamer._new.starts import begin
from gossamer.cli._new_signals import learn_signals
from gossamer.fleet.score import Score
from gossamer.models.files import Recording
from gossamer.runs.trying import TryRequest, try_boards

MARGIN_S = 3
BURST_S = 90
DECIMALS = 4


def scenes(plan: Plan, takes: Sequence[Recording], rng: np.random.Generator, teaches: bool) -> Iterator[Stretch]:
    """Yield each recording between rests, at a random shift against the windows."""
    for take in takes:
        margin = MARGIN_S * plan.rate_hz + int(rng.integers(plan.step))
        scene = between_rests(plan, take.readings, [plan.sensor.pose_near(take.readings)] * 2, margin, rng)
        press = int(rng.uniform(0.5, 1.5) * plan.rate_hz) - margin
        yield Stretch(scene[:margin])
        yield Stretch(take.readings, "" if teaches else take.label)
        yield Stretch(scene[-margin:press], lesson=take.label if teaches else "")
        yield Stretch(scene[press:])


def play(
    fleet_file: Path, plan: Plan, lessons: Sequence[Recording], tests: Sequence[Recording], seed: int
) -> tuple[Score, Score]:
    """Return the scores of an untaught board alone, and beside a teacher."""
    rng = np.random.default_rng(seed)
    pose = plan.sensor.pose_near(lessons[0].readings)
    taught = [*scenes(plan, lessons, rng, True), Stretch(plan.sensor.rest(pose, BURST_S * plan.rate_hz, rng))]
    waiting = Stretch(plan.sensor.rest(pose, sum(len(stretch.readings) for stretch in taught), rng))
    tested = list(scenes(plan, tests, rng, False))
    idle = Stretch(plan.sensor.rest(pose, sum(len(stretch.readings) for stretch in tested), rng))
    options = [f"fleet.traces.scored_from_s={len(waiting.readings) // plan.rate_hz}"]
    scores = []
    with tempfile.TemporaryDirectory() as traces:
        for name, stretches in ("untaught", [waiting, *tested]), ("taught", [*taught, idle]):
            write_trace(Path(traces, f"{name}.csv"), plan.channels, plan.rate_hz, DECIMALS, stretches)
            request = TryRequest(fleet_file, options, None, Path(traces), None, None, fleet_file.with_name("run"), 0.8)
            scores.append(try_boards(request, lambda line: None, lambda *_: None).scores[-1])
    return scores[0], scores[1]


def without_one_gesture(source: Path, seed: int) -> tuple[Plan, list[Recording]]:
    """Return the plan in which one gesture is a spare class, and the recordings of that gesture."""
    signals = read_signals([source], Request(), print)
    assert signals is not None
    whole = make_plan(signals, Request())
    gestures = [name for name in whole.classes if name != whole.rest]
    order = np.random.default_rng(list(source.name.encode())).permutation(len(gestures))
    added = gestures[order[seed % len(gestures)]]
    others = replace(signals, recordings=[one for one in signals.recordings if one.label != added])
    takes = [one for one in (*whole.split.training, *whole.split.tests) if one.label == added]
    return make_plan(others, Request(spares=[added])), takes


def measure(fleet_file: Path, plan: Plan, takes: Sequence[Recording], lessons: int, seed: int) -> Counter[str]:
    """Count the new and the old gestures, and how many of them are found before and after the lessons."""
    counts: Counter[str] = Counter()
    for kind, tests in ("new", takes[lessons:]), ("old", [one for one in plan.split.tests if one.label != plan.rest]):
        before, after = play(fleet_file, plan, takes[:lessons], tests, seed)
        counts.update({kind: after.events, f"{kind} before": before.found, f"{kind} after": after.found})
        counts["wrong answers"] += after.alarms + (after.mistaken or 0)
    return counts


def main() -> None:
    """Print the counts of each trial, and the mean shares."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("recordings", nargs="*", type=Path)
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--lessons", type=int, default=5)
    args = parser.parse_args()
    if not args.recordings:
        print("skipped: name files or folders with recordings of gestures")
        return
    trials = []
    for source in args.recordings:
        for seed in range(args.first, args.first + args.seeds):
            plan, takes = without_one_gesture(source, seed)
            with tempfile.TemporaryDirectory() as scratch:
                fleet_file = Path(scratch, "wand", "fleet.toml")
                begin(fleet_file.parent, "arduino", with_data=False)
                learn_signals(fleet_file, plan, False, seed=seed)
                trials.append(measure(fleet_file, plan, takes, args.lessons, seed))
            print(source.name, seed, *plan.spares, dict(trials[-1]), flush=True)
    for kind in "new", "old":
        before, after = (np.mean([one[f"{kind} {when}"] / one[kind] for one in trials]) for when in ("before", "after"))
        print(f"{kind} gestures found: {before:.1%} before the lessons, {after:.1%} after them")


if __name__ == "__main__":
    main()
