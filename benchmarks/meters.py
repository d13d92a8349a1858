"""Count the washes that end with exactly one notice, in histories of power meters.

Run: python benchmarks/meters.py HISTORY.csv ... [--modelled]

Each file is one machine's export from Home Assistant; docs/results/senses.md has the method and the results. The first
line of a machine is `gossamer fleet try` with the starter `meter`; --modelled leaves it out. The others are computed in
numpy, with each wash in turn as the taught one. The comparison with present values models ESPHome without `levels` and
`hold`, and an automation that waits five minutes.

Three machines of the results are from the git history of 3dg1luk43/ha_washdata. Only A is a continuous export; the
other two were stored wash by wash, and were joined with an hour at 0 W. The first wash of B, which soaks for 13
minutes, is the taught one in the firmware's result. The rest are up to 14 days of each device of areinhardt/tracebase,
as 8 s means, thinned to every second or fifth row. The dryers are its two laundry dryers and its washer-dryer. The
repository contains none of them.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.scoring.machines.notices import Notices, judge_notices, teach_run
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.spec.front import to_bytes
from gossamer.spec.holding import hold_states
from gossamer.spec.learners.examples import nearest_guess
from gossamer.starters import begin

U8 = NDArray[np.uint8]
I64 = NDArray[np.int64]
States = Callable[[I64, U8], U8]  # from the positions of the taught windows and their labels, to each window's state
STEP_MS = 2000


def quiet(*_: object) -> None:
    """Print nothing."""


def with_levels(fleet: Fleet, windows: NDArray[np.int16]) -> States:
    """Return the starter's rule."""
    front = fleet.own.front.definition
    scaling = front.scaling()
    assert scaling is not None
    features = to_bytes(front.read(windows)[0], *scaling)
    kinds, places = np.unique(features.view(np.uint16).ravel(), return_inverse=True)

    def states(taught: I64, labels: U8) -> U8:
        guesses = np.array([nearest_guess(features[taught], labels, kind)[0] for kind in kinds[:, None].view(np.uint8)])
        return hold_states(guesses[places], STEP_MS, fleet.own.hold_ms)

    return states


def with_present_values(fleet: Fleet, windows: NDArray[np.int16]) -> States:
    """Return ESPHome's rule without `levels`, and an automation that waits until `finished` has lasted as long."""
    values = np.rint(windows[:, -1, 0] * (255 / 3600))

    def states(taught: I64, labels: U8) -> U8:
        is_running = values >= np.mean([values[taught[labels == label]].mean() for label in (0, 1)])
        places = np.arange(len(values))
        since = places - np.maximum.accumulate(np.where(is_running, places, 0))
        return np.asarray(STEP_MS * since > fleet.own.hold_ms, np.uint8)

    return states


def modelled(file: Path, trace: Trace, rule: Callable[[Fleet, NDArray[np.int16]], States]) -> list[Notices]:
    """Return the notices with each run but the last as the taught one."""
    fleet = load_fleet(file)
    window, step = fleet.own.front.window, fleet.own.front.step
    is_whole = sliding_window_view(trace.is_read, window)[::step].all(axis=1)
    ms = trace.ms[window - 1 :: step][is_whole].astype(np.int64)
    states = rule(fleet, sliding_window_view(np.array(trace.readings[:, 0]), window)[::step][is_whole][:, :, None])
    found: list[Notices] = []
    while not found or len(found) < len(found[0].runs) - 1:
        (taught,) = teach_run(load_fleet(file, [f"fleet.traces.teach={len(found) + 1}"]), [trace], quiet)
        lessons_ms, labels = taught.ms[taught.said != NOBODY], taught.said[taught.said != NOBODY]
        own = states(np.searchsorted(ms, lessons_ms, "right") - 1, labels)
        found.append(judge_notices(fleet, taught, ms, own, lessons_ms.tolist(), int(ms[-1])))
    return found


def summary(found: Sequence[Notices]) -> str:
    """Describe the run with the first wash taught, and all of them together if there are several."""
    text = f"{found[0].right:3} of {found[0].later:2} right, {len(found[0].strays_ms):2} stray"
    if len(found) > 1:
        right, later = sum(own.right for own in found), sum(own.later for own in found)
        text += f"; any wash taught: {right} of {later} right, {sum(len(own.strays_ms) for own in found)} stray"
    delays_ms = [run.notices_ms[0] - run.ended_ms for own in found for run in own.runs if run.outcome == "right"]
    if delays_ms:
        text += f"; {min(delays_ms) / 60_000:.0f} to {max(delays_ms) / 60_000:.0f} min after the end"
    return text


def main() -> None:
    """Print three lines per machine."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("histories", type=Path, nargs="+")
    parser.add_argument("--modelled", action="store_true", help="do not run the firmware, which takes minutes")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        begin(Path(scratch, "meter"), "meter")
        file = Path(scratch, "meter/meter.toml")
        for path in given.histories:
            (trace,) = read_recordings(load_fleet(file), path, print).values()
            print(f"{path.stem}, {trace.ms[-1] / 3_600_000:.0f} hours")
            if not given.modelled:
                request = TryRequest(
                    file, ["fleet.device.kind=none"], None, path, None, None, Path(scratch, "run"), 0.8
                )
                notices = try_boards(request, quiet, quiet).scores[0].notices
                print(f"  firmware              {summary([notices]) if notices else 'learned nothing'}")
            for name, rule in ("numpy", with_levels), ("numpy, present values", with_present_values):
                print(f"  {name:21} {summary(modelled(file, trace, rule))}", flush=True)


if __name__ == "__main__":
    main()
