"""Check the options of time and energy where PyTorch computes the model, so that no board's cycles are known."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from gossamer.experiment._explain import Finding
from gossamer.experiment.setup import Setup

UNPRICED: Final = "the time and energy of computing are not modelled for a PyTorch module or a rule class that uses one"


def unfit_without_cycles(e: Setup) -> Iterator[Finding]:
    """Find what needs the modelled time or energy of computing."""
    if not e.model.needs_torch:
        return
    if e.experiment.pace == "free" and e.time.step_s is None:
        what = f"is missing, and free-running nodes need it, because {UNPRICED}"
        yield ("time", "step_s"), what, "state the seconds of one local step, such as step_s = 0.05 in [time]"
    if e.energy.battery_mah is not None:
        fix = "remove it, or let nodes leave through [churn]"
        yield ("energy", "battery_mah"), f"cannot run down, because {UNPRICED}", fix
