"""Published attacks, which `faults.attack` selects by name (docs/experiments/faults.md).

ALIE: Baruch, Baruch and Goldberg, "A Little Is Enough: Circumventing Defenses for Distributed Learning", NeurIPS 2019,
arXiv:1902.06156.
IPM: Xie, Koyejo and Gupta, "Fall of Empires: Breaking Byzantine-tolerant SGD by Inner Product Manipulation", 2019,
arXiv:1903.03936.
The others, and ALIE's z on a graph: Wu, Chen and Ling, "Byzantine-Resilient Decentralized Stochastic Optimization with
Robust Aggregation Rules", 2023, arXiv:2206.04568.

The victim takes the place of the server in the first two papers, so its honest senders are their honest workers.
"""

from __future__ import annotations

from collections.abc import Callable
from statistics import NormalDist
from typing import Any, Final

import numpy as np

from gossamer.rules._attack_view import Arrays, AttackView, each_array
from gossamer.spec.nn import F32

__all__ = ["AttackView", "alie", "gaussian", "ipm", "isolation", "sign_flipping"]


def alie(view: AttackView, z: float | None = None) -> Arrays:
    """Send the honest mean plus `z` standard deviations. By default, z follows from the victim's numbers of senders."""
    if z is None:
        liars = len(view.heard_liars)
        senders = liars + len(view.heard_from)
        supporters = max((senders + 1) // 2 - liars, 1)  # The honest senders that the liars need for a majority.
        z = NormalDist().inv_cdf(1 - supporters / senders) if senders > 1 else 0.0
    return _forged(view, (alie, z), lambda x, _: x.mean(axis=0) + z * x.std(axis=0, ddof=1), fewest=2)


def ipm(view: AttackView, epsilon: float = 0.1) -> Arrays:
    """Send the honest mean times `-epsilon`."""
    return _forged(view, (ipm, epsilon), lambda x, _: -epsilon * x.mean(axis=0), fewest=1)


def sign_flipping(view: AttackView, scale: float = 1.0) -> Arrays:
    """Send the mean of the honest messages and the victim's own, times `-scale`."""

    def flipped(x: F32, own: F32 | None) -> F32:
        mean: F32 = x.mean(axis=0) if own is None else (x.sum(axis=0) + own) / (len(x) + 1)
        return -scale * mean

    return _forged(view, (sign_flipping, scale), flipped, fewest=int(view.own is None))


def isolation(view: AttackView, metropolis: bool = True) -> Arrays:
    """Cancel the honest messages, so that the victim's mean is its own model. Its weights are Metropolis' or equal."""

    def weights(senders: list[int]) -> F32:
        degrees = [len(view.peers(node)) if metropolis else 0 for node in (view.victim, *senders)]
        return 1 / (1 + np.maximum(degrees[0], degrees[1:], dtype=np.float32))

    def cancelling(x: F32, own: F32 | None) -> F32 | None:
        if own is None:
            return None
        pulls = (weights(view.heard_from) * (x - own).T).T
        return own - pulls.sum(axis=0) / weights(view.heard_liars).sum()

    return _forged(view, (isolation, metropolis), cancelling, fewest=0)


def gaussian(view: AttackView, sigma: float = 30.0) -> Arrays:
    """Send the honest mean plus normal noise of standard deviation `sigma`, drawn anew for each liar."""

    def noisy(x: F32, _: F32 | None) -> F32:
        mean: F32 = x.mean(axis=0)
        return mean + sigma * view.rng.standard_normal(mean.shape, np.float32)

    return _forged(view, (gaussian, view.liar, sigma), noisy, fewest=1)


def _forged(view: AttackView, key: object, forge: Callable[[F32, F32 | None], F32 | None], fewest: int) -> Arrays:
    """Return the liar's message, with `forge(honest, own)` for each array of floats whose shape all senders share.

    If the victim hears fewer than `fewest` honest nodes, all honest nodes count. Liars with the same `key` send the
    same values, which are computed once.
    """
    true = each_array(view.message)
    key = key, view.victim, view.position, *((np.shape(one), one.dtype) for one in true)
    if key not in view.shared:
        honest = each_array(view.heard if len(view.heard_from) >= fewest else view.honest)
        own = (None,) * len(true) if view.own is None else each_array(view.own)
        view.shared[key] = [
            forge(x, mine) if _are_alike(one, x, mine) and len(x) >= fewest else None
            for one, x, mine in zip(true, honest, own, strict=True)
        ]
    arrays = tuple(one if false is None else false for one, false in zip(true, view.shared[key], strict=True))
    return arrays if isinstance(view.message, tuple) else arrays[0]


def _are_alike(true: Any, honest: Any, own: Any) -> bool:
    is_stacked = isinstance(honest, np.ndarray) and honest.shape[1:] == true.shape
    return is_stacked and true.dtype.kind == "f" and true.ndim > 0 and (own is None or own.shape == true.shape)


SHIPPED: Final[dict[str, Callable[..., Arrays]]] = {
    attack.__name__: attack for attack in (alie, ipm, sign_flipping, isolation, gaussian)
}
