"""Losses in bursts follow Gilbert's two-state chain, and are the same wherever nodes run."""

from __future__ import annotations

import itertools
from pathlib import Path

import numpy as np
import pytest

from gossamer.errors import ExperimentError
from tests.conformance.test_equal import first_difference, run
from tests.link_fakes import small_job
from tests.messages import mentions

FRAMES = np.arange(1, 40_001)


def lengths(lost: np.ndarray) -> np.ndarray:
    return np.array([len(list(alike)) for is_lost, alike in itertools.groupby(lost.tolist()) if is_lost])


def test_each_link_has_its_share_of_losses_in_bursts_of_the_mean_length(tmp_path: Path) -> None:
    link = {"loss": 0.2, "burst_frames": 8, "between": [{"nodes": [2, 3], "loss": 0.6}]}
    plan = small_job(tmp_path, link=link).plan
    there, back, own = (plan.lost(src, dst, 0, FRAMES) for src, dst in ((0, 1), (1, 0), (3, 2)))
    for lost, share in ((there, 0.2), (own, 0.6)):
        assert lost.mean() == pytest.approx(share, abs=0.025)
        assert lengths(lost).mean() == pytest.approx(8, rel=0.1)
        assert (lengths(lost) == 1).mean() == pytest.approx(1 / 8, abs=0.035), "the lengths are geometric"
    assert (there & back).mean() == pytest.approx(0.2 * 0.2, abs=0.015), "the directions are independent"
    alone = [bool(plan.lost(0, 1, seq % 3, seq)) for seq in range(1, 60)]
    assert alone == there[:59].tolist() and any(alone), "a fate depends neither on other frames nor on the round"


def test_bursts_that_are_too_short_or_without_losses_are_named(tmp_path: Path) -> None:
    with pytest.raises(ExperimentError) as caught:
        small_job(tmp_path, link={"loss": 0.75, "burst_frames": 3})
    assert mentions(str(caught.value), "link.burst_frames", "3", "0.75", "4")
    assert mentions(
        small_job(tmp_path, link={"burst_frames": 3}).experiment.warnings(), "link.burst_frames", "link.loss"
    )


@pytest.mark.long
def test_all_engines_lose_the_same_frames(tmp_path: Path) -> None:
    link = {"loss": 0.3, "mtu_bytes": 128}
    job = small_job(tmp_path, link=link | {"burst_frames": 10})
    expected = run(job, "numpy", tmp_path)
    for name in ("native", "host"):
        assert first_difference(expected, run(job, name, tmp_path)) is None
    assert first_difference(expected, run(small_job(tmp_path, link=link), "numpy", tmp_path / "independent"))
