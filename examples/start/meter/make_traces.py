"""Synthesize the power of two washing machines, as meters that report only changes. The first one is taught a wash.

Run: python make_traces.py
"""

from __future__ import annotations

from pathlib import Path

import numpy as np

HERE = Path(__file__).parent
PERIOD_S, MACHINES, WASHES = 10, 2, 3
# The minutes and watts of each phase: standby, fill, heat, wash, soak, rinse, spin, and standby again.
PHASES = ((5, 1), (3, 12), (10, 2000), (14, 140), (3, 3), (10, 60), (5, 450), (15, 1))


def rows(is_taught: bool, draw: np.random.Generator) -> list[str]:
    """Return the lines of a trace. In the first wash, somebody presses a button near the end of each phase."""
    lines, at_s, last = ["ms,power,label,truth"], 0, ""
    for wash in range(WASHES):
        for minutes, watts in PHASES:
            state, count = "finished" if watts == 1 else "running", int(minutes * 60 / PERIOD_S * draw.uniform(1, 1.2))
            for number in range(count):
                rests = 50 < watts < 200 and number % 3 == 2  # the drum turns for 20 s, and rests for 10 s
                power = round(7 if rests else watts * draw.normal(1, 0.05))
                label = state if is_taught and wash == 0 and number == count - 4 and watts != 3 else ""
                if (cells := f"{power},{label},{state}") != last or number == count - 1:
                    lines.append(f"{1000 * at_s},{cells}")
                at_s, last = at_s + PERIOD_S, cells
    return lines


if __name__ == "__main__":
    generator = np.random.default_rng(7)
    (HERE / "traces").mkdir(exist_ok=True)
    for machine in range(MACHINES):
        (HERE / f"traces/{machine}.csv").write_text(
            "\n".join(rows(machine == 0, generator)) + "\n", encoding="utf-8", newline="\n"
        )
