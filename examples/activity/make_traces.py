"""Play BasicMotions (J. Clements) to four boards: people who stand, run, walk and play badminton.

Run: pip install sktime && python make_traces.py; it reads data that come with sktime, and writes traces/0.csv to 3.csv.

Each board has ten recordings of ten seconds whose wearer presses the button afterwards, then ten that nobody says
anything about. Between two recordings the sensor is silent.
"""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

BOARDS, RATE_HZ = 4, 10
UNIT = 500  # readings a unit of the data
CLASSES = ("Standing", "Running", "Walking", "Badminton")
PRESS_MS, APART_MS = 100, 200
EACH_MS = 13_000

Recording = tuple[NDArray[np.int64], int]  # [readings, channels], class


def read_recordings(part: str) -> list[Recording]:
    """Read one of the two files, in an order in which the classes take turns."""
    found = importlib.util.find_spec("sktime")
    if found is None or found.origin is None:
        sys.exit("sktime is missing: pip install sktime")
    file = Path(found.origin).parent / f"datasets/data/BasicMotions/BasicMotions_{part}.ts"
    recordings = []
    for line in file.read_text("utf-8").splitlines():
        if line and line[0] not in "#@":
            *channels, name = line.split(":")
            readings = np.array([channel.split(",") for channel in channels]).astype(float).T
            classes = [word.lower() for word in CLASSES]
            recordings.append(
                (np.clip(np.rint(readings * UNIT), -32768, 32767).astype(int), classes.index(name.lower()))
            )
    places = {number: [at for at, (_, label) in enumerate(recordings) if label == number] for number in range(4)}
    return [recordings[places[number][turn]] for turn in range(len(recordings) // 4) for number in range(4)]


def write_trace(path: Path, told: list[Recording], untold: list[Recording]) -> None:
    """Write the recordings one after the other; behind those of `told` the button is pressed."""
    lines = ["ms,ax,ay,az,gx,gy,gz,gpio0,truth"]
    for number, (readings, label) in enumerate([*told, *untold]):
        begin_ms = number * EACH_MS
        for at, row in enumerate(readings):
            lines.append(",".join(map(str, [begin_ms + 1000 * at // RATE_HZ, *row, 1, label])))
        end_ms = begin_ms + 1000 * len(readings) // RATE_HZ
        for press in range(label + 1 if number < len(told) else 0):
            pressed_ms = end_ms + APART_MS * (press + 1)
            lines += [f"{pressed_ms},,,,,,,0,", f"{pressed_ms + PRESS_MS},,,,,,,1,"]
    path.write_text("\n".join(lines) + "\n", "utf-8", newline="\n")


def main() -> None:
    """Deal both halves of the data to the boards."""
    train, test = read_recordings("TRAIN"), read_recordings("TEST")
    folder = Path(__file__).parent / "traces"
    folder.mkdir(exist_ok=True)
    share = len(train) // BOARDS
    for board in range(BOARDS):
        own = slice(board * share, (board + 1) * share)
        write_trace(folder / f"{board}.csv", train[own], test[own])
    print(f"wrote {folder}: {BOARDS} boards, {share} recordings each that are told and {share} that are not")


if __name__ == "__main__":
    main()
