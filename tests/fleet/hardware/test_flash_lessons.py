"""`gossamer fleet flash` loses no lesson unasked, and takes no board for another fleet's.

The boards' flash is read and written directly, which is much faster than through esptool; test_flash.py does that.
"""

from __future__ import annotations

import shutil
import struct
import tarfile
import tomllib
import zlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from gossamer.cli import fleet_owner, main
from gossamer.errors import RunError
from gossamer.fleet.hardware import command
from gossamer.hil import Port
from gossamer.hil.idf import contents
from gossamer.hil.idf.sectors import Sectors
from gossamer.toolchain import pack_identity
from tests.fleet.firmware.test_build import git_would_add
from tests.fleet.flashing import BARE_NODE, CHECKPOINTS, IDENTITY, IMAGE, NVS, SAMPLES, install_idf, table_bytes
from tests.fleet.sensors import write_fleet
from tests.messages import mentions

ROOT = Path(__file__).parents[3]
MAC = "34:85:18:00:00:01"
SECTOR, TABLE, JOURNAL, TAG = 4096, 0x8000, 0x80000, 0xFF000
ERASED = b"\xff" * SECTOR
WASHER, DRYER = "washer/fleet.toml", "dryer/fleet.toml"
OUT = Path("washer/out")
NETWORK = "--wifi=home", "--broker=mqtt://broker.example"
long = pytest.mark.long


def log_sector(sequence: int) -> bytes:
    head = struct.pack("<4sI", b"GLOG", sequence)
    return (head + struct.pack("<I", zlib.crc32(head))).ljust(SECTOR, bytes([sequence]))


def checkpoint(length: int) -> bytes:
    head = struct.pack("<4s6I", b"GKCP", 1, 0, length, zlib.crc32(b"w" * length), 2 * SECTOR, 0)
    return head + struct.pack("<I", zlib.crc32(head)) + b"w" * length


LESSONS = b"".join(log_sector(sequence) for sequence in (1, 2, 3, 4))
WEIGHTS = checkpoint(5000)


@dataclass
class Board:
    """The one connected board. A write to the address `cut_at` erases its sector, and then fails."""

    capfd: pytest.CaptureFixture[str]
    flash: bytearray = field(default_factory=lambda: bytearray(ERASED * 1024))
    cut_at: int | None = None

    def put(self, at: int, data: bytes) -> None:
        self.flash[at : at + len(data)] = data

    def survey(self, port: Port, regions: Sequence[tuple[int, int]]) -> tuple[dict[str, Any], list[bytes]]:
        facts = {"mac": MAC, "about": "ESP32-S3", "flash_mb": 8, "psram_mb": 0}
        return facts, [bytes(self.flash[at : at + size]) for at, size in regions]

    def write(self, port: Port, mac: str, parts: Sequence[tuple[int, bytes]], *_: object, starts: bool) -> None:
        for at, data in parts:
            if self.flash.startswith(data, at):  # esptool skips it
                continue
            self.put(at, ERASED * -(-len(data) // SECTOR))
            if at == self.cut_at:
                self.cut_at = None
                raise RunError("the port went away")
            self.put(at, data)

    def run(self, *words: str, code: int = 0) -> str:
        status = main(["fleet", *words])
        said = "".join(self.capfd.readouterr())
        assert status == code, said
        return said

    def teach(self) -> None:
        self.put(SAMPLES, LESSONS)
        self.put(CHECKPOINTS, WEIGHTS)

    def lend(self, program_end: int) -> None:
        """Flash a program with ESP-IDF's default partitions."""
        self.put(TABLE, table_bytes([("nvs", NVS, 0x6000), ("factory", 0x10000, 0x100000)]))
        self.put(0x10000, b"\xe9" * (program_end - 0x10000))

    @property
    def is_taught(self) -> bool:
        return self.flash.startswith(LESSONS, SAMPLES) and self.flash.startswith(WEIGHTS, CHECKPOINTS)


@pytest.fixture
def board(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Board:
    """Return a taught board of the washer's fleet. The dryer's project is a copy from before the first build."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("IDF_PATH", str(install_idf(tmp_path / "idf")))
    monkeypatch.setenv("GOSSAMER_WIFI_PASSWORD", "a password")
    monkeypatch.delenv("IDF_PYTHON_ENV_PATH", raising=False)
    write_fleet(Path("washer"), 10, ()).rename(WASHER)
    Path("washer/CMakeLists.txt").write_text("include(gossamer.cmake)\n")
    shutil.copytree("washer", "dryer")
    connected = Board(capfd)
    monkeypatch.setattr(command, "UsbBench", Mock())
    monkeypatch.setattr(command, "await_start", Mock())
    monkeypatch.setattr(command, "connected", lambda bench, paths: [Port("port")])
    monkeypatch.setattr(command, "write_in_order", connected.write)
    monkeypatch.setattr(contents, "survey_board", connected.survey)
    connected.run("flash", WASHER)
    connected.teach()
    return connected


def sectors_of(data: bytes) -> Sectors:
    return Sectors(0, [data[at : at + 32] for at in range(0, len(data), SECTOR)])


def test_everything_that_the_firmware_has_stored_is_recognized() -> None:
    with tarfile.open(ROOT / "tests/stored/fleet-flash.tar.gz") as archive:
        flash = archive.extractfile("flash/0/flash.bin").read()
    written = {at // SECTOR for at in range(0, len(flash), SECTOR) if flash[at : at + SECTOR] != ERASED}
    assert b"GLOG" in flash and b"GKCP" in flash
    assert sectors_of(flash).in_use == written


@pytest.mark.parametrize(
    ("ring", "is_damaged"),
    [("12....", False), ("78.456", False), ("12x...", False), ("1.3...", True), ("78..56", True), ("12..x.", True)],
)
def test_a_gap_in_the_ring_is_damage(ring: str, is_damaged: bool) -> None:
    others = {".": ERASED, "x": bytes(SECTOR)}
    data = b"".join(others.get(sign) or log_sector(int(sign)) for sign in ring)
    assert sectors_of(data).is_damaged_log == is_damaged


@long
def test_after_a_loan_only_the_other_programs_data_is_erased(board: Board) -> None:
    board.put(JOURNAL, log_sector(1))
    before = bytes(board.flash)
    board.lend(SAMPLES + 1024)
    files = SAMPLES + 2 * SECTOR, JOURNAL + SECTOR, CHECKPOINTS + 2 * SECTOR, NVS
    for at in files:
        board.put(at, ERASED[:100] + b"a file".ljust(SECTOR - 100, b"\0"))
    assert "other firmware" in board.run("flash", WASHER, code=2)
    board.put(IMAGE, ERASED)
    board.cut_at = IMAGE
    said = board.run("flash", WASHER, "--yes", "--json", code=2)
    assert mentions(said, '"keeps_data": false', "not been overwritten")
    assert "keeps what it has learned" not in board.run("flash", WASHER)
    expected = bytearray(before)
    for at in SAMPLES, *files:
        expected[at : at + SECTOR] = ERASED
    assert board.flash[NVS:0x10000] == expected[NVS:0x10000] and board.flash[SAMPLES:] == expected[SAMPLES:]


@long
def test_a_program_that_overwrote_the_identity_leaves_the_number_and_the_weights(board: Board) -> None:
    board.lend(IMAGE + SECTOR)
    assert mentions(board.run("flash", WASHER, "--yes"), "board 0", "no samples left", "which fleet")
    assert not board.flash[SAMPLES:IDENTITY].strip(b"\xff") and board.flash.startswith(WEIGHTS, CHECKPOINTS)


@long
def test_a_loan_to_an_experiment_costs_the_weights_but_no_sample(board: Board) -> None:
    board.put(0, b"\xe9" * 0x20000)
    board.put(IDENTITY, pack_identity(5, 100, bytes(32)).ljust(SECTOR, b"\xff"))
    board.run("flash", WASHER, "--yes")
    assert board.flash.startswith(LESSONS, SAMPLES) and board.flash.startswith(ERASED, CHECKPOINTS)
    assert board.flash.startswith((OUT / "identity-0.bin").read_bytes(), IDENTITY)


@long
@pytest.mark.parametrize("consent", ["--yes", "--replace"])
def test_a_loss_that_an_earlier_build_accepted_needs_consent_at_the_board(consent: str, board: Board) -> None:
    longer = "--set=fleet.front.window=64"
    board.run("build", WASHER, longer, "--replace")
    before = bytes(board.flash)
    assert mentions(board.run("flash", WASHER, longer, code=2), MAC, "will lose", "all its samples", "--yes")
    assert board.flash == before
    board.run("flash", WASHER, longer, consent)
    assert board.flash.startswith((OUT / "experiment.bin").read_bytes(), IMAGE)


@long
def test_an_untaught_board_takes_such_a_build_unasked(board: Board) -> None:
    board.put(SAMPLES, ERASED * 4)
    board.run("build", WASHER, "--set=fleet.front.window=64", "--replace")
    board.run("flash", WASHER, "--set=fleet.front.window=64")


@long
def test_a_node_needs_consent_only_for_the_lessons_of_another_fleet(board: Board) -> None:
    def lend() -> None:
        for at, data in BARE_NODE.items():
            board.put(at, data)

    lend()
    assert "will lose" in board.run("flash", DRYER, code=2)
    board.run("flash", WASHER)
    assert board.flash.startswith(LESSONS, SAMPLES)
    lend()
    board.put(SAMPLES, ERASED * 4)
    board.put(CHECKPOINTS, WEIGHTS)  # A node keeps its own.
    board.run("flash", DRYER)


def lose_keys(board: Board, *more: str) -> None:
    for name in "fleet.key", "owner.key", *more:
        (OUT / name).unlink()
    said = board.run("flash", WASHER, "--yes", code=2)
    assert mentions(said, "secret key", "is missing", f"fleet build {WASHER} --out {OUT} --new-key")
    board.run("build", WASHER, "--out", str(OUT), "--new-key")


@long
@pytest.mark.parametrize(
    "mishap",
    [
        pytest.param(lambda board: None, id="none"),
        pytest.param(lambda board: board.put(TAG, ERASED), id="flashed by 0.5.0"),
        pytest.param(lambda board: board.put(IDENTITY, ERASED), id="interrupted"),
        pytest.param(lose_keys, id="keys lost"),
    ],
)
def test_a_board_that_was_in_a_fleet_with_the_same_image_is_not_taken_back_unasked(
    mishap: Callable[[Board], None], board: Board
) -> None:
    board.run("flash", DRYER, "--yes")
    assert (OUT / "experiment.bin").read_bytes() == Path("dryer/out/experiment.bin").read_bytes()
    board.teach()
    mishap(board)
    assert "another fleet" in board.run("flash", WASHER, code=2) and board.is_taught
    board.run("flash", WASHER, "--yes")
    assert board.flash.startswith(ERASED, SAMPLES)


@long
def test_a_committed_fingerprint_recognizes_boards_after_both_keys_are_lost(board: Board) -> None:
    assert "out/key-fingerprint.txt" in git_would_add(Path("washer"))
    lose_keys(board)
    assert "keeps what it has learned" in board.run("flash", WASHER) and board.is_taught


@long
def test_a_folder_without_fingerprints_gets_them(board: Board) -> None:
    board.put(TAG, ERASED)
    board.run("build", WASHER, "--out", str(OUT), "--new-key")
    recorded = {path: path.read_bytes() for path in OUT.rglob("key-fingerprint.txt")}
    for path in recorded:
        path.unlink()
    assert "keeps what it has learned" in board.run("flash", WASHER) and board.is_taught
    assert {path: path.read_bytes() for path in recorded} == recorded and len(set(recorded.values())) == 2


@long
def test_a_folder_that_lost_its_keys_without_a_fingerprint_asks_and_keeps_the_samples(board: Board) -> None:
    board.put(TAG, ERASED)
    lose_keys(board, "key-fingerprint.txt")
    assert "which fleet" in board.run("flash", WASHER, code=2)
    board.run("flash", WASHER, "--yes")
    assert board.is_taught


@long
def test_a_checkout_with_a_revoked_or_foreign_key_is_told(board: Board) -> None:
    revoked = (OUT / "fleet.key").read_bytes()
    board.run("build", WASHER, "--out", str(OUT), "--new-key")
    (OUT / "fleet.key").write_bytes(revoked)
    assert "revoked" in board.run("flash", WASHER, code=2)
    (OUT / "fleet.key").write_text("ab" * 32)
    assert mentions(board.run("build", WASHER, "--out", str(OUT)).splitlines(), "warning", "is not the key")


@pytest.mark.long
@long(after=1)
@pytest.mark.parametrize("cut_at", [IMAGE, IDENTITY, TABLE])
def test_an_interrupted_board_is_recognized_without_the_register(cut_at: int, board: Board) -> None:
    board.cut_at = cut_at
    board.put(TABLE + 0xBFF, b"\0")  # so that the table is written again
    board.run("flash", WASHER, "--set=train.lr=0.04", code=2)
    (OUT / "register.toml").unlink()
    assert "board 0" in board.run("flash", WASHER, "--set=train.lr=0.04") and board.is_taught


@long
@pytest.mark.parametrize("is_lent", [False, True])
def test_samples_of_unknown_origin_are_neither_cleared_nor_adopted_unasked(is_lent: bool, board: Board) -> None:
    for at in IDENTITY, TAG:  # as an interrupted release 0.5.0 leaves it
        board.put(at, ERASED)
    if is_lent:
        board.lend(SAMPLES)
    assert mentions(board.run("flash", WASHER, code=2), "which fleet", "will keep")
    (OUT / "register.toml").write_text("")
    assert mentions(board.run("flash", WASHER, code=2), "will lose it", f'N = "{MAC}"')
    (OUT / "register.toml").write_text(f'0 = "{MAC}"')
    board.run("flash", WASHER, "--yes")
    assert board.is_taught


@long
@pytest.mark.parametrize("has_tag", [True, False])
def test_another_fleets_samples_are_not_adopted_after_an_interrupted_clearing(has_tag: bool, board: Board) -> None:
    washers_tag = bytes(board.flash[TAG : TAG + SECTOR])
    board.run("flash", DRYER, "--yes")
    board.teach()
    if not has_tag:  # release 0.5.0 has flashed it for the dryer, and left that sector alone
        board.put(TAG, washers_tag)
    board.put(NVS, b"settings")
    board.cut_at = NVS
    assert "is lost" not in board.run("flash", WASHER, "--yes", code=2) and board.is_taught
    assert "another fleet" in board.run("flash", WASHER, "--yes")
    assert board.flash.startswith(ERASED, SAMPLES) and board.flash.startswith(ERASED, CHECKPOINTS)


@long
def test_a_board_without_a_tag_keeps_its_samples_after_a_loan_to_an_experiment(board: Board) -> None:
    board.put(TAG, ERASED)
    board.put(0, b"\xe9" * 0x20000)
    board.put(IDENTITY, pack_identity(5, 100, bytes(32)).ljust(SECTOR, b"\xff"))
    assert "which fleet" in board.run("flash", WASHER, code=2)
    board.run("flash", WASHER, "--yes")
    assert board.flash.startswith(LESSONS, SAMPLES) and board.flash.startswith(ERASED, CHECKPOINTS)


@long
def test_an_outdated_copy_of_the_folder_asks_before_it_brings_back_a_revoked_key(board: Board) -> None:
    shutil.copytree("washer", "copy")
    board.run("build", WASHER, "--out", str(OUT), "--new-key")
    board.run("flash", WASHER)
    before = bytes(board.flash)
    assert mentions(board.run("flash", "copy/fleet.toml", code=2), "another copy", "--new-key")
    assert board.flash == before


@long
def test_a_key_from_another_fleets_backup_needs_consent(board: Board) -> None:
    board.run("flash", DRYER, "--yes")
    board.teach()
    shutil.copyfile("dryer/out/fleet.key", OUT / "fleet.key")
    assert mentions(board.run("flash", WASHER, code=2), "is not the key", "--yes")
    assert board.run("flash", WASHER, "--dry-run").count("is not the key") == 1


@long
def test_a_missing_key_is_reported_before_any_question(board: Board) -> None:
    board.put(TAG, ERASED)
    for name in "fleet.key", "owner.key", "key-fingerprint.txt":  # a clone of a project that release 0.5.0 made
        (OUT / name).unlink()
    said = board.run("flash", WASHER, code=2)
    assert "is missing" in said and "--yes" not in said


@long
def test_a_board_that_has_lost_its_network_settings_is_not_left_alone_in_silence(board: Board) -> None:
    board.run("flash", WASHER, *NETWORK)
    (OUT / "network.json").unlink()  # as in a second checkout
    board.lend(SAMPLES)
    assert "learn alone" not in board.run("flash", WASHER, "--yes")
    board.lend(SAMPLES)
    board.put(NVS, ERASED)
    assert "learn alone: 0" in board.run("flash", WASHER, "--yes")
    board.put(0, ERASED * 1024)
    said = board.run("flash", WASHER, "--json")
    assert "learn alone: 0" in said and "been erased" in said and '"keeps_data": false' in said


@long
def test_a_second_fleet_does_not_block_the_projects_own_folder(board: Board, monkeypatch: pytest.MonkeyPatch) -> None:
    board.run("flash", WASHER, "--out=garage", "--yes")
    key = (OUT / "fleet.key").read_bytes()
    monkeypatch.chdir("washer")
    board.run("build", "fleet.toml", "--new-key")
    assert Path("out/fleet.key").read_bytes() != key


@long
def test_a_build_and_a_flash_use_one_folder(board: Board) -> None:
    key = (OUT / "fleet.key").read_bytes()
    assert "revokes nothing" in board.run("build", WASHER, "--new-key", "--out=typo")
    board.run("build", WASHER, "--new-key")
    assert not Path("out").exists() and (OUT / "fleet.key").read_bytes() != key
    shutil.copy(WASHER, "washer/other.toml")
    assert "would share the key of fleet.toml" in board.run("flash", "washer/other.toml", code=2)
    board.run("flash", WASHER)
    assert board.is_taught


@long
def test_the_folder_of_the_last_flash_is_not_forgotten(board: Board, monkeypatch: pytest.MonkeyPatch) -> None:
    board.run("flash", DRYER, "--out=else where", "--yes")
    assert "Nothing was written" in board.run("flash", DRYER, "--out=typo", code=2)
    monkeypatch.chdir("dryer")
    for words in ["build", "fleet.toml", "--new-key"], ["flash", "fleet.toml", "--yes"]:
        assert "--out '../else where'" in board.run(*words, code=2)
    assert not Path("out").exists()


@long
def test_broker_commands_use_the_name_that_the_boards_have(board: Board, monkeypatch: pytest.MonkeyPatch) -> None:
    def connect(broker: str, name: str) -> None:
        raise RunError(f"connects as <{name}>")

    def is_used(name: str, folder: Path = OUT) -> bool:
        said = [board.run(verb, str(folder), NETWORK[1], code=2) for verb in ("watch", "fetch", "update", "announce")]
        return all(f"<{name}>" in text for text in said)

    monkeypatch.setattr(fleet_owner, "FleetBroker", connect)
    settings = *NETWORK, "--set=fleet.home=show"
    board.run("flash", WASHER, *settings)
    Path(WASHER).write_text(Path(WASHER).read_text().replace('"shaker"', '"laundry"'))
    (OUT / "network.json").unlink()  # as in a second checkout
    board.run("flash", WASHER, *settings)
    assert b"shaker\0" in board.flash[NVS : NVS + SECTOR] and is_used("shaker")
    assert "<shaker>" in board.run("watch", str(OUT / "earlier/1"), NETWORK[1], code=2)

    with monkeypatch.context() as patch:
        patch.setenv("IDF_SAYS", "error: no board gets the name")
        board.run("flash", WASHER, *settings, "--name=cellar", code=2)
    assert is_used("shaker")
    with (OUT / "register.toml").open("a") as register:
        register.write('1 = "34:85:18:00:00:02"\n')
    assert "keep the name shaker at the broker: 1" in board.run("flash", WASHER, *settings, "--name=cellar")
    assert b"cellar\0" in board.flash[NVS : NVS + SECTOR] and is_used("cellar")


@long
def test_naming_the_project_instead_of_its_folder_is_explained(board: Board) -> None:
    for path in "washer", WASHER:
        assert f"name {OUT}" in board.run("announce", path, NETWORK[1], code=2)


def test_the_extra_for_boards_brings_a_client_for_their_broker() -> None:
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"]
    assert any(requirement.startswith("paho-mqtt") for requirement in extras["hil"])
