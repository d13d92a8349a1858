"""State how much of an ESP32-S3's RAM and flash a program leaves for a node or a fleet (docs/hardware/profiles.md).

The internal RAM is several blocks, and a board takes its memory in one piece. So the largest free block decides whether
it starts, and Gossamer warns above that. It refuses only what exceeds the sum of all blocks, because an application
that is leaner than the starters has more room.
"""

from __future__ import annotations

from typing import Final

# Sums of the free blocks. Images and placements depend on the first one, so it must not change.
FREE_RAM_BYTES: Final = 300_000
FREE_RAM_BYTES_WITH_WIFI: Final = 211_000  # with Wi-Fi, MQTT and TLS

# The largest free block after esp_wifi_init plus the backbone's static arena, and the size of the program without the
# backbone's constants. Measured with ESP-IDF 5.5.4 and gcc 13.3, on an emulator of the whole chip.
_STARTER_RAM_BYTES: Final = {"words": 184_096, "machine": 204_800, "camera": 139_104}
_STARTER_PROGRAM_BYTES: Final = 1_164_960  # the largest: `camera` with Wi-Fi, MQTT and TLS
_SMALL_BLOCKS_BYTES: Final = 40_000  # of the free RAM that lie outside the largest block


def _rounded_down(size_bytes: int) -> int:
    """Leave a little for another compiler or version of ESP-IDF."""
    return size_bytes // 5000 * 5000


BLOCK_BYTES: Final = FREE_RAM_BYTES - _SMALL_BLOCKS_BYTES
BLOCK_BYTES_WITH_WIFI: Final = _rounded_down(min(_STARTER_RAM_BYTES["words"], _STARTER_RAM_BYTES["machine"]))
BLOCK_BYTES_WITH_CAMERA: Final = _rounded_down(_STARTER_RAM_BYTES["camera"])

_APP_BYTES: Final = 0x180000  # of the program's partition, in every table
FREE_FLASH_BYTES: Final = _APP_BYTES - 300_000  # an estimate for ESP-IDF and a fleet alone
FREE_FLASH_BYTES_WITH_WIFI: Final = _rounded_down(_APP_BYTES - _STARTER_PROGRAM_BYTES)
