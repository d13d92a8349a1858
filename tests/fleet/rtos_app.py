"""Drive rtos_app.c, on the PC or on the whole chip."""

from pathlib import Path

import numpy as np

from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.boards import Air

APP = Path(__file__).with_suffix(".c")
EXPECTED = [line for line in APP.with_suffix(".txt").read_text().splitlines() if line and not line.startswith("#")]
BUTTON = 7
PULSE = Trace(
    "pulse",
    ms=np.array([1500, 1777, 1778], np.uint32),
    readings=np.zeros((3, 1), np.int16),
    is_read=np.zeros(3, bool),
    pins=np.array([1 << BUTTON, 0, 1 << BUTTON], np.uint64),
    said=np.full(3, 255, np.uint8),
    truth=np.full(3, 255, np.uint8),
)


def play_scenes(air: Air) -> list[str]:
    """Return what the first board logs of its scenes, of its button, and after a power cut."""
    board = air.boards[0]
    events = list(air.run(1234))
    air.hold_pin(board, BUTTON, False)
    events += air.run(1300)
    air.hold_pin(board, BUTTON, None)
    air.play(board, PULSE)
    events += air.run(2000)
    air.stop(board)
    events += air.run(3000)
    air.start(board)
    events += air.run(4000)
    lines = [event.values[0] for event in events if event.kind == Line.TEXT]
    return [line.removeprefix("I scene: ") for line in lines if line.startswith("I scene: ")]
