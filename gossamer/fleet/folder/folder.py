"""Keep a fleet in a folder as its boards have it, whatever becomes of its file and traces.

fleet.json       format, how many boards there are, the overrides, the version of Gossamer that built the image;
                 what the rule file says of [policy], if there is one;
                 the numbers in the boards' frames and journals, if they do not count from 0
fleet-file.toml  the fleet's file
NAME.py          its rule files, if it has any; reading a folder never runs them
backbone.tflite  the model of its front end, if it has one
measured.toml    the figures of `fleet.trial.measured`, if it is set
experiment.bin   the image
fleet.key        of `fleet build` alone
N/journal.bin    of board N
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final, Self

from gossamer import __version__
from gossamer.errors import RunError
from gossamer.experiment.own_rules import complete_copy
from gossamer.fleet.config.defaults import stated_overrides
from gossamer.fleet.config.fleet import Fleet, load_stored_fleet
from gossamer.fleet.config.front import STORED_BACKBONE
from gossamer.fleet.config.trial import STORED_MEASUREMENTS
from gossamer.fleet.esp_idf.cmake import OUT
from gossamer.fleet.folder.sample_privacy import ignore_samples
from gossamer.fleet.image.frozen import network_with
from gossamer.fleet.image.image import data_key, fleet_words
from gossamer.spec.errors import MalformedError
from gossamer.spec.image import parse_image
from gossamer.spec.nn import Network
from gossamer.util.files import write_together
from gossamer.util.formats import check_format
from gossamer.util.keys import read_key

FORMAT: Final = 2  # in format 1, a section [policy] without `bits` meant 32 bits
KEY, JOURNAL = "fleet.key", "journal.bin"
FLEET_FILE: Final = "fleet-file.toml"
_INFO, _IMAGE = "fleet.json", "experiment.bin"
_GIVE: Final = "name the folder that `gossamer fleet build`, `try` or `watch` wrote"
_FIND_KEY: Final = "git ignores it, so restore it from a backup, or name the folder that `gossamer fleet build` wrote"


def is_fleet_folder(path: Path) -> bool:
    """Tell whether a folder holds a fleet."""
    return (path / _INFO).is_file()


def read_fleet_key(folder: Path, fix: str = _FIND_KEY) -> bytes:
    """Return the key [32] that a folder's boards share. Raises RunError, which suggests `fix`."""
    return read_key(folder / KEY, fix, "the secret key that the fleet's boards share")


def check_boards(fleet: Fleet, boards: int) -> None:
    """Raise RunError if a link names a board that does not exist."""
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
    ids: tuple[int, ...] = ()  # The boards' numbers in frames and journals, if those are not their positions.
    built_by: str | None = __version__  # The release of Gossamer that built the image; None before 0.36.0.

    @property
    def network(self) -> Network:
        """The boards' layers, with the values of the frozen ones."""
        return network_with(self.fleet.rules.network, parse_image(self.image).given)

    @classmethod
    def write(
        cls,
        path: Path,
        fleet: Fleet,
        image: bytes,
        boards: int,
        ids: Sequence[int] = (),
        built_by: str | None = __version__,
    ) -> Self:
        """Write into a folder that is there. Raises OSError."""
        folder = cls(path, fleet, image, boards, tuple(ids), built_by)
        ignore_samples(path, [image])
        write_together(path, folder.files())
        return folder

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read a folder, without running its rule file. Raises RunError, ExperimentError, OSError."""
        if not is_fleet_folder(path):
            built = (path.parent if path.is_file() else path) / OUT
            raise RunError("is not a fleet folder", str(path), f"name {built}" if is_fleet_folder(built) else _GIVE)
        try:
            info = json.loads((path / _INFO).read_text("utf-8"))
            check_format(info["format"], FORMAT, path / _INFO)
            boards, overrides = int(info["boards"]), [str(text) for text in info["set"]]
            built_by = str(info["gossamer"]) if "gossamer" in info else None
            known, of_schedule = dict(info.get("policy", {})), dict(info.get("schedule", {}))
            ids = tuple(map(int, info.get("ids", ())))
            if ids and len(ids) != boards:
                raise ValueError(f"it has {len(ids)} ids for {boards} boards")
        except (ValueError, TypeError, KeyError) as error:
            raise RunError(f"is damaged: {error}", str(path / _INFO), "restore it") from error
        if missing := [name for name in (FLEET_FILE, _IMAGE) if not (path / name).is_file()]:
            raise RunError(f"has no {missing[0]}", str(path), "restore it from a copy of the folder")
        image = (path / _IMAGE).read_bytes()
        try:
            fleet_words(image)
        except MalformedError as error:
            mend = "restore it, or use the gossamer that wrote it"
            raise RunError(f"is not a fleet image: {error}", str(path / _IMAGE), mend) from error
        config = parse_image(image).config
        known["fifo"] = config["fifo"]
        fleet = load_stored_fleet(path / FLEET_FILE, overrides, known)
        if info["format"] == 1 and fleet.rules.policy.bits != config["bits"]:
            fleet = load_stored_fleet(path / FLEET_FILE, [*overrides, f"policy.bits={config['bits']}"], known)
        rules = fleet.rules.model_copy(update={"schedule": fleet.rules.schedule.model_copy(update=of_schedule)})
        return cls(
            path,
            replace(fleet, rules=rules, rules_label=int(config.get("rules_hash", 0))),
            image,
            boards,
            ids,
            built_by,
        )

    def files(self) -> dict[str, bytes]:
        """Return the contents of the files by name; the one that marks the folder comes last. Raises OSError."""
        files = {FLEET_FILE: self.fleet.path.read_bytes(), _IMAGE: self.image}
        overrides = [*stated_overrides(self.fleet.unstated), *self.fleet.overrides]
        info: dict[str, Any] = {"format": FORMAT, "boards": self.boards, "set": overrides}
        if self.built_by is not None:
            info["gossamer"] = self.built_by
        if self.ids:
            info["ids"] = self.ids
        if (backbone := self.fleet.own.front.file) is not None:
            files[STORED_BACKBONE] = backbone.path.read_bytes()
        if (measured := self.fleet.own.trial.measured) is not None:
            files[STORED_MEASUREMENTS] = measured.dumps().encode()
        if (rule_file := self.fleet.rule_file) is not None:
            if rule_file.exists():  # format 1 kept no copy
                files[rule_file.name] = complete_copy(self.fleet.rules.policy, rule_file)
            policy = self.fleet.rules.policy
            info["policy"] = policy.model_dump(exclude={"name", "fifo", *policy.unused()}, exclude_none=True)
        if (schedule_file := self.fleet.schedule_file) is not None:
            files[schedule_file.name] = complete_copy(self.fleet.rules.schedule, schedule_file)
            info["schedule"] = self.fleet.rules.schedule.model_dump(include={"hash"})
        return {**files, _INFO: f"{json.dumps(info)}\n".encode()}

    def changed(self, overrides: Sequence[str]) -> Fleet:
        """Return the fleet with more overrides; no rule file is run. Raises ExperimentError."""
        return load_stored_fleet(self.path / FLEET_FILE, [*self.fleet.overrides, *overrides])

    def key(self) -> bytes:
        """Return the key of the boards' frames. Raises RunError."""
        return data_key(self.image, read_fleet_key(self.path))

    def id_of(self, board: int) -> int:
        """Return the number that the board at a position has in frames and journals."""
        return self.ids[board] if self.ids else board

    def position_of(self, number: int) -> int:
        """Return the position of the board that has a number in frames and journals."""
        return self.ids.index(number) if number in self.ids else number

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
