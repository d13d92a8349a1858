"""A board with four neighbours stays within its budget of memory and of instructions without a pause."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.trial.on_emulator import EmulatedAir
from gossamer.spec.constants import Note
from gossamer.spec.messages import Metrics
from tests.fleet.sensors import notes_of, parts_of
from tests.fleet.trial.test_commands import has_emulator

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not has_emulator(), reason="no Xtensa compiler or emulator: gossamer toolchain install"),
]

BOARDS, RATE_HZ, SECONDS = 5, 100, 9
FLEET = """
name = "budget"
[model]
{model}
[train]
local_steps = 2
[fleet]
classes = {classes}
front = {{ kind = "{kind}", channels = {channels}, rate_hz = {rate}, window = {window}, step = 64 }}
scaling = "traces"
keep = {keep}
round_every_s = 2
"""
CNN = """input = [10, 49, 1]
layers = [
    { kind = "conv", filters = 8, kernel = 3, stride = 2, padding = "same", activation = "relu" },
    { kind = "conv", filters = 12, kernel = 3, stride = 2, padding = "same", activation = "relu" },
    { kind = "max_pool", size = 3 },
    { kind = "dense", width = 12 },
]"""


def write_traces(folder: Path, channels: int) -> None:
    """Write noise that somebody calls class 0 and then class 1."""
    folder.mkdir()
    head = ",".join(["ms", *(f"c{channel}" for channel in range(channels)), "label"])
    for board in range(BOARDS):
        rows = np.random.default_rng(board).integers(-999, 999, (SECONDS * RATE_HZ, channels))
        said = {150: "a", 500: "b"}
        lines = [",".join(map(str, [1000 * at // RATE_HZ, *row, said.get(at, "")])) for at, row in enumerate(rows)]
        (folder / f"{board}.csv").write_text("\n".join([head, *lines, ""]))


@pytest.mark.parametrize(
    ("model", "classes", "front", "keep", "memory_bytes", "millions"),
    [
        pytest.param("layers = [51, 24, 2]", 2, ("motion", 3, 128), 200, 49_500, (0.20, 1.7, 0.4), id="door"),
        pytest.param("layers = [51, 24, 6]", 6, ("motion", 3, 128), 200, 50_900, (0.20, 1.7, 0.4), id="motion"),
        pytest.param("layers = [64, 24, 12]", 12, ("raw", 1, 64), 200, 80_400, (0.26, 2.3, 0.6), id="head"),
        pytest.param(CNN, 12, ("raw", 10, 49), 100, 193_400, (47, 1.9, 0.4), id="cnn"),
    ],
)
def test_memory_and_slices_are_within_the_budget(
    model: str,
    classes: int,
    front: tuple[str, int, int],
    keep: int,
    memory_bytes: int,
    millions: tuple[float, ...],
    tmp_path: Path,
) -> None:
    kind, channels, window = front
    file, names = tmp_path / "fleet.toml", list("abcdefghijkl"[:classes])
    file.write_text(
        FLEET.format(model=model, classes=names, kind=kind, channels=channels, rate=RATE_HZ, window=window, keep=keep)
    )
    write_traces(tmp_path / "traces", channels)
    with EmulatedAir(*parts_of(file, tmp_path / "run")) as air:
        list(air.run(1000 * SECONDS))
        costs = air.costs(0)
    assert max(Metrics.parse(data).words["messages_merged"] for data in notes_of(tmp_path / "run/0", Note.REPORT)) == 4
    assert costs.memory_bytes <= memory_bytes
    for work, most in zip(("train", "share", "merge"), millions, strict=True):
        assert costs.instructions[work] <= most * 1e6, work
