"""The task that starts a board of a fleet stays within its stack, which the stubs' large threads would never show."""

from __future__ import annotations

import re
import subprocess
from collections import defaultdict
from functools import cache
from pathlib import Path

import pytest

from gossamer.native import FIRMWARE
from gossamer.native._build import fleet_sources
from tests.hil.idf.project import FLEET, FLEET_FOLDERS, command, kconfig

pytestmark = pytest.mark.long

# An interrupt's frame, and the registers of the FPU and the vector unit, which ESP-IDF saves on a task's stack.
SYSTEM_BYTES = 640
# The sources of the deepest calls: those that read an image.
FOLDERS = "fleet", "updates", "network", "board", "asking", "services"
SOURCES = (
    *(path for path in fleet_sources() if path.parent.name in FOLDERS),
    *(FIRMWARE / "node" / name for name in ("gs_config.c", "gs_roles.c", "nn/gs_model.c")),
    FLEET / "src" / "gs_os_idf.c",
)


def test_the_deepest_direct_calls_fit_the_stack(tmp_path: Path) -> None:
    """The frames are this machine's. The large ones hold a model's description, and are about as large on Xtensa."""
    words = command(
        tmp_path, {}, "gcc", *FLEET_FOLDERS, "-Os", "-S", "-fcallgraph-info=su", "-DGS_HAS_PSA", warnings=()
    )
    subprocess.run([*words, *SOURCES], cwd=tmp_path, check=True, timeout=120)
    graph = "".join(path.read_text() for path in tmp_path.glob("*.ci"))
    frames = {name: int(size) for name, size in re.findall(r'title: "([^"]+)" label: "[^"]*\\n(\d+) bytes', graph)}
    callees = defaultdict(set)
    for caller, callee in re.findall(r'sourcename: "([^"]+)" targetname: "([^"]+)"', graph):
        callees[caller].add(callee)

    @cache
    def deepest(name: str) -> tuple[int, tuple[str, ...]]:
        below, chain = max(map(deepest, callees[name] - {name}), default=(0, ()))
        return frames.get(name, 0) + below, (name.rpartition(":")[2], *chain)

    (learn,) = (name for name in frames if name.endswith("gossamer.c:learn"))
    needed, chain = deepest(learn)
    assert {"gs_fleet_list_parts", "gs_asking_bytes", "gs_model_read"} <= set(chain)  # SOURCES still hold the whole way
    assert needed + SYSTEM_BYTES <= int(kconfig()["GOSSAMER_STACK_BYTES"]), chain
