"""Find the same text in another speaker's voice."""

from __future__ import annotations

from typing import Final

import numpy as np
import torch
from torch import Tensor

from gossamer.extras.speech.cuts import Cuts, groups_of

_TRIES: Final = 6


class Twins:
    """Draw from torch's global generator."""

    def __init__(self, cuts: Cuts) -> None:
        texts = groups_of(cuts.texts)
        order, sizes = np.argsort(texts, kind="stable"), np.bincount(texts)
        starts, ends = np.cumsum(sizes) - sizes, np.cumsum(sizes)
        speakers, summed = cuts.speakers[order], np.concatenate([[0], np.cumsum(cuts.weights[order])])
        self.exist = (np.minimum.reduceat(speakers, starts) != np.maximum.reduceat(speakers, starts))[texts]
        self._spans = torch.from_numpy(np.stack([summed[starts], summed[ends]], axis=1)[texts])
        self._order, self._summed = torch.from_numpy(order), torch.from_numpy(summed[1:-1])
        self._speakers = torch.from_numpy(cuts.speakers)

    def of(self, cuts: Tensor) -> Tensor:
        """Return a cut with the same text for each of these: by another speaker, if a few draws find one."""
        low, high = self._spans[cuts].split(1, dim=1)
        places = torch.lerp(low, high, 0.999999 * torch.rand(len(cuts), _TRIES, dtype=low.dtype))
        drawn = self._order[torch.searchsorted(self._summed, places, right=True)]
        differs = self._speakers[drawn] != self._speakers[cuts, None]
        return drawn[torch.arange(len(cuts)), differs.byte().argmax(dim=1)]
