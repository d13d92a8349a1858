"""Virtual time of emulated nodes with `time.measured`."""

from __future__ import annotations

import pytest

import gossamer as gs
from tests.timing.measured import PLANTED, write_measured
from tests.timing.pairs import cost_of
from tests.timing.test_measured import radio_pair


@pytest.mark.long
@pytest.mark.usefixtures("chain")
def test_emulated_nodes_pay_the_measured_prices_in_virtual_time(tmp_path):
    file = radio_pair(tmp_path, experiment={"pace": "free"}, policy={"fifo": 1})
    write_measured(tmp_path, **PLANTED)
    times = {}
    for name, place, clock in ("sim", "sim", "modelled"), ("same", "emu", "modelled"), ("counted", "emu", "counted"):
        options = {"time.measured": "measured.toml", "emu.clock": clock}
        times[name] = gs.run(file, on=place, set=options, out=tmp_path / name, show=False).at_s
    assert times["same"].tolist() == times["sim"].tolist()
    assert times["counted"] == pytest.approx(times["sim"], rel=0.05)
    assert abs(times["sim"].max() / cost_of(file).seconds - 1) > 0.05
