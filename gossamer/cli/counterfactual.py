"""Print what would have been beside what was: `--set` and `--seeds` of `experiment replay` and `fleet replay`.

For an experiment, the estimate simulates the run once per seed with the original and the changed settings, and reports
the paired difference. The seeds vary the initial weights, the batches and the policy's choices. The samples, the graph,
the links' random draws and each node's computing times stay as recorded, so a larger model takes longer to send but not
to train. `--set` can change `[model]`, `[train]`, `[schedule]`, `[policy]`, `[topology]`, `[link]` and `[radio]`, with
paths relative to the run folder.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import astuple
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.cli.printing import print_table
from gossamer.spec.metric import ACCURACY, Metric
from gossamer.util.outcome import Outcome

_SEEDS: Final = 10


def print_otherwise[Settings](
    was: Outcome,
    run: Callable[[Settings, int], Outcome],
    same: Settings,
    other: Settings | None,
    seeds: int | None,
    *,
    samples: str,
    member: str,
    metric: Metric = ACCURACY,
) -> None:
    """Run both settings with seeds 1, 2, ...; `samples` names what they are tested on, `member` a node."""
    seeds = seeds or _SEEDS
    how = f"{seeds} seeds, 95 % intervals" if seeds > 1 else "1 seed"
    print(f"\nat the end, on the {samples}; {how}:", flush=True)
    cases = {"what was": np.array([astuple(was)])}
    for name, settings in (("as it is", same), ("with --set", other)):
        if settings is not None:
            cases[name] = np.array([astuple(run(settings, seed)) for seed in range(1, seeds + 1)])
    if other is not None:
        cases["difference"] = cases["with --set"] - cases["as it is"]
    # The factor and the format of each figure of an Outcome.
    forms = ((metric.factor, f"z.{metric.decimals(was.accuracy, 1)}f"), (1, "z.4f"), (0.001, "z,.1f"))
    rows = [["", metric.heading, "loss", f"kB sent a {member}"]]
    for name, values in cases.items():
        rows.append([name, *(_cell(values[:, at] * factor, form) for at, (factor, form) in enumerate(forms))])
    print_table(rows)


def _cell(values: NDArray[np.float64], form: str) -> str:
    from gossamer.util.statistics import one_interval  # what it needs takes long to import

    found = one_interval(values.tolist())
    return f"{found.mean:{form}}" + (f" ± {found.half:{form}}" if len(values) > 1 else "")
