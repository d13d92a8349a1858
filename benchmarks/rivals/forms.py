"""List the forms of `jax_run.py` and `torch_run.py` that are worth timing on each workload.

These are each framework's fastest form, and others that came close on some processor. To revise the list, run
`simulation.py --all-forms`, which prints the time of every form. A workload that is not listed tries them all.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

_ONE_NODE: Final = ("columns 1", "rows 1")
_PERCEPTRON: Final = (*_ONE_NODE, "bmm 8")

FORMS: Final[Mapping[str, tuple[str, ...]]] = {
    "W1": ("columns 100", "columns 25", "bmm 100"),
    "W2": (*_ONE_NODE, "bmm 25"),
    "W3": (*_ONE_NODE, "bmm 8"),
    "CNN": ("columns 1", "columns 8", "grouped 100"),
    "2NN": _PERCEPTRON,
    "2NN-standardized": _PERCEPTRON,
    "momentum": _PERCEPTRON,
    "adam": _PERCEPTRON,
    "test": ("columns 1", "columns 8", "bmm 8"),
    "lenet": ("columns 1", "grouped 1", "grouped 8"),
    "test-lenet": ("columns 1", "grouped 8"),
    "gn-lenet": ("loop", "grouped 1", "grouped 8"),
    "mcmahan": ("loop", "grouped 1"),
    "batch-1": ("columns 1", "rows 32", "bmm 25"),
    "one-step": (*_ONE_NODE, "bmm 8", "bmm 32"),
    "logistic": ("columns 1", "columns 100", "bmm 100"),
    "full": ("columns 1", "bmm 8", "bmm 25"),
    "fedprox": (*_ONE_NODE, "bmm 8"),
    **dict.fromkeys(("8-bits", "median", "topk", "gist", "krum", "lossy"), _ONE_NODE),
    **dict.fromkeys(("two-vectors", "indices", "wide-indices"), _ONE_NODE),
    "small-two-vectors": ("columns 100", "columns 25"),
}
