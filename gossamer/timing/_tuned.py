"""Price the cost table's terms in cycles of the tuned code that boards run.

`tuned.json` holds the terms of training and evaluation, fitted on the cycle model by
`python benchmarks/training_cycles.py --fit`. All other terms keep their instruction counts.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.timing._table import Sample, Table, nonnegative_least_squares

TUNED: Final = Path(__file__).with_name("tuned.json")
OTHER_CYCLES: Final = 1.25  # per instruction of code that is not tuned, as the cycle model finds for untuned training
_PULL: Final = 0.03  # towards a term's instruction count; it decides between terms that the samples cannot tell apart


@cache
def board_table() -> Table:
    """Return the cycles of every term on a board."""
    others = {term: OTHER_CYCLES * count for term, count in Table.load().instructions.items()}
    return Table({**others, **Table.load(TUNED).instructions})


def fit_tuned(samples: Sequence[Sample], made_with: Mapping[str, Any]) -> Table:
    """Find the cycles of the terms in samples of the cycle model, by least squares of the relative errors."""
    untuned = Table.load().instructions
    terms = sorted({term for sample in samples for term, count in sample.work.items() if count})
    counts = np.array([untuned[term] for term in terms])
    shares = np.array([[sample.work[term] / sample.instructions for term in terms] for sample in samples]) * counts
    wanted = np.concatenate([np.ones(len(samples)), np.full(len(terms), _PULL)])
    factors = nonnegative_least_squares(np.vstack([shares, _PULL * np.eye(len(terms))]), wanted)
    return Table(dict(zip(terms, (factors * counts).tolist(), strict=True)), made_with)
