"""Account for the noise of the method `dp_gaussian`, with Google's dp-accounting."""

from __future__ import annotations

import math
from typing import Final

from gossamer.errors import GossamerError
from gossamer.util.installing import install_extra

DELTA: Final = 1e-5


def epsilon(noise: float, rounds: int, delta: float = DELTA) -> float:
    """Return the epsilon of all that one node sends in `rounds` rounds of `dp_gaussian`, if its noise were secret.

    `noise` is the method's option. Data sets are adjacent if any or all of the node's samples are replaced, so two
    clipped updates differ by at most twice the bound. Gaussian mechanisms compose exactly into one.

    Raises: GossamerError without the extra `privacy`, or for arguments out of range.
    """
    if not (noise >= 0 and rounds >= 1 and 0 < delta < 1):
        what = f"no epsilon for noise = {noise:g}, rounds = {rounds}, delta = {delta:g}"
        raise GossamerError(what, None, "give noise >= 0, rounds >= 1 and 0 < delta < 1")
    try:
        from dp_accounting import get_epsilon_gaussian
    except ImportError as error:
        raise GossamerError("epsilon needs dp-accounting", None, install_extra("privacy")) from error
    return float(get_epsilon_gaussian(noise / 2 / math.sqrt(rounds), delta))
