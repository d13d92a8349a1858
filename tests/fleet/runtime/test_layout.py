"""The layers of firmware/fleet."""

import re
import subprocess

import pytest

from gossamer.native import FIRMWARE, executable
from gossamer.native._build import fleet_sources

RUNTIME = FIRMWARE / "fleet"
FILES = sorted(path for path in RUNTIME.rglob("*.[ch]") if path.parent.name != "include")


def includes(path):
    return re.findall(r'^#\s*include "([^"]+)"', path.read_text("utf-8"), re.MULTILINE)


def test_the_list_has_every_source_and_no_source_is_included():
    assert set(fleet_sources()) == {path for path in FILES if path.suffix == ".c"}
    assert [path.name for path in FILES if any(name.endswith(".c") for name in includes(path))] == []


def test_the_runtime_reaches_its_own_headers_by_relative_paths():
    names = {path.name for path in FILES}
    wanted = [(path, name) for path in FILES for name in includes(path) if name.rpartition("/")[2] in names]
    assert [(path.name, name) for path, name in wanted if (path.parent / name).resolve() not in FILES] == []


@pytest.mark.parametrize("layer", ["sensing", "store", "radio"])
def test_the_lowest_layers_use_no_other(layer):
    files = [path for path in FILES if path.parent.name == layer]
    reached = {(path.parent / name).resolve() for path in files for name in includes(path)}
    assert files and reached & set(FILES) <= set(files)
    assert [path.name for path in files if re.search(r"\bgs_fleet_t\b", path.read_text("utf-8"))] == []


def test_a_timer_of_gossip_survives_the_overflow_of_the_clock(tmp_path):
    (tmp_path / "timer.c").write_text(
        """#include <stdio.h>
        #include "gs_trickle.h"
        int main(void)
        {
            gs_trickle_t after = {.due_ms = 100}, before = {.due_ms = UINT32_MAX - 100};
            printf("%d %d ", gs_trickle_is_due(&after, UINT32_MAX - 5), gs_trickle_is_due(&after, 100));
            printf("%d %d ", gs_trickle_is_due(&before, UINT32_MAX - 101), gs_trickle_is_due(&before, 5));
            gs_trickle_restart(&before, 50);
            gs_trickle_restart(&after, UINT32_MAX - 5);
            printf("%u %u", (unsigned)before.due_ms, (unsigned)after.due_ms);
        }"""
    )
    program = executable("timer", [tmp_path / "timer.c"], ("-O0", f"-I{RUNTIME / 'radio'}"))
    assert subprocess.check_output([program], text=True).split() == ["0", "1", "0", "1", "4294967195", "4294967290"]
