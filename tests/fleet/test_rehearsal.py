"""The rows that a board rehearses have the distribution that their outline describes (SPEC.md 16.13)."""

from pathlib import Path

import numpy as np

from gossamer.native import FAST, FIRMWARE, core_sources, shared_library

_CDEF = "void draw_rows(const uint8_t *, uint32_t, uint32_t, uint8_t *);"


def test_drawn_rows_have_the_mean_and_the_covariance_of_their_outline() -> None:
    flags = (*FAST, *(f"-I{FIRMWARE / name}" for name in ("fleet", "fleet/include", "port/bare")))
    ffi, lib = shared_library("rehearsal", [*core_sources(), Path(__file__).with_name("rehearsal.c")], _CDEF, flags)
    mean = np.array([100, 120, 140, 60, 128])
    axes = np.array([[20, -10, 0, 0, 0], [0, 5, 15, 0, 0]])
    spread = np.array([0, 4, 10, 20, 60])
    outline = np.vstack([mean, axes + 128, spread]).astype(np.uint8)
    rows = np.empty((1_000_000, len(mean)), np.uint8)
    lib.draw_rows(ffi.from_buffer(outline), len(mean), len(rows), ffi.from_buffer(rows))

    np.testing.assert_allclose(rows.mean(axis=0), mean, atol=0.25)
    # The noise is uniform within twice the spread. Rounding towards 0 takes about the spread off its variance.
    noise_variance = (2 * spread) ** 2 / 3 - spread
    np.testing.assert_allclose(np.cov(rows.T), axes.T @ axes + np.diag(noise_variance), rtol=0.02, atol=5)
