"""Count a round's instructions on the emulated chip, as emulated nodes and as boards train (docs/results/speed.md).

A handler carries out every ee.ldf.128, so this takes some minutes.
"""

from __future__ import annotations

from pathlib import Path

from gossamer.cli._check import prepare
from gossamer.spec.constants import PHASES
from gossamer.twin_emu._checks.counting import count_phases

EXAMPLES = Path(__file__).parents[1] / "examples"
SHOWN = ("train", "validate", "evaluate")


def main() -> None:
    """Print millions of instructions: the mean of five nodes in their second round, as the first brings the shard."""
    print(f"| experiment | build | {' | '.join(SHOWN)} | the whole round |")
    print("|---" * (len(SHOWN) + 3) + "|")
    for name in ("digits_gist", "digits_cnn"):
        job = prepare(EXAMPLES / f"{name}.toml", ["experiment.nodes=5"], quiet=True)
        for loads, wide in ("untuned, plain loads", False), ("tuned, `ee.ldf.128`", True):
            millions = count_phases(job, 2, wide_loads=wide)[1].mean(axis=0) / 1e6
            figures = [*(millions[PHASES.index(phase)] for phase in SHOWN), millions.sum()]
            print(f"| `{name}` | {loads} | {' | '.join(f'{figure:.1f}' for figure in figures)} |", flush=True)


if __name__ == "__main__":
    main()
