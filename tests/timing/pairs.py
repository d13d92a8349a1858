"""A pair of nodes whose seconds and joules can be calculated by hand."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from gossamer.experiment import load_experiment
from gossamer.runs.studying import run_trial
from gossamer.timing import Cost
from gossamer.trials import TimedOutcome
from tests.link_fakes import small_job
from tests.rules.test_learning import HEAD, METROPOLIS

POWER = {"send": "0.3 A", "listen": "100 mA", "compute": "50 mA", "idle": "30 mA", "sleep": "1000 uA", "flash": "20 mA"}
INSTANT = {"clock_mhz": 1e9}  # computing takes no time
# 650 weights of 32 bits are three frames with 2,730 bytes: 2,600, a head of 16, and 38 for each frame.
MESSAGE_S = 2730 * 8 / 100_000
# The weights and a queue of one message take 5.4 kB: two sectors, 22 pages, and one more for the head.
FLASH_S = 2 * 0.070 + 23 * 0.0008
SAVER = """
    seen = kept(f32, metric=True)
    def begin_round(self):
        self.seen = self.charge
        if self.charge < 0.5:
            self.local_steps = 0
"""


def pair(folder: Path, **sections: dict[str, Any]) -> Path:
    """Write an experiment of two nodes and three rounds, on a link of 100 kbit/s."""
    tables: dict[str, dict[str, Any]] = {
        "data": {"test_fraction": 0.02},
        "policy": {"bits": 32, "frames": "joined"},
        "link": {} if "radio" in sections else {"bandwidth_kbps": [100, 100]},
        "time": INSTANT,
        "energy": {"power": POWER, "volts": 3.0},
    }
    small_job(folder, nodes=2, **tables | {name: tables.get(name, {}) | own for name, own in sections.items()})
    return folder / "small.toml"


def outcome_of(file: Path, *overrides: str) -> TimedOutcome:
    experiment = load_experiment(file, overrides)
    outcome = run_trial(experiment, "sim")
    assert isinstance(outcome, TimedOutcome), outcome
    return outcome.priced(experiment)


def cost_of(file: Path, *overrides: str) -> Cost:
    cost = outcome_of(file, *overrides).cost
    assert cost is not None
    return cost


ROUND_MAH = (300 * MESSAGE_S + 120 * FLASH_S) / 3600


def on_batteries(folder: Path, rounds: int = 5) -> Path:
    """Write an experiment whose node 0 has the charge for two and a half rounds, and whose rules read it."""
    (folder / "mine.py").write_text(HEAD + METROPOLIS + SAVER)
    energy = {"battery_mah": [2.5 * ROUND_MAH, 10 * ROUND_MAH]}
    return pair(folder, experiment={"rounds": rounds}, energy=energy, policy={"name": "mine.py:Mine", "fifo": 1})
