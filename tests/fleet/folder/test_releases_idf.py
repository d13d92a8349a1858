"""Boards under ESP-IDF's stubs take a release from `gossamer fleet update` at a real broker, and over ESP-NOW."""

from __future__ import annotations

import re
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.firmware.build import places_of, table_of
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.replay.replay import replay
from gossamer.link.broker import LocalBroker
from tests.fleet.flashing import Chip, plugged, table_bytes
from tests.fleet.releasing import needs_mbedtls
from tests.fleet.sensors import write_fleet
from tests.hil.idf.nodes import EXPERIMENT_AT, IDENTITY_AT, RESTARTED, Board
from tests.hil.idf.project import RADIO, SERIAL, build
from tests.link.test_mqtt import needs_mosquitto, until

pytestmark = [pytest.mark.long, needs_mbedtls]

KNOWS = "40 of 40 right"


def write_flash(board: Board, offset: int, file: Path) -> None:
    with (board.folder / "flash.bin").open("r+b") as flash:
        flash.seek(offset)
        flash.write(file.read_bytes())


class Home:
    """Hold two boards that were flashed with release 1, and the folder, which has release 2 by now."""

    def __init__(self, folder: Path, changes: dict[str, str]) -> None:
        self.out = folder / "out"
        words = ["fleet", "build", str(write_fleet(folder / "fleet", 20, ())), "-o", str(self.out)]
        words += ["--set=fleet.round_every_s=1", "--set=link.mtu_bytes=128"]
        assert main(words) == 0
        program = build(folder, changes, Path(__file__).parents[1] / "features.c", "-DGS_HAS_PSA", "-lmbedcrypto")
        image = (self.out / "experiment.bin").read_bytes()
        self.boards = [Board(folder, program, number, image, bytes(32), table_of(4)) for number in range(2)]
        for board in self.boards:
            write_flash(board, IDENTITY_AT, self.out / f"identity-{board.node}.bin")
        assert main([*words, "--set=train.lr=0.04"]) == 0

    @contextmanager
    def powered(self, **environment: str) -> Iterator[None]:
        """Start boards again whenever they restart. Board 0 is taught in its first life only."""
        is_over = threading.Event()

        def keep_running(board: Board) -> None:
            assert board.process is not None
            while not is_over.wait(0.05):
                if board.process.poll() == RESTARTED:
                    board.start(environment)

        with ExitStack() as stack:
            for board in self.boards:
                board.start(environment | ({} if board.node or board.log.exists() else {"TEACHES": "1"}))
                stack.callback(board.cut)
                (keeper := threading.Thread(target=keep_running, args=[board])).start()
                stack.callback(keeper.join)
            stack.callback(is_over.set)
            yield

    def wait_until_all_know(self, after: str) -> None:
        until(lambda: all(KNOWS in board.said.partition(after)[2] for board in self.boards), 150)


class OnCable(Chip):
    """Be a board's bootloader. A restart runs the firmware on what was written, and passes its log on."""

    def __init__(self, board: Board) -> None:
        super().__init__(board.folder / "port", board.node)
        self._board, self._file = board, board.folder / "flash.bin"
        self.flash = bytearray(self._file.read_bytes())
        self.put(0x8000, table_bytes([(name, *place) for name, place in places_of(table_of(4)).items()]))

    def restart(self) -> None:
        board, environment = self._board, {"STUB_AIR": str(self._file.parents[1] / "air")}
        self._file.write_bytes(self.flash)
        begin = len(board.said) if board.log.exists() else 0

        def has_started() -> bool:
            if board.process is None or board.process.poll() is not None:
                board.start(environment)
            return "runs" in board.said[begin:] and "other 255" in board.said[begin:]

        until(has_started, 60)
        board.cut()
        self.flash = bytearray(self._file.read_bytes())
        self.log = re.sub(r"(?m)^(\w) \((\w+)\)", r"\1 (0) \2:", board.said[begin:])[-3000:]  # as ESP-IDF logs
        super().restart()


@needs_mosquitto
def test_a_release_goes_through_a_broker(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    home = Home(tmp_path, {})
    with LocalBroker(tmp_path / "broker.log") as broker:
        for board in home.boards:
            board.tell(wifi_ssid="a network", broker_uri=str(broker.address), run="shaker")
        words = ["fleet", "update", str(home.out), "--broker", str(broker.address)]
        assert main(words) == 2 and "no board of this fleet is online" in capfd.readouterr().err
        with home.powered():
            home.wait_until_all_know("running release 1; the second half is free")
            assert main([*words, "--node", "0"]) == 0
            first, second, last = capfd.readouterr().out.splitlines()
            assert first.startswith("board 0  release 2") and "weights and samples kept" in first and "before" in first
            assert second.startswith("board 1  release 2") and last == "all boards run release 2"
            assert main([*words, "--to", "1"]) == 0 and "all boards run release 3" in capfd.readouterr().out
            home.wait_until_all_know("running release 3; the second half is free")
    begin, length = places_of(table_of(4))["journal"]
    for board in home.boards:
        assert board.said.count("new image: the weights are kept") == 2
        (home.out / str(board.node)).mkdir()
        journal = (board.folder / "flash.bin").read_bytes()[begin : begin + length]
        (home.out / f"{board.node}/journal.bin").write_bytes(journal)
    assert [(found.difference, found.foreign) for found in replay(FleetFolder.read(home.out))] == [(None, 0)] * 2


def test_a_release_goes_from_board_to_board_over_esp_now(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "air").mkdir()
    home = Home(tmp_path, {**SERIAL, **RADIO})
    with plugged(OnCable(home.boards[1]), OnCable(home.boards[0])) as ports:
        assert main(["fleet", "update", str(home.out), "--cable", "--node", "0", *ports]) == 0
    assert "board 0 runs release 2" in capfd.readouterr().out and "shaken is class 1, other 255" in home.boards[0].said
    halves = [(board.folder / "flash.bin").read_bytes()[EXPERIMENT_AT + 0x80000 :][:4] for board in home.boards]
    assert halves == [b"GREL", b"\xff" * 4]
    with home.powered(STUB_AIR=str(tmp_path / "air")):
        until(lambda: all("running release 2; the first half" in board.said for board in home.boards), 150)
    assert "receiving a release" in home.boards[1].said
