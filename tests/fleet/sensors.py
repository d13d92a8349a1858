"""A made-up sensor with two classes, quiet and shaking, and an application that has nothing but the fleet."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path

import numpy as np

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.traces.trace import Trace, find_traces, read_trace
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.constants import Note

KEY = bytes(range(32))
RATE_HZ = 50
APP = Path(__file__).with_name("bare_app.c")
FLEET = """
name = "shaker"
[model]
layers = [17, 8, 2]
[fleet]
classes = ["quiet", "shaken"]
front = {{ kind = "motion", channels = 1, rate_hz = {rate}, window = 32, step = 16 }}
scaling = "traces"
background = "quiet"
keep = 40
round_new = 3
round_every_s = 20
peers = 4
"""


def write_fleet(folder: Path, seconds: int, labelled: tuple[int, ...], boards: int = 2, lessons: int = 12) -> Path:
    """Write the file of a fleet, its application and a trace a board; the boards in `labelled` are told what shook."""
    (folder / "traces").mkdir(parents=True)
    (folder / "main.c").write_text(APP.read_text())
    (folder / "fleet.toml").write_text(FLEET.format(rate=RATE_HZ))
    draw = np.random.default_rng(11)
    for board in range(boards):
        rows = seconds * RATE_HZ
        values = draw.normal(0, 20, rows)
        truth, label = np.zeros(rows, int), [""] * rows
        for number, at in enumerate(range(3 * RATE_HZ, rows - 4 * RATE_HZ, 6 * RATE_HZ)):
            shake = slice(at, at + RATE_HZ)
            truth[shake] = 1
            values[shake] += 3000 * np.sin(np.arange(RATE_HZ) * draw.uniform(0.8, 1.2))
            if board in labelled and number < lessons:
                label[at + int(1.7 * RATE_HZ)] = "shaken"
        lines = [f"{1000 * i // RATE_HZ},{round(values[i])},{label[i]},{truth[i]}" for i in range(rows)]
        (folder / "traces" / f"{board}.csv").write_text("ms,z,label,truth\n" + "\n".join(lines) + "\n")
    return folder / "fleet.toml"


def change_learner(file: Path, kind: str) -> None:
    """Give the file of `write_fleet` the learner `examples` or `anomaly`."""
    text = re.sub(r"round_new .*\n", "", file.read_text()).replace("layers = [17, 8, 2]", f'kind = "{kind}"')
    if kind == "anomaly":
        text = re.sub(r"(?m)^(classes|background|round_\w+|peers) .*\n", "", text) + "learn_normal_s = 20\n"
    file.write_text(text)


@cache
def _program() -> Path:
    return build_board(APP)


def parts_of(file: Path, folder: Path, *overrides: str) -> tuple[Path, bytes, bytes, list[Trace], Path]:
    """Write the folder of a fleet; return what an `Air` is made of."""
    fleet = load_fleet(file, overrides)
    traces = {
        path: read_trace(path, fleet.own.front.channels, fleet.own.classes)
        for path in find_traces(file.parent / "traces")
    }
    folder.mkdir(exist_ok=True)
    image = FleetFolder.write(folder, fleet, build_fleet_image(fleet, traces), len(traces)).image
    return _program(), image, KEY, list(traces.values()), folder


def open_air(file: Path, folder: Path, *overrides: str) -> Air:
    return Air(*parts_of(file, folder, *overrides))


def notes_of(board: Path, kind: Note) -> list[bytes]:
    """Return the notes of a kind in the journal of a board's folder."""
    return [entry.data for entry in read_journal(board / "journal.bin").entries if entry.kind is kind]


DOOR = """
name = "door"
[model]
layers = [51, 8, 2]
[fleet]
classes = ["nothing", "knock"]
front = { kind = "motion", channels = 3, rate_hz = 100, window = 32, step = 16 }
scaling = "traces"
"""


def write_files(folder: Path, files: Mapping[str, str | bytes], fleet: str = DOOR) -> Path:
    """Write the file of a fleet, and files into its folder of traces."""
    for name, content in files.items():
        (folder / "traces" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "traces" / name).write_bytes(content.encode() if isinstance(content, str) else content)
    (folder / "fleet.toml").write_text(fleet)
    return folder / "fleet.toml"


def read_folder(folder: Path, files: Mapping[str, str | bytes], *options: str) -> tuple[list[Trace], str]:
    """Write files and read them with options of [fleet.traces]; return the boards' traces and the warnings."""
    fleet = load_fleet(write_files(folder, files), [f"fleet.traces.{option}" for option in options])
    said: list[str] = []
    return list(read_recordings(fleet, None, said.append).values()), "\n".join(said)
