"""Fleets and experiments model the same radio and flash, with the sizes that the firmware has."""

from __future__ import annotations

import subprocess

import pytest

from gossamer.experiment import RadioSection
from gossamer.fleet.protocol import journal_sizes
from gossamer.fleet.twin.radio.espnow import Work
from gossamer.hil.idf.partition_tables import TABLES, places_of
from gossamer.native import FIRMWARE
from gossamer.native.flags import NODE_FOLDERS
from gossamer.network import Channel
from gossamer.spec.constants import HEADER_BYTES, TAG_BYTES, MessageType
from gossamer.spec.wire import Frame, pack_frame
from gossamer.util import flash_chip as chip
from tests.fleet.sensors import KEY
from tests.fleet.twin.test_espnow import modelled


@pytest.mark.parametrize("frame_bytes", [60, 242, 243, 484, 485, 1024])
def test_a_frame_takes_as_long_in_a_fleet_as_in_an_experiment(frame_bytes: int) -> None:
    """The fleet's frame is cut by the firmware's code, and the experiment's by the model's own sizes."""
    frame = pack_frame(Frame(MessageType.SEGMENT, 1, 0, 0, 1, bytes(frame_bytes - HEADER_BYTES - TAG_BYTES)), KEY)
    access_s = (50 + 31 / 2 * 20) / 1e6  # A sender waits for the gap and the mean backoff of IEEE 802.11b.
    busy_ns = Channel.of(RadioSection(kind="esp_now")).frame_ns(frame_bytes)[1]
    assert modelled([], [Work(0, frame)]).air_s == pytest.approx(access_s + busy_ns / 1e9, abs=3e-6)


@pytest.mark.long
@pytest.mark.parametrize(
    ("file", "expected"),
    [
        (
            "port/pc/model/gs_receiver.c",
            {
                "GS_ERASE_US": chip.SECTOR_ERASE_US,
                "GS_PAGE_PROGRAM_US": chip.PAGE_PROGRAM_US,
                "GS_FLASH_SECTOR_BYTES": chip.SECTOR_BYTES,
                "GS_FLASH_PAGE_BYTES": chip.PAGE_BYTES,
                "GS_FLASH_HEAD_BYTES": chip.CHECKPOINT_HEAD_BYTES,
                "GS_FLASH_SLOTS + 1": chip.CHECKPOINT_PLACES_MIN,
                "GS_LOG_HEAD_BYTES": journal_sizes.LOG_HEAD_BYTES,
                "GS_PIECE_BYTES": journal_sizes.PIECE_BYTES,
            },
        ),
        (
            "fleet/services/gs_notes.c",
            {"PIECE_HEAD_BYTES": journal_sizes.PIECE_HEAD_BYTES, "CHAPTER_BYTES": journal_sizes.CHAPTER_BYTES},
        ),
        ("fleet/board/gs_fleet.c", {"BACKGROUND24": int(2**24 * journal_sizes.BACKGROUND_CHANCE)}),
    ],
    ids=["flash", "notes", "samples"],
)
def test_the_firmware_has_the_numbers_of_the_models(file: str, expected: dict[str, int]) -> None:
    folders = (*NODE_FOLDERS, "fleet", "fleet/include", "port/bare", "port/esp_idf/components/gossamer_node/portable")
    lines = [f'#include "{file}"']
    lines += [f'_Static_assert({name} == {value}, "Python has {name} = {value}");' for name, value in expected.items()]
    words = ["cc", "-std=c11", "-fsyntax-only", "-xc", "-", *(f"-I{FIRMWARE / folder}" for folder in (".", *folders))]
    done = subprocess.run(words, input="\n".join(lines), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_the_smallest_flash_has_the_partition_that_the_models_assume() -> None:
    assert places_of(TABLES[4])["checkpoints"][1] == chip.CHECKPOINT_PARTITION_BYTES
