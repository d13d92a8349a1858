"""A board on the PC counts what its application allocates. A block takes its size in whole words, and 4 bytes more."""

from pathlib import Path

import pytest

from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.fleet.twin.heap import HeapRoom
from tests.fleet.rtos_app import PULSE

pytestmark = pytest.mark.long

PLAIN = HeapRoom(1000, refuses=True)
PSRAM = HeapRoom(1000, 5000, mallocs_external=True, refuses=True)
# The room, the steps of heap_app.c, their results, and the shortage: asked, held, room, and whether in the PSRAM.
PLANS = {
    "all of it": (PLAIN, "m996", [1], None),
    "a byte more": (PLAIN, "m997", [0], (997, 0, 1000, False)),
    "only the first is told": (PLAIN, "m601 m400 m500 m8", [1, 0, 0, 1], (400, 608, 1000, False)),
    "freed": (PLAIN, "m900 f0 m900 r0 m900", [1, 0, 1, 0, 1], None),
    "calloc": (PLAIN, "c200 c50", [1, 0], (200, 804, 1000, False)),
    "overflow": (PLAIN, f"c{2**62 + 1}", [0], (2**32 - 1, 0, 1000, False)),
    "realloc": (PLAIN, "m600 r900 F0 r997 F0 f0 F0", [1, 1, 96, 0, 96, 0, 1000], (997, 0, 1000, False)),
    "strdup": (PLAIN, "m976 s0 s0", [1, 1, 0], (16, 1000, 1000, False)),
    "many small ones": (PLAIN, "n100", [62], (1, 992, 1000, False)),
    "what is free": (PLAIN, "m100 F0 P0 L0 m892 L0", [1, 896, 0, 892, 1, 0], None),
    "no PSRAM": (PLAIN, "p100 m200", [0, 1], (100, 0, 0, True)),
    "a fallback": (PLAIN, "p100 m100", [0, 1], None),
    "a fallback that is too large": (PLAIN, "p2000 m2000", [0, 0], (2000, 0, 1000, False)),
    "both memories": (PSRAM, "m4500 F0 P0 L0 m900 m600", [1, 1496, 496, 996, 1, 0], (600, 4504, 5000, True)),
    "internal": (PSRAM, "p4000 i900 i200", [1, 1, 0], (200, 904, 1000, False)),
    "DMA": (PSRAM, "d2000", [0], (2000, 0, 1000, False)),
    "a full PSRAM": (PSRAM, "p4900 p200 m200", [1, 0, 1], (200, 4904, 5000, True)),
    "PSRAM only on request": (PSRAM._replace(mallocs_external=False), "a2000 m2000", [1, 0], (2000, 0, 1000, False)),
    "only told": (HeapRoom(1000), "p600 m600 F0", [1, 1, 0], (600, 604, 1000, False)),
    "no limit": (None, "m400000 p400000 F0", [1, 1, 200_000], None),
}


@pytest.fixture(scope="module")
def program():
    return build_board(Path(__file__).with_name("heap_app.c"))


@pytest.mark.parametrize(("room", "plan", "results", "shortage"), PLANS.values(), ids=PLANS)
def test_allocations_end_where_the_room_does(program, tmp_path, monkeypatch, room, plan, results, shortage):
    monkeypatch.setenv("PLAN", plan)
    air = Air(program, b"none", bytes(32), [PULSE], tmp_path)
    air.heap = room
    with air:
        lines = [event.text for event in air.run(250) if event.kind == Line.TEXT]
    assert [int(line.split()[1]) for line in lines if line.startswith("got")] == results
    assert air.boards[0].shortages == ([(*shortage, "task 'main'")] if shortage else [])
