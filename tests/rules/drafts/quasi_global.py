"""Quasi-global momentum (Lin et al., 2021), with the sharpness-aware step of DFedSAM (Shi et al., 2023)."""

from contextlib import contextmanager

import numpy as np

from gossamer.rules import Rules, f32, option


class QuasiGlobal(Rules):
    beta = option(f32, 0.5, low=0.0, high=1.0)
    rho = option(f32, 0.01)
    buffer: np.ndarray | None = None

    @contextmanager
    def shifted(self, by):
        saved = self.w.copy()
        self.w += by
        try:
            yield
        finally:
            self.w = saved

    def begin_round(self):
        self.before = self.w.copy()
        self.rate = self.first_rate * 0.5 * (1 + np.cos(np.pi * self.round / self.rounds))

    def see_gradient(self):
        with self.shifted(self.rho * self.gradient / (np.linalg.norm(self.gradient) + 1e-12)):
            self.compute()
        if self.buffer is not None:
            self.gradient = self.gradient + self.beta * self.buffer

    def share(self):
        self.pack(1.0)
        self.send_all()

    def merge(self):
        self.w = np.mean([self.w, *(self.message(m) for m in range(self.messages))], axis=0)
        direction = (self.before - self.w) / (self.rate * self.local_steps)
        self.buffer = direction if self.buffer is None else self.beta * self.buffer + (1 - self.beta) * direction
