"""Measure how long a shared lamp takes to follow a command that another board has recognized.

Run: python benchmarks/outputs.py [--commands 400] [--loss 0.1]

Two boards run the firmware as in `gossamer fleet try`, in virtual time. Board 0 is shaken at irregular times, which
toggles a lamp on both. The simulated radio loses frames independently, and delivers the others every 50 ms.
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.twin.boards import Event
from gossamer.native import FIRMWARE

RATE_HZ: Final = 50
TAUGHT_S: Final = 15
TARGET_MS: Final = 300
SURE = 0.8  # The application reports a knock above this probability.
FLEET: Final = f"""
name = "lamp"
[model]
kind = "examples"
[fleet]
classes = ["quiet", "shaken"]
background = "quiet"
front = {{ kind = "motion", channels = 1, rate_hz = {RATE_HZ}, window = 32, step = 8 }}
share_outputs = true
actions = [{{ pin = 4, toggle = "shaken", start = "last" }}]
"""


def write_traces(folder: Path, commands: int) -> None:
    """Write a trace with two lessons and the commands for board 0, and a quiet one for board 1."""
    draw = np.random.default_rng(0)
    shakes_s = [6.0, *(TAUGHT_S + np.cumsum(draw.uniform(2, 3, commands)))]
    time_s = np.arange(round((shakes_s[-1] + 5) * RATE_HZ)) / RATE_HZ
    values = draw.normal(0, 20, (2, len(time_s)))
    for at_s in shakes_s:
        values[0] += np.where((at_s <= time_s) & (time_s < at_s + 0.3), 3000 * np.sin(RATE_HZ * time_s), 0)
    labels = {(0, 3 * RATE_HZ): "quiet", (0, 8 * RATE_HZ): "shaken"}
    folder.mkdir()
    for board, readings in enumerate(values):
        rows = [f"{1000 * row // RATE_HZ},{z:.0f},{labels.get((board, row), '')}\n" for row, z in enumerate(readings)]
        (folder / f"{board}.csv").write_text("ms,z,label\n" + "".join(rows), "utf-8")


def measure(commands: int, loss: float) -> list[float]:
    """Return the delay in ms of each command. It is infinite if the lamp has not followed before the next command."""
    events: list[Event] = []
    with tempfile.TemporaryDirectory() as work:
        Path(work, "lamp.toml").write_text(FLEET, "utf-8")
        write_traces(Path(work, "traces"), commands)
        request = TryRequest(
            file=Path(work, "lamp.toml"),
            overrides=(f"link.loss={loss}",),
            app=FIRMWARE / "port/pc/idle",
            traces=None,
            speed=None,
            seconds=None,
            out=Path(work, "run"),
            sure=SURE,
        )
        try_boards(request, lambda text: None, lambda event, fleet: events.append(event))
    changes = [event for event in events if event.kind == Line.PIN and event.ms > 1000 * TAUGHT_S]
    return [
        after.ms - change.ms if after is not None and (after.board, after.is_on) == (1, change.is_on) else np.inf
        for change, after in zip(changes, [*changes[1:], None], strict=True)
        if change.board == 0
    ]


def main() -> None:
    """Print the distribution of the delays."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--commands", type=int, default=400)
    parser.add_argument("--loss", type=float, default=0.1, help="the probability that a frame is lost")
    options = parser.parse_args()
    delays_ms = measure(options.commands, options.loss)
    median, high, longest = np.percentile(delays_ms, [50, 95, 100], method="higher")
    print(
        f"{sum(delay <= TARGET_MS for delay in delays_ms)} of {len(delays_ms)} commands within {TARGET_MS} ms;",
        f"median {median:.0f} ms, 95th percentile {high:.0f} ms, longest {longest:.0f} ms",
    )


if __name__ == "__main__":
    main()
