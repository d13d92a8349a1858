"""The baselines of Gist's authors, on two nodes whose training changes nothing, so that every change is a merge."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from tests.methods.tiny import Trace, assert_close, run


def pair(folder: Path, name: str, **policy: Any) -> Trace:
    return run(
        folder,
        name,
        experiment={"nodes": 2, "rounds": 6},
        data={"validation": 0.9},
        model={"node_init": "pytorch"},
        train={"lr": 1e-20},
        topology={"kind": "line"},
        policy=policy,
    )


def test_dfa_sends_six_models_that_count_equally(tmp_path: Path) -> None:
    x = pair(tmp_path, "tinygist_dfa").x
    assert_close(x[1], (x[0] + 6 * x[0, ::-1]) / 7)


def test_messages_wait_until_there_are_five(tmp_path: Path) -> None:
    x = pair(tmp_path, "tinygist_dfa", sends=1).x
    assert_close(x[4], x[0])
    assert_close(x[5], (x[0] + 5 * x[0, ::-1]) / 6)
    assert_close(x[6], x[5])


def test_models_can_count_by_their_accuracy(tmp_path: Path) -> None:
    trace = pair(tmp_path, "tinygist_dfa", by_success=True)
    right = trace.column("val_correct")[0]
    assert right[0] != right[1]
    assert_close(trace.x[1, 0], np.average(trace.x[0], 0, right * [1, 6]))


@pytest.mark.parametrize("reshuffle", [True, False])
def test_sdfa_sends_thirds_of_the_model(reshuffle: bool, tmp_path: Path) -> None:
    x = pair(tmp_path, "tinygist_sdfa", sends=1, threshold=1, reshuffle=reshuffle).x
    assert_close(x[1][x[1] != x[0]], np.tile(x[0].mean(axis=0), (2, 1))[x[1] != x[0]])
    changed = [np.flatnonzero(row).tolist() for row in (x[1:] != x[:-1])[:, 0]]
    assert len(changed[0]) == 4
    ranges = [[], [0, 1, 2, 3], [4, 5, 6, 7], [8, 9, 10, 11]]
    assert all(places in ranges for places in changed) != reshuffle
    assert (len({tuple(places) for places in changed if places}) > 3) == reshuffle
