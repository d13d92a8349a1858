"""Multi-Krum (Blanchard et al., 2017) at each node, as in BRIDGE-K (Fang et al., 2022)."""

import numpy as np
from scipy.spatial.distance import pdist, squareform

from gossamer.rules import Rules, option, u32


class MultiKrum(Rules):
    everybody = True
    byzantine = option(u32, 1)

    def share(self):
        self.pack(1)
        self.send_all()

    def merge(self):
        models = np.vstack([self.w, *map(self.message, range(self.messages))])
        n = len(models)
        if n - self.byzantine - 2 < 1:
            return
        distances = np.sort(squareform(pdist(models, "sqeuclidean")), axis=1)
        scores = dict(enumerate(distances[:, 1 : n - self.byzantine - 1].sum(axis=1)))
        best = sorted(scores, key=scores.get)[: -self.byzantine]
        self.w = 0.5 * self.w + 0.5 * models[best].mean(axis=0)
