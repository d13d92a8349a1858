"""What is concluded from a flash that is laid out by hand, and which program its board gets."""

import struct
import zlib
from dataclasses import replace
from unittest.mock import Mock

import pytest

from gossamer.errors import RunError
from gossamer.hil import Port
from gossamer.hil.idf import contents
from gossamer.hil.idf.node_program import variant_for
from gossamer.hil.idf.nodes import confirm_overwriting
from tests.link_fakes import small_job
from tests.messages import mentions


def sealed(fields):
    return fields + struct.pack("<I", zlib.crc32(fields))


def table(**more):
    places = {"nvs": (0x9000, 0x6000), "identity": (0xF0000, 0x1000), "experiment": (0x100000, 0x100000), **more}
    rows = (struct.pack("<2s2xII16s4x", b"\xaa\x50", *place, name.encode()) for name, place in places.items())
    return {0: b"\xe9", 0x8000: b"".join(rows)}


def program(name):
    return {0x200000: struct.pack("<32xI12x32s32s", 0xABCD5432, b"1.0", name)}


LOG = sealed(b"GLOG\1\0\0\0")
SAMPLES, TAG = {0x40000: LOG}, {0xFF000: sealed(struct.pack("<4sI16x", b"GTAG", 5))}
MEMBER, NODE = ({0xF0000: struct.pack("<4sI36x4s", b"GSID", 3, owner)} for owner in (b"GOWN", b""))
FLEET = table(samples=(0x40000, 0x40000)) | {0xA000: b"gossamer\0"}
BARE = {0: struct.pack("<B3xI", 0xE9, 0x40374100), 0x8000: b"code"} | NODE


@pytest.fixture
def read(monkeypatch, tmp_path):
    def board_with(flash):
        def survey(port, regions):
            data = bytearray(b"\xff" * 0x400000)
            for at, part in flash.items():
                data[at : at + len(part)] = part
            facts = {"mac": "34:85:18:00:00:01", "about": "ESP32-S3", "flash_mb": 4, "psram_mb": 0}
            return facts, [bytes(data[at : at + size_bytes]) for at, size_bytes in regions]

        monkeypatch.setattr(contents, "survey_board", survey)
        return contents.read_board(Port("port"))

    monkeypatch.setattr("gossamer.hil.idf.nodes.backup_folder", lambda mac: tmp_path / "no backup")
    return board_with


@pytest.mark.parametrize(
    ("flash", "has_lost_settings", "concern"),
    [
        ({}, True, None),
        (MEMBER, False, "is board 3"),
        (SAMPLES, False, "is a board of a fleet"),
        (FLEET | TAG | SAMPLES | program(b"gossamer_fleet"), False, "is board 5"),
        (FLEET | program(b"gossamer_fleet"), False, None),
        (FLEET | program(b"blink"), False, "holds blink"),
        (table() | NODE | TAG | SAMPLES | program(b"gossamer_node"), True, None),
        (table() | NODE | program(b"blink"), True, "other firmware"),
        (BARE | TAG, True, None),
        (BARE | TAG | SAMPLES, True, "samples as board 5"),
        (BARE | {0: struct.pack("<B3xI", 0xE9, 0x403C9000), 0x9000: b"gossamer\0"}, False, "other firmware"),
    ],
)
def test_the_owner_is_asked_before_a_board_loses_anything(read, flash, has_lost_settings, concern):
    board, dialog = read(flash), Mock()
    assert (board.is_erased, board.has_lost_settings) == (not flash, has_lost_settings)
    confirm_overwriting([board], dialog)
    assert mentions(dialog.confirm.call_args.args[0], concern) if concern else not dialog.confirm.called


def test_samples_and_releases_are_read_where_the_board_has_them(read):
    ticket = struct.pack("<4s4xI12x32s", b"GREL", 9, bytes(32))
    board = read(table(samples=(0x20000, 0x6000)) | {0x22000: LOG, 0x180000: ticket})
    assert (board.newest_release, board.stores["samples"].place) == (9, (0x20000, 0x6000))
    assert list(board.stores["samples"].unused()) == [(0x20000, 0x2000), (0x23000, 0x3000)]


def test_a_program_uses_all_psram_and_the_least_flash_or_is_refused(read, tmp_path):
    board, small = read({}), small_job(tmp_path, nodes=2)
    for flash_mb, psram_mb, mode in (16, 8, "octal"), (4, 2, "quad"):
        profile = variant_for(small, 0, replace(board, flash_mb=flash_mb, psram_mb=psram_mb), "USB", print).profile
        assert (profile.flash_bytes, profile.psram_bytes, profile.psram_mode) == (4 << 20, psram_mb << 20, mode)
    with pytest.raises(RunError, match="2 MB"):
        variant_for(small, 0, replace(board, flash_mb=2), "USB", print)
    large = small_job(tmp_path, nodes=2, model={"layers": [64, 600, 10]})  # 180 KB in each copy of the weights
    for connection, link in ("USB", "serial line"), ("Wi-Fi", "MQTT"):
        with pytest.raises(RunError) as caught:
            variant_for(large, 0, board, connection, print)
        assert mentions(str(caught.value), "node 0", link, "PSRAM", "largest parts")
