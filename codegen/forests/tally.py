"""Write trees of mixed leaves as code that keeps a rough sum of each class in a register.

Where the greatest shares seldom settle the class, reading the others from a table takes longer than all comparisons.
Here a share is one addition of a small constant. A lead narrower than the rounding is left to the exact sums.
"""

from __future__ import annotations

from collections.abc import Iterator
from math import ceil
from typing import Final

import numpy as np

from gossamer.codegen.forests.branches import write_comparisons
from gossamer.codegen.forests.c_text import CTYPES
from gossamer.codegen.forests.splits import Splits
from gossamer.codegen.forests.sums import Sums

_ONE: Final = 511  # most shares then fit the 8 bits of an instruction
_CLASSES_MOST: Final = 12  # registers
_FIRST_SHARE_MOST: Final = 0.8  # on average of the training data
_SHARE_BYTES: Final = 3


def tally_pays(sums: Sums) -> bool:
    """Tell whether the leaves are mixed enough, and the classes few enough."""
    if not sums.class_bits or len(sums.base) > _CLASSES_MOST or len(sums.trees) == 1:
        return False
    return bool(np.mean([one.tree.certainty() for one in sums.trees]) < _FIRST_SHARE_MOST)


def tally_bytes(sums: Sums) -> int:
    """Estimate the code of the additions, on the ESP32-S3."""
    return _SHARE_BYTES * sum(
        int(np.count_nonzero(sums.shares(leaf))) for one in sums.trees for leaf in one.leaf[one.tree.leaves]
    )


def write_tally(sums: Sums, splits: Splits) -> Iterator[str]:
    """Write tally, from a sample to its class or -1."""
    classes, trees = range(len(sums.base)), len(sums.trees)
    exact = [
        np.array([sums.shares(leaf) for leaf in one.leaf[one.tree.leaves]]) * _ONE / sums.one for one in sums.trees
    ]
    rough = [np.rint(shares).astype(int) for shares in exact]
    slack = ceil(sum(np.ptp(ours - shares, axis=1).max() for ours, shares in zip(rough, exact, strict=True)))
    enough = trees * (_ONE + 1) // 2 + 1  # over half of all, even if every share was rounded up
    yield "/* Return the class, or -1 where the rounded shares do not tell it. A sum of 0 is over half of all. */"
    yield f"static int tally(const {CTYPES[splits.input]} *x)"
    yield "{"
    yield from (f"    int32_t sum_{kind} = {-enough};" for kind in classes)
    yield "    int32_t first, second, less;"
    for number, one in enumerate(sums.trees):
        ends = {}
        for node, shares in zip(one.tree.leaves.tolist(), rough[number], strict=True):
            ends[node] = [f"sum_{kind} += {shares[kind]};" for kind in np.flatnonzero(shares)]
            if number > trees // 2:
                ends[node] += [f"if (sum_{shares.argmax()} >= 0) {{", f"    return {shares.argmax()};", "}"]
            ends[node].append(f"goto behind_{number};")
        yield from write_comparisons(one, splits, ends, likelier_first=False)
        yield f"behind_{number}:"
    yield "    first = sum_0;"
    yield "    second = INT32_MIN;"
    for kind in classes[1:]:
        yield f"    less = sum_{kind} < first ? sum_{kind} : first;"
        yield f"    first = sum_{kind} > first ? sum_{kind} : first;"
        yield "    second = less > second ? less : second;"
    yield f"    return first - second <= {slack} ? -1"
    yield from (f"        : sum_{kind} == first ? {kind}" for kind in classes[:-1])
    yield f"        : {classes[-1]};"
    yield "}"
    yield ""
