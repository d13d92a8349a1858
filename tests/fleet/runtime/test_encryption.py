"""A listener without the key finds no sample or weight in what boards send, and no nonce repeats (SPEC.md 15.14)."""

from __future__ import annotations

import hmac
import shutil
from collections.abc import Iterable
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from gossamer.errors import RunError
from gossamer.fleet.broker import courier
from gossamer.fleet.folder.folder import FleetFolder, read_fleet_key
from gossamer.fleet.folder.releases import signing
from gossamer.fleet.image.image import data_key
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.fleet.replay.fetch import Fetcher
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.constants import HEADER_BYTES, TAG_BYTES, MessageType, Note, OwnerType
from tests.fleet.releasing import Site, build, needs_mbedtls
from tests.fleet.runtime.test_mixed_firmware import (
    BEFORE_ENCRYPTION,
    LEARNERS,
    Mixed,
    build_released,
    write_learner,
)
from tests.fleet.sensors import APP, KEY, notes_of, open_air, write_fleet
from tests.fleet.sharing import ENVELOPE_BYTES, House
from tests.messages import mentions

WINDOW_BYTES = 8
JOURNAL = "fleet.journal=broker"


def listen(air: Air) -> list[bytes]:
    """Return a list that gets every frame that boards send from now on."""
    frames: list[bytes] = []
    owner = air.owner
    air.owner = lambda ms, frame: (frames.append(frame), owner(ms, frame))
    air.fate = lambda frame: frames.append(frame) or [frame]
    return frames


def windows_of(texts: Iterable[bytes]) -> set[bytes]:
    """Return the short runs of bytes in some texts that are too varied to occur by chance."""
    windows = {text[at : at + WINDOW_BYTES] for text in texts for at in range(len(text) - WINDOW_BYTES + 1)}
    return {window for window in windows if len(set(window)) >= 6}


def found_in(frames: Iterable[bytes], secrets: dict[str, list[bytes]]) -> set[str]:
    overheard = windows_of(frames)
    return {name for name, texts in secrets.items() if overheard & windows_of(texts)}


def nonce_of(frame: bytes) -> bytes:
    return frame[4:6] + frame[HEADER_BYTES + 1 : HEADER_BYTES + ENVELOPE_BYTES]


def encrypted(frames: Iterable[bytes]) -> list[bytes]:
    return [frame for frame in frames if frame[1] not in (MessageType.HELLO, MessageType.RESUME)]


def decrypt(frames: Iterable[bytes], tag_key: bytes) -> list[bytes]:
    """Decrypt as the specification says. Raises InvalidTag for a frame that should be encrypted, but is not."""
    cipher = AESGCM(hmac.digest(tag_key, b"seal", "sha256"))
    return [
        cipher.decrypt(nonce_of(frame), frame[HEADER_BYTES + ENVELOPE_BYTES : -TAG_BYTES], frame[1:2] + frame[6:8])
        for frame in encrypted(frames)
    ]


def learn_and_fetch(air: Air, key: bytes) -> tuple[list[bytes], dict[str, list[bytes]]]:
    """Return all frames of a fleet that learns and is asked for its weights, and what its flash says they hold."""
    fetcher = Fetcher(key, {0, 1})
    air.owner = fetcher.hear
    air.step_ms = 100
    frames = listen(air)
    list(air.run(60_000))
    air.replies = fetcher.tick
    list(air.run(65_000))
    folders = [board.folder for board in air.boards]
    received = [frame for folder in folders for frame in notes_of(folder, Note.FRAME)]
    secrets = {
        "samples": [note[SAMPLE.size :] for folder in folders for note in notes_of(folder, Note.SAMPLE)],
        "shared weights": [frame[HEADER_BYTES:-TAG_BYTES] for frame in received],
        "fetched weights": [answer.weights.tobytes() for answer in fetcher.answers.values()],
    }
    return frames, secrets


SECRETS = {
    "periodic": {"samples", "shared weights", "fetched weights"},
    "bursts": {"samples", "shared weights", "fetched weights"},
    "means": {"samples", "shared weights", "fetched weights"},
    "examples": {"samples", "fetched weights"},
    "anomaly": {"samples", "fetched weights"},
}


@pytest.mark.parametrize("learner", LEARNERS)
def test_only_a_holder_of_the_key_finds_samples_and_weights(learner: str, tmp_path: Path) -> None:
    file, options = write_learner(tmp_path / "fleet", learner, 60, (0, 1))
    if learner == "examples":
        options += ("fleet.background=quiet",)  # With one class, all weights would be 0.
    with open_air(file, tmp_path / "run", *options, JOURNAL) as air:
        key = data_key(FleetFolder.read(tmp_path / "run").image, KEY)
        frames, secrets = learn_and_fetch(air, key)
    assert found_in(frames, secrets) == set()
    assert found_in(decrypt(frames, key), secrets) == SECRETS[learner]


@pytest.mark.long
@pytest.mark.parametrize("learner", ["periodic", "anomaly"])
def test_the_same_listener_finds_them_with_earlier_firmware(learner: str, tmp_path: Path) -> None:
    released = build_released(BEFORE_ENCRYPTION, tmp_path, APP)
    file, options = write_learner(tmp_path / "fleet", learner, 60, (0, 1))
    with Mixed(released, {0, 1}, file, tmp_path / "run", *options, JOURNAL) as air:
        frames, secrets = learn_and_fetch(air, data_key(air.image, KEY))
    assert found_in(frames, secrets) == SECRETS[learner]


@pytest.mark.parametrize("mtu_bytes", [64, 242])
def test_a_periodic_network_fills_its_frames_and_merges_them(mtu_bytes: int, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 40, (0, 1))
    with open_air(file, tmp_path / "run", f"link.mtu_bytes={mtu_bytes}", "policy.name=dpsgd", "policy.bits=32") as air:
        frames = listen(air)
        list(air.run(40_000))
    assert max(len(frame) for frame in frames if frame[1] == MessageType.SEGMENT) == mtu_bytes + 27
    assert max(map(len, notes_of(air.boards[1].folder, Note.FRAME))) == mtu_bytes


def test_a_greeting_shows_no_digest_that_the_samples_alone_decide(tmp_path: Path) -> None:
    """With a CRC there, a listener could work out a short row."""
    file, _ = write_learner(tmp_path / "fleet", "examples", 30, (0,))
    digests = []
    for key in KEY, KEY[::-1]:
        air = open_air(file, tmp_path / key.hex())
        air._key = key
        air.set_ids(())
        with air:
            frames = listen(air)
            list(air.run(35_000))
        last = {frame[4]: frame[HEADER_BYTES + 34 :][:4] for frame in frames if frame[1] == MessageType.HELLO}
        assert last[0] == last[1]
        digests.append(last[0])
    assert digests[0] != digests[1]


# --- releases ---------------------------------------------------------------------------------------------------------


def send_release(site: Site) -> tuple[list[bytes], list[bytes]]:
    """Update two boards while board 2 is off. Return the frames of the owner, and those that then update board 2."""
    from_owner = []
    tick = courier.Courier.tick

    def tap(self: courier.Courier, ms: int) -> list[tuple[int, bytes]]:
        due = tick(self, ms)
        from_owner.extend(frame for _, frame in due)
        return due

    with site.switched_on(5000), pytest.MonkeyPatch.context() as patch:
        patch.setattr(courier.Courier, "tick", tap)
        site.air.stop(site.air.boards[2])
        del site.heres[2]
        build(site.file, site.out, "train.lr=0.04")
        with pytest.raises(RunError, match="missing on 1 board"):
            site.update(timeout_s=5)
        frames = listen(site.air)
        site.air.start(site.air.boards[2])
        site.run(30_000)
        assert site.running() == [2, 2, 2]
    return from_owner, [frame for frame in frames if frame[1] == OwnerType.RELEASE]


@pytest.fixture
def site(tmp_path: Path) -> Site:
    file = write_fleet(tmp_path / "fleet", 20, (), boards=3)
    build(file, tmp_path / "out", boards=3)
    return Site(file, tmp_path / "out")


@pytest.mark.long
@needs_mbedtls
def test_only_a_holder_of_the_key_reads_a_release(site: Site) -> None:
    key = hmac.digest(read_fleet_key(site.out), b"release", "sha256")
    for frames in send_release(site):
        image = FleetFolder.read(site.out).image
        assert found_in(frames, {"image": [image]}) == set()
        pieces = {message[2:6][::-1]: message[6:] for message in decrypt(frames, key) if message[:2] == b"\3\0"}
        assert b"".join(pieces[offset] for offset in sorted(pieces)) == image
        assert max(map(len, frames)) <= 242, "one packet of ESP-NOW"
        assert len(set(map(nonce_of, frames))) == len(frames)


@pytest.mark.long
@needs_mbedtls
class TestEarlierFirmware:
    @pytest.fixture
    def older(self, site: Site, tmp_path: Path) -> Site:
        site.air._program = build_released(BEFORE_ENCRYPTION, tmp_path, APP, takes_releases=True)
        return site

    @staticmethod
    def stop_encrypting(monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(courier, "seal", lambda type_, src, dst, message, key: message)
        monkeypatch.setattr(courier, "unseal", lambda frame, key: bytes(frame.payload))
        monkeypatch.setattr(courier, "HERE_VERSION", 1)
        monkeypatch.setattr(courier, "RELEASE_PIECE_BYTES", 192)

    def test_it_is_sent_nothing_and_its_owner_is_told_to_flash_it(self, older: Site) -> None:
        lines = []
        with older.switched_on(5000), pytest.raises(RunError, match="missing on 3 boards"):
            build(older.file, older.out, "train.lr=0.04")
            older.update(lines, timeout_s=5)
        assert len(lines) == 3 and all(mentions(line, "fleet flash") for line in lines)

    def test_it_takes_no_new_ticket_and_so_cannot_pass_a_release_on(self, older: Site, monkeypatch) -> None:
        self.stop_encrypting(monkeypatch)
        with older.switched_on(5000), pytest.raises(RunError):
            build(older.file, older.out, "train.lr=0.04")
            older.update(timeout_s=5)
        assert older.running() == [1, 1, 1]

    def test_the_same_listener_finds_its_releases_which_a_new_program_keeps(self, older: Site, monkeypatch) -> None:
        self.stop_encrypting(monkeypatch)
        monkeypatch.setattr(signing, "RELEASE_VERSION", 1)
        for frames in send_release(older):
            assert found_in(frames, {"image": [FleetFolder.read(older.out).image]}) == {"image"}
        older.air._program = build_board(APP, takes_releases=True)
        older.heres.clear()
        with older.switched_on(5000):
            assert older.running() == [2, 2, 2]


# --- nonces -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("learner", ["periodic", "bursts", "examples", "anomaly"])
def test_no_nonce_repeats_after_a_restart_a_restored_backup_or_an_erased_flash(learner: str, tmp_path: Path) -> None:
    file, options = write_learner(tmp_path / "fleet", learner, 60, (0, 1))
    with open_air(file, tmp_path / "run", *options, JOURNAL) as air:
        board, backup = air.boards[0], tmp_path / "backup.bin"
        flash = board.folder / "flash.bin"
        frames = listen(air)
        starts = []

        def run_and_stop() -> None:
            list(air.run(air.ms + 8000))
            air.stop(board)
            starts.append([nonce_of(frame)[2:] for frame in encrypted(frames) if frame[4] == 0])
            frames.clear()

        run_and_stop()
        shutil.copy(flash, backup)
        board.starts -= 1  # The next start draws the same random number.
        for change in lambda: None, lambda: shutil.copy(backup, flash), flash.unlink:
            change()
            air.start(board)
            run_and_stop()
    first, restarted, restored, erased = ([(nonce[:6], nonce[6:]) for nonce in start] for start in starts)
    assert first[0][0] == restarted[0][0], "only the counters differ"
    assert restored[0][1] == restarted[0][1] and erased[0][1] == first[0][1], "only the random numbers differ"
    assert len({*first, *restarted, *restored, *erased}) == sum(map(len, starts))


@pytest.mark.parametrize("learner", ["network", "examples"])
def test_reserved_counters_outlast_their_sector(learner: str, tmp_path: Path) -> None:
    house = House(tmp_path, learner, sanitize=False)
    house.say("sectors", 4)
    house.build("fleet.keep=20", JOURNAL)
    house.say("tap", int(OwnerType.JOURNAL))
    house.on(0)
    for lesson in range(700):  # They fill the four sectors more than once.
        house.teach(0, lesson % 2)
    house.on(0)
    house.run(100)
    house.close()
    frames = [bytes.fromhex(line.split()[1]) for line in house.logs[65535] if line.startswith("frame ")]
    counters = [int.from_bytes(nonce_of(frame)[8:], "little") for frame in frames]
    assert counters == sorted(set(counters)) and counters[-1] > 4096
