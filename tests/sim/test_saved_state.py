"""The native engine's saved state: little more than the weights, and enough to go on to the same bits."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from gossamer.twin_sim import checkpoints
from gossamer.twin_sim.native import NativePlace
from tests.conformance.test_equal import combination, first_difference, prepare, run


def test_empty_places_of_the_queue_take_no_room(tmp_path: Path) -> None:
    job = prepare(combination("dpsgd", 32, "constant") | {"link": {"mtu_bytes": 250, "duplication": 0.5}}, tmp_path)
    with NativePlace(job, tmp_path, threads=1) as place:
        place.start(0)
        for number in range(2):
            place.round(number)
            place.save()
    weights_bytes = 6 * 4 * (64 * 32 + 32 + 32 * 10 + 10)
    assert weights_bytes < (tmp_path / "state" / "native.npz").stat().st_size < 1.2 * weights_bytes


@pytest.mark.long
@pytest.mark.parametrize("policy", [{"threshold": 5, "fifo": 6}, {"threshold": 3, "fifo": 3, "merge_momentum": 0.3}])
def test_waiting_messages_and_absent_nodes_survive_every_round(
    policy: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(checkpoints, "_GROUP_BYTES", 90_000)  # several groups, of which the last is smaller
    tables = combination("gist", 8, "adastair") | {"churn": {"away": 0.3, "span": 2}}
    tables["policy"] |= policy
    tables["experiment"]["nodes"] = 7
    job, rows = prepare(tables, tmp_path), []
    for number in range(5):
        with NativePlace(job, tmp_path, threads=1) as place:
            assert place.start(number) == number
            rows.append(place.round(number))
            place.save()
    assert first_difference(run(job, "numpy", tmp_path), rows) is None
