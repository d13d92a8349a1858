"""Draw the curves of studies/tinygist_boards.toml over those of the real boards of Gist's authors.

BOARDS.csv has a row for each round, and the boards' accuracies in % in the columns that `METHODS` names. It was read
from the authors' figure, and is not in the repository (docs/results/real-boards.md). This needs matplotlib.

The manual's picture:

    python benchmarks/real_boards.py BOARDS.csv STUDY/curves.csv docs/real-boards.svg --emulated GIST [SDFA [DFA]]

These are run folders of studies/tinygist/boards.toml with `--on emu`, the study's first seed and the options of each
case. They may have a higher `experiment.eval_every`, which does not change their weights.
"""

from __future__ import annotations

import argparse
from pathlib import Path

import numpy as np
from matplotlib import rc_context
from matplotlib.figure import Figure

import gossamer as gs

METHODS = {
    "gist": ("Gist with AdaStair", "gist_adastair"),
    "sdfa": ("SDFA", "sdfa_constant"),
    "dfa": ("DFA", "dfa_constant"),
}
WINDOWS = (slice(60, 80), slice(180, 200))


def main() -> None:
    """Write the figure, and print the means of two windows of rounds."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("boards", type=Path)
    parser.add_argument("curves", type=Path, help="curves.csv in the study's folder")
    parser.add_argument("figure", type=Path)
    parser.add_argument("--emulated", type=Path, nargs="+", default=[], metavar="RUN", help="runs of the first cases")
    arguments = parser.parse_args()
    boards = np.genfromtxt(arguments.boards, delimiter=",", names=True)
    rows = np.genfromtxt(arguments.curves, delimiter=",", names=True, dtype=None, encoding="utf-8")
    emulated = dict(zip(METHODS, arguments.emulated, strict=False))
    figure = Figure(figsize=(9, 3), layout="constrained")
    for axes, (case, (title, column)) in zip(figure.subplots(1, 3, sharey=True), METHODS.items(), strict=True):
        shown = (rows["case"] == case) & (rows["round"] < len(boards))
        by_seed = 100 * rows["accuracy"][shown].reshape(-1, len(boards))
        axes.plot(boards[column], color="#000000", linewidth=0.8, label="real boards (Asadi and others)")
        axes.plot(by_seed.mean(axis=0), color="#0072b2", linewidth=1, label="simulated, with the seeds' range")
        axes.fill_between(range(len(boards)), by_seed.min(0), by_seed.max(0), color="#0072b2", alpha=0.2, linewidth=0)
        if case in emulated:
            accuracy = 100 * gs.load(emulated[case]).accuracy.mean(axis=1)[: len(boards)]
            axes.plot(accuracy, ".", color="#d55e00", markersize=3, label="emulated, with the first seed")
        axes.set(title=title, xlabel="Round", ylim=(0, 100))
        axes.grid(color="#e2e5ea")
        for name, values in ("boards", boards[column]), ("ours", by_seed.mean(axis=0)):
            print(case, name, *(f"{values[window].mean():.1f}" for window in WINDOWS))
    figure.axes[0].set_ylabel("Accuracy in %")
    figure.axes[0].legend(loc="lower right", fontsize=8)
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "gossamer"}):
        figure.savefig(arguments.figure, metadata={"Date": None})


if __name__ == "__main__":
    main()
