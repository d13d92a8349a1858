"""The hardware loops of tuned training (gs_loops_xtensa.h) keep every bit on the emulated chip."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from gossamer import toolchain
from gossamer.cli import main
from gossamer.twin_emu.cycles.chip import link
from tests.node.tuned import SOURCES, TUNED, Cases

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def cases(tmp_path_factory: pytest.TempPathFactory) -> Cases:
    return Cases(tmp_path_factory.mktemp("tuned"))


@pytest.mark.usefixtures("chain")
@pytest.mark.parametrize(
    ("file", "least"), [("examples/digits_gist.toml", 1e6), ("tests/timing/later_layers.toml", 2e5)]
)
def test_the_clock_prices_training_as_the_cycle_model_counts_it(
    file: str, least: float, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["board", "calibrate", str(ROOT / file), "--cycles"]) == 0
    for line in capsys.readouterr().out.splitlines()[1:3]:
        table, counted = (int(word.replace(",", "")) for word in line.split()[-4:-2])
        assert counted > least and table == pytest.approx(counted, rel=0.15)


@pytest.mark.usefixtures("chain")
def test_training_that_outgrows_internal_ram_is_also_timed_in_psram(capsys: pytest.CaptureFixture[str]) -> None:
    layers = (
        '[{kind="conv",filters=64,kernel=1},{kind="batch_norm"},{kind="global_average_pool"},{kind="dense",width=10}]'
    )
    options = [f"model.layers={layers}", "train.batch=12", "train.local_steps=1", "data.test_max=13"]
    command = ["board", "calibrate", str(ROOT / "examples/digits_cnn.toml"), "--cycles"]
    assert main([*command, *(f"--set={option}" for option in options)]) == 0
    lines = capsys.readouterr().out.splitlines()
    kib, psram_ms = (float(number) for number in re.findall(r"([\d.]+) (?:KiB|ms)", lines[-1])[:2])
    activations_kib = 12 * 2 * 8 * 8 * 64 * 4 / 1024
    assert activations_kib < kib < 1.1 * activations_kib
    fetching_ms = activations_kib * 1024 / 32 * 82 / 240_000  # Each line of 32 bytes waits 82 cycles at least once.
    assert psram_ms > float(lines[1].split()[-1]) + fetching_ms


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("flags", [toolchain.WIDE_LOADS, TUNED], ids=["wide loads", "plain loads"])
@pytest.mark.usefixtures("chain")
def test_the_hardware_loops_keep_every_bit(cases: Cases, flags: tuple[str, ...]) -> None:
    output = cases.folder / "a.elf"  # It has the memory of the cycle model, since a node's is too small for the cases.
    image = link(SOURCES, output, include=[cases.folder], flags=flags, target=toolchain.Target.QEMU)
    assert not cases.differing(toolchain.run_image(image, timeout_s=300))
