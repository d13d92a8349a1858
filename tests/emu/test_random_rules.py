"""Random rules give the bits of their Python form when the Xtensa compiler builds them, too."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

import numpy as np
import pytest

from gossamer import toolchain
from gossamer.rules import Program, RulesFaultError, load
from gossamer.spec.constants import RULES_FAULTS
from gossamer.twin_emu.firmware import PORT, RUN_TIME
from tests.rules import test_whole_numbers as whole
from tests.rules.native import HERE, bench_sources
from tests.rules.test_random_programs import C_FACTS, FACTS, LOSSES, W, memory, python_node, written

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]
BATCH = 20  # fit the processor's 64 KiB of code


def as_python(program: Program) -> Iterator[str]:
    """Yield the lines that bench_main.c is to write."""
    node = python_node(program)
    for loss in LOSSES:
        node.begin(success=loss)
        try:
            node.call("see_loss", loss)
        except RulesFaultError as fault:
            yield f"{fault.where}{RULES_FAULTS[fault.name][0]:02x}"
            return
        yield (memory(node) + node.rate.tobytes() + node.call("own_weight", loss).tobytes()).hex()


def emulated(programs: list[Program], folder: Path) -> list[str]:
    def braced(items: Iterable[object]) -> str:
        return f"{{{', '.join(map(str, items))}}}"

    given = {
        "options[][32]": [braced(one.words(one.values({}, FACTS["rounds"]))) for one in programs],
        "facts[]": C_FACTS,
        "w_bits[]": W.view(np.uint32),
        "loss_bits[]": np.array(LOSSES, np.float32).view(np.uint32),
    }
    (folder / "given.h").write_text("".join(f"static const uint32_t {k} = {braced(v)};\n" for k, v in given.items()))
    sources = [*bench_sources(programs, folder), HERE / "bench_main.c", *RUN_TIME]
    include = [toolchain.BARE, HERE, folder]
    image = toolchain.build_image(toolchain.find(), sources, PORT / "link.ld", folder / "rules.elf", include=include)
    return toolchain.run_image(image, timeout_s=300).decode().splitlines()


@pytest.mark.parametrize("batch", [0, *(pytest.param(batch, marks=pytest.mark.slow) for batch in range(1, 11))])
def test_random_programs(batch: int, tmp_path: Path) -> None:
    programs = written(tmp_path, range(1000 + BATCH * batch, 1000 + BATCH * (batch + 1)))
    assert emulated(programs, tmp_path) == [line for program in programs for line in as_python(program)]


def test_whole_numbers_of_64_bits(tmp_path: Path) -> None:
    """The bare firmware has no library for them, and they take pairs of registers."""
    cases = [case.split("; ") for case in whole.VALUES]
    lines = [line for *before, value in cases for line in (*before, f"self.keep(self.low ^ ({value}))")]
    body = "".join(f"        {line}\n" for line in lines)
    (tmp_path / "mine.py").write_text(f"{whole.HEAD}    def see_loss(self, loss):\n{body}")
    program = load("mine.py:Mine", tmp_path)
    assert emulated([program], tmp_path) == list(as_python(program))


def test_zero_minus_zero_is_no_negative_zero(tmp_path: Path) -> None:
    """Gcc 13 makes -(float)u of 0.0f - (float)u."""
    (tmp_path / "zero.py").write_text("""from gossamer.rules import *
class Zero(Rules):
    n = option(u32, 0)
    def see_loss(self, loss): self.rate = 0.0 - f32(self.n)
    def own_weight(self, others): return 0.0 - f32(self.peers - 3)
""")
    assert set(emulated([load("zero.py:Zero", tmp_path)], tmp_path)) == {bytes(8).hex()}
