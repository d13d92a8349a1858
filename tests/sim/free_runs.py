"""Run free nodes in virtual time, and read their rows."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from gossamer.job import Job
from gossamer.place import Place
from tests.link_fakes import small_job

INSTANT = {"bandwidth_kbps": [10**9, 10**9]}  # links, so that only computing takes time


def free_job(folder: Path, rounds: int = 5, **sections: dict[str, Any]) -> Job:
    sections["time"] = {"checkpoint_every": 0, **sections.get("time", {})}
    head = {"experiment": {"name": "free", "seed": 5, "nodes": 4, "rounds": rounds, "pace": "free"}}
    return small_job(folder, rounds=rounds, **{**head, **sections})


def rows_of(place: Place, rounds: int) -> list[list[Any]]:
    with place:
        place.start(0)
        return [place.round(number) for number in range(rounds)]


def column(rows: Sequence[Sequence[Any]], name: str) -> np.ndarray[Any, Any]:
    return np.array([[row[name] for row in own] for own in rows])
