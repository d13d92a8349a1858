"""The cycle model times the code that ESP-IDF builds, and training stays fast there."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.cli._check import prepare
from gossamer.timing.calibration import BASE
from gossamer.twin_emu.cycles import IN_RAM, link, run
from gossamer.twin_emu.cycles.training import time_training

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

PROGRAM = """
#include <string.h>
#include "gs_board.h"
int to[1], from[1];
_Noreturn void gs_board_on_fault(const gs_trap_t *trap) { (void)trap; gs_board_stop(); }
int main(void) { STATEMENT; return 0; }
"""


@pytest.mark.parametrize(
    ("statement", "called"),
    [
        ("memcpy(to, from, 4)", {"memcpy"}),
        ("memset(to, 0, 4)", {"memset"}),
        ("memmove(to, from, 4)", set()),  # ESP-IDF leaves the other built-in functions on.
    ],
)
def test_the_library_is_called_as_under_esp_idf(statement: str, called: set[str], tmp_path: Path) -> None:
    (tmp_path / "main.c").write_text(PROGRAM.replace("STATEMENT", statement))
    image = link([tmp_path / "main.c"], tmp_path / "main.elf")
    functions = run(image, "main", IN_RAM, profile=True).invocations[0].by_symbol(image)
    assert set(functions) == {"main", *called}


def test_adam_spends_its_cycles_outside_the_library() -> None:
    job = prepare(BASE, ["train.optimizer=adam", "train.lr=0.01", "data.test_max=40"], quiet=True)
    cycles = time_training(job, profile=True, rounds=1)
    in_library = sum(counts.cycles for name, counts in cycles.by_function.items() if name.startswith("mem"))
    assert 0 < in_library < 0.01 * cycles.train
