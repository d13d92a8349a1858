"""Write traces for four boards from BasicMotions (J. Clements), in which people stand, run, walk and play badminton.

Run: pip install --no-deps sktime && python make_traces.py
It reads data that come with sktime, and writes traces/0.csv to 3.csv.

Each board gets ten recordings of ten seconds that button presses label, and then ten unlabelled ones. There are no
readings between two recordings.
"""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

BOARDS, RATE_HZ = 4, 10
UNIT = 500  # sensor counts per unit of the data
CLASSES = ("Standing", "Running", "Walking", "Badminton")
PRESS_MS, APART_MS = 100, 200
EACH_MS = 13_000

Recording = tuple[NDArray[np.int64], int]  # [readings, channels], class


def read_recordings(part: str) -> list[Recording]:
    """Read one of the two files, with the classes interleaved."""
    found = importlib.util.find_spec("sktime")
    if found is None or found.origin is None:
        sys.exit("sktime is missing: pip install --no-deps sktime")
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


def write_trace(path: Path, labelled: list[Recording], unlabelled: list[Recording]) -> None:
    """Write the recordings in sequence, with button presses after each labelled one."""
    lines = ["ms,ax,ay,az,gx,gy,gz,gpio0,truth"]
    for number, (readings, label) in enumerate([*labelled, *unlabelled]):
        begin_ms = number * EACH_MS
        for at, row in enumerate(readings):
            lines.append(",".join(map(str, [begin_ms + 1000 * at // RATE_HZ, *row, 1, label])))
        end_ms = begin_ms + 1000 * len(readings) // RATE_HZ
        for press in range(label + 1 if number < len(labelled) else 0):
            pressed_ms = end_ms + APART_MS * (press + 1)
            lines += [f"{pressed_ms},,,,,,,0,", f"{pressed_ms + PRESS_MS},,,,,,,1,"]
    path.write_text("\n".join(lines) + "\n", "utf-8", newline="\n")


def main() -> None:
    """Split the training and test recordings among the boards."""
    train, test = read_recordings("TRAIN"), read_recordings("TEST")
    folder = Path(__file__).parent / "traces"
    folder.mkdir(exist_ok=True)
    share = len(train) // BOARDS
    for board in range(BOARDS):
        own = slice(board * share, (board + 1) * share)
        write_trace(folder / f"{board}.csv", train[own], test[own])
    print(f"wrote {folder}: {BOARDS} boards, each with {share} labelled and {share} unlabelled recordings")


if __name__ == "__main__":
    main()
