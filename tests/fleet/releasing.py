"""A fleet that takes releases, as processes in virtual time; the air stands in for the broker."""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import pytest

from gossamer.fleet.broker.courier import Courier
from gossamer.fleet.broker.rollout import Plan, Rollout
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.build import build_folder
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.constants import Learner, MessageType
from tests.fleet.sensors import APP

HALF = 0x80000
needs_mbedtls = pytest.mark.skipif(not Path("/usr/include/psa/crypto.h").exists(), reason="libmbedtls-dev is missing")


def build(file: Path, out: Path, *overrides: str, boards: int | None = None, new_key: bool = False) -> str:
    fleet = load_fleet(file, overrides)
    return "\n".join(build_folder(fleet, out, boards, None, replace=True, rescale=False, new_key=new_key))


class Site:
    """Hold boards that were flashed from a folder. Their journals go there, too."""

    def __init__(self, file: Path, out: Path, sources: Sequence[Path] = (), learner: Learner | None = None) -> None:
        self.file, self.out = file, out
        built = FleetFolder.read(out)
        sources = [Path(__file__).with_name("power_cuts.c"), *sources]
        learner = built.fleet.kind if learner is None else learner
        program = build_board(APP, sources, takes_releases=True, learner=learner)
        traces = list(read_recordings(load_fleet(file), None, print).values())[: built.boards]
        self.air = Air(program, built.image, bytes(32), traces, out)
        for board in self.air.boards:
            (board.folder / "identity.bin").write_bytes((out / f"identity-{board.number}.bin").read_bytes())
        self.heres: dict[int, bytes] = {}  # the last of each board, as a broker retains them
        self.said: list[str] = []
        self.air.owner = self._retain

    def _retain(self, ms: int, frame: bytes) -> None:
        if frame[1] == MessageType.HELLO:
            self.heres[frame[4]] = frame

    def run(self, ms: int) -> None:
        events = self.air.run(self.air.ms + ms)
        self.said += [f"{event.board}: {event.values[0]}" for event in events if event.kind in "TX"]

    def running(self) -> list[int]:
        """Return the release that each board named last."""
        return [struct.unpack_from("<I", self.heres[board], 22 + 30)[0] for board in sorted(self.heres)]

    def converse(self, courier: Courier, is_done: Callable[[], bool]) -> None:
        self.air.owner = lambda ms, frame: (self._retain(ms, frame), courier.hear(ms, frame))
        for board, frame in self.heres.items():
            if self.air.boards[board].process is not None:
                courier.hear(self.air.ms, frame)
        try:
            while not is_done():
                for board, frame in courier.tick(self.air.ms):
                    self.air.boards[board].coming.append(frame)
                self.run(250)
        finally:
            self.air.owner = self._retain

    def update(self, lines: list[str] | None = None, **options: object) -> list[str]:
        """Do what `gossamer fleet update` does; `lines` gets what it prints, also if it fails."""
        lines = [] if lines is None else lines
        for line in Rollout(FleetFolder.read(self.out), Plan(**options)).run(self.converse):  # type: ignore[arg-type]
            lines.append(line)
        return lines

    @contextmanager
    def switched_on(self, ms: int) -> Iterator[Site]:
        with self.air:
            self.run(ms)
            yield self
