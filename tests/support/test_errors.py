"""Errors keep all they say on their way between processes."""

from __future__ import annotations

import pickle

import pytest

from gossamer.errors import CoreError, ExperimentError, GossamerError, NodeLostError, Problem, RunError


@pytest.mark.parametrize(
    ("error", "text"),
    [
        (GossamerError("is odd", "a.toml:3", "make it even"), "a.toml:3: is odd; make it even"),
        (RunError("is gone"), "is gone"),
        (ExperimentError([Problem("e:1", "train.lr", "is 0"), Problem("", "", "x", "y")]), "e:1: train.lr: is 0\nx; y"),
        (NodeLostError([3, 4], "they went", mend="wait"), "node 3, 4: they went; wait"),
        (CoreError(-9, "node 1", said="no WELCOME yet"), None),
    ],
)
def test_a_copy_says_the_same(error: GossamerError, text: str | None) -> None:
    copy = pickle.loads(pickle.dumps(error))
    assert type(copy) is type(error) and str(copy) == str(error) and vars(copy) == vars(error)
    assert text is None or str(copy) == text
