"""Keep a fleet in a folder as its boards have it, whatever becomes of its file and traces.

fleet.json       format, how many boards there are, the overrides
fleet-file.toml  the fleet's file
experiment.bin   the image
fleet.key        of `fleet build` alone
N/journal.bin    of board N
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

from gossamer.errors import RunError
from gossamer.experiment import Fleet, load_fleet
from gossamer.files import write_whole
from gossamer.fleet.image import data_key
from gossamer.formats import check_format
from gossamer.keys import read_key

FORMAT: Final = 1
KEY, JOURNAL = "fleet.key", "journal.bin"
_INFO, _FILE, _IMAGE = "fleet.json", "fleet-file.toml", "experiment.bin"
_GIVE: Final = "name the folder that `gossamer fleet build`, `try` or `watch` wrote"


def is_fleet_folder(path: Path) -> bool:
    """Tell whether a folder holds a fleet."""
    return (path / _INFO).is_file()


def check_boards(fleet: Fleet, boards: int) -> None:
    """Raise RunError where a link names a board that there is not."""
    if (last := max((high for _, high in fleet.own.pairs), default=0)) >= boards:
        what = f"fleet.links names board {last}, but the boards are 0 to {boards - 1}"
        raise RunError(what, str(fleet.path), "remove the link, or add boards")


@dataclass(frozen=True)
class FleetFolder:
    """Hold what such a folder has."""

    path: Path
    fleet: Fleet
    image: bytes
    boards: int

    @classmethod
    def write(cls, path: Path, fleet: Fleet, image: bytes, boards: int) -> Self:
        """Write into a folder that is there. Raises OSError."""
        write_whole(path / _FILE, fleet.path.read_text("utf-8"))
        (path / _IMAGE).write_bytes(image)
        write_whole(path / _INFO, json.dumps({"format": FORMAT, "boards": boards, "set": fleet.overrides}) + "\n")
        return cls(path, fleet, image, boards)

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read a folder. Raises RunError, ExperimentError, OSError."""
        if not is_fleet_folder(path):
            raise RunError("is no folder of a fleet", str(path), _GIVE)
        try:
            info = json.loads((path / _INFO).read_text("utf-8"))
            check_format(info["format"], FORMAT, path / _INFO)
            boards, overrides = int(info["boards"]), [str(text) for text in info["set"]]
        except (ValueError, TypeError, KeyError) as error:
            raise RunError(f"is damaged: {error}", str(path / _INFO), "restore it") from error
        if missing := [name for name in (_FILE, _IMAGE) if not (path / name).is_file()]:
            raise RunError(f"has no {missing[0]}", str(path), "restore it from a copy of the folder")
        return cls(path, load_fleet(path / _FILE, overrides), (path / _IMAGE).read_bytes(), boards)

    def changed(self, overrides: Sequence[str]) -> Fleet:
        """Return the fleet with more overrides. Raises ExperimentError."""
        return load_fleet(self.path / _FILE, [*self.fleet.overrides, *overrides])

    def key(self) -> bytes:
        """Return the key of the boards' frames. Raises RunError."""
        return data_key(self.image, read_key(self.path / KEY, "name the folder that `gossamer fleet build` wrote"))

    def journal(self, board: int) -> Path:
        """Return where a board's journal is."""
        return self.path / str(board) / JOURNAL

    @property
    def has_journals(self) -> bool:
        """Tell whether any board's journal is here."""
        return any(self.journal(board).is_file() for board in range(self.boards))

    def journals(self) -> dict[int, Path]:
        """Return the journals that there are, by board. Raises RunError: there is none."""
        found = {board: self.journal(board) for board in range(self.boards) if self.journal(board).is_file()}
        if not found:
            mend = f"record them with `gossamer fleet watch --record`, or read board N's partition into N/{JOURNAL}"
            raise RunError("has no journals", str(self.path), mend)
        return found
