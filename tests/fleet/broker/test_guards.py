"""`fleet try` and `fleet watch` when something is in their way."""

from __future__ import annotations

import errno
import os
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import NoReturn

import pytest

from gossamer import record
from gossamer.cli import fleet_try, main
from gossamer.fleet.broker.watch import watching
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.trial import trial as trying
from gossamer.fleet.twin import boards
from gossamer.link.broker import LocalBroker
from gossamer.link.mqtt import Client
from gossamer.spec.constants import COORDINATOR, MessageType
from gossamer.spec.wire import Frame, pack_frame
from tests.fleet.broker.test_owner import built_in, carry
from tests.fleet.sensors import open_air, write_fleet
from tests.link.test_mqtt import needs_mosquitto
from tests.messages import mentions

pytestmark = pytest.mark.long

GOSSAMER = [sys.executable, "-c", "from gossamer.cli import main; raise SystemExit(main())"]


def try_words(folder: Path, count: int = 2) -> list[str]:
    file = write_fleet(folder / "fleet", 12, (0,), count)
    return ["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(folder / "out")]


def test_a_second_try_leaves_a_running_one_alone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    words = [*try_words(tmp_path), "--set=fleet.round_every_s=3"]
    codes: list[int] = []

    def start_another(*_: object) -> None:
        monkeypatch.setattr(fleet_try, "_tell", lambda *_: None)
        if not codes:
            codes.append(main(words))

    monkeypatch.setattr(fleet_try, "_tell", start_another)
    assert main(words) == 0 and codes == [2]
    assert mentions(capfd.readouterr().err, "fleet try", "running")
    assert main(["fleet", "replay", str(tmp_path / "out")]) == main(words) == 0


@pytest.mark.parametrize("inner", ["", "flashed"])
def test_try_never_deletes_a_key(inner: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    words, key = try_words(tmp_path), tmp_path / "out" / inner / "fleet.key"
    assert main(words) == 0
    key.parent.mkdir(exist_ok=True)
    key.write_text("ab" * 32)
    before = sorted(tmp_path.rglob("*"))
    assert main(words) == 2 and "holds a fleet's key" in capfd.readouterr().err
    assert sorted(tmp_path.rglob("*")) == before


def test_try_fails_if_no_board_starts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    words = try_words(tmp_path)
    (tmp_path / "idle.c").write_text("void app_main(void) {}\n")
    assert main([*words, "--app", str(tmp_path / "idle.c")]) == 2
    assert "no board started within 11.98 s; call gossamer_start" in capfd.readouterr().err

    def damaged(program: Path, image: bytes, *rest: object) -> boards.Air:
        return boards.Air(program, image[:-1] + bytes([image[-1] ^ 1]), *rest)  # type: ignore[arg-type]

    monkeypatch.setattr(trying, "Air", damaged)
    assert main(words) == 2
    assert "board 0 does not start: " in capfd.readouterr().err


@pytest.mark.parametrize(
    ("owner", "name", "place"), [(record, "write_whole", "out/experiment.toml"), (boards, "append_pieces", "out")]
)
def test_a_full_disk_is_named_and_leaves_a_usable_folder(
    owner: object, name: str, place: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    def fail(*_: object, **__: object) -> NoReturn:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    words = try_words(tmp_path)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(owner, name, fail)
        assert main(words) == 2
    said = capfd.readouterr().err
    assert mentions(said, f"{tmp_path / place}", "No space left") and "resume" not in said
    assert main(words) == 0


def test_a_record_that_cannot_be_written_gets_a_fix_that_fleets_have(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    def fail(*_: object, **__: object) -> NoReturn:
        raise OSError(errno.EROFS, os.strerror(errno.EROFS))

    monkeypatch.setattr(record, "write_whole", fail)
    assert main(try_words(tmp_path)) == 2
    said = capfd.readouterr().err
    assert mentions(said, "experiment.toml", os.strerror(errno.EROFS), "again") and "--resume" not in said


@pytest.mark.parametrize(("limit", "code"), [("-Sn", 0), ("-n", 2)])
def test_the_limit_of_open_files_is_raised_or_named(limit: str, code: int, tmp_path: Path) -> None:
    words = [*GOSSAMER, *try_words(tmp_path, 20), "--seconds=1"]
    boards.build_board(tmp_path / "fleet/main.c")
    done = subprocess.run(["sh", "-c", f'ulimit {limit} 32; exec "$@"', "-", *words], capture_output=True, text=True)
    assert done.returncode == code, done.stderr
    assert (mentions(done.stderr, "limit of 32", "ulimit -n 104")) == bool(code)


def test_watch_ignores_replays_and_false_farewells(tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 40, (0, 1))
    frames: list[bytes] = []
    said: list[str] = []

    def keep(frame: bytes) -> bool:
        frames.append(frame)
        return False

    with (
        open_air(file, tmp_path, "fleet.round_every_s=2", "fleet.journal=broker") as air,
        watching(*built_in(tmp_path), tmp_path / "watch", "watch") as watcher,
    ):
        watcher.records, watcher.say = True, lambda board, text: said.append(f"{board} {text}")
        carry(air, watcher, 15_000, keep)
        air.stop(air.boards[0])
        air.start(air.boards[0])
        carry(air, watcher, 20_000, keep)
        assert any(text.startswith("0 started again") for text in said)

        air.stop(air.boards[1])
        for board in (0, 1):
            watcher.doubt(board, air.ms)
        carry(air, watcher, 30_000, keep)
        assert [text for text in said if "left" in text] == ["1 has left"]

        before = list(said), (tmp_path / "watch/1/journal.bin").read_bytes()
        assert all(watcher.hear(air.ms, frame) for frame in frames)
        assert (said, (tmp_path / "watch/1/journal.bin").read_bytes()) == before and list(watcher.there) == [0]

    with watching(*built_in(tmp_path), tmp_path / "later", "watch") as watcher:
        said.clear()
        watcher.say = lambda board, text: said.append(text)
        own = [frame for frame in frames if frame[4] == 1]
        retained = max(at for at, frame in enumerate(own) if frame[1] == MessageType.HELLO)
        for frame in (own[retained], *own[:retained]):
            watcher.hear(0, frame)
        assert len(said) == 1 and said[0].startswith("is there")


@needs_mosquitto
@pytest.mark.realtime
def test_watch_passes_over_noise_and_ends_cleanly_at_sigterm(tmp_path: Path) -> None:
    assert main(["fleet", "build", str(write_fleet(tmp_path / "fleet", 12, ())), "-o", str(tmp_path / "out")]) == 0
    name = FleetFolder.read(tmp_path / "out").fleet.name
    stranger = pack_frame(Frame(MessageType.HELLO, 1, COORDINATOR, 0, 1, bytes(40)), bytes(32))
    with LocalBroker(tmp_path / "broker.log") as broker:
        with closing(Client(broker.address, name, "test", probe_bytes=None, standing=True)) as client:
            client.leave(f"{client.prefix}/here/0", b"hello")
            client.leave(f"{client.prefix}/here/1", stranger)
        words = [*GOSSAMER, "fleet", "watch", "out", "--broker", str(broker.address), "--seconds=60"]
        with subprocess.Popen(words, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as watch:
            assert watch.stdout is not None and watch.stdout.readline().startswith("watching 2 boards")
            assert "board 1  has a different key or model" in watch.stdout.readline()
            watch.send_signal(signal.SIGTERM)
            assert (watch.stdout.read(), watch.wait()) == ("0 of 2 boards are online\n", 0)
