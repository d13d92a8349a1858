"""Tuning: runs that are pruned, that run side by side, and that have equal inputs."""

from __future__ import annotations

from pathlib import Path

import pytest

import gossamer as gs
from tests.api.test_run import sections, small


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


class EnoughError(Exception):
    pass


def test_a_callback_raises_its_own_exception() -> None:
    error = EnoughError()

    def prune(view: gs.Evaluation) -> None:
        if view.round == 2:
            raise error

    with pytest.raises(EnoughError) as raised:
        small(sections(experiment={"nodes": 3, "rounds": 5}), callback=prune, out="pruned")
    assert raised.value is error
    assert gs.load("pruned").rounds == 2
