"""State how much of an ESP32-S3's RAM and flash a program leaves for a node or a fleet (docs/hardware/profiles.md).

The internal RAM is several blocks, and a board takes its memory in one piece. So the largest free block decides whether
it starts, and Gossamer warns above that. It refuses only what exceeds the sum of all blocks, because an application
that is leaner than the starters has more room.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, Literal

NodeLink = Literal["a serial line", "MQTT", "MQTT with TLS"]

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

# An experiment's node at a broker, measured in the same way with the default buffers and frames of 1,024 bytes.
_NODE_AND_FREE_BYTES: Final = 216_000  # once it is connected
_TLS_BYTES: Final = 28_000
_TCP_BYTES: Final = 5_760  # lwIP's send buffer, which fills only while the node sends
_LINE_BYTES: Final = 12_288  # the serial driver's buffers, and the stack of the task that reads them


@dataclass(frozen=True)
class NodeBuffers:
    """The sizes that the ESP-IDF node's options GOSSAMER_INBOX, GOSSAMER_KEPT_MESSAGES and GOSSAMER_OUTBOX_KB set."""

    inbox: int = 12
    kept_messages: int = 32
    outbox_kb: int = 32

    def frames_bytes(self, mtu_bytes: int) -> int:
        """Return the memory for frames at a broker, with the client's two buffers."""
        return (self.inbox + self.kept_messages + 2) * (mtu_bytes + 12)


def node_room_bytes(link: NodeLink, mtu_bytes: int, buffers: NodeBuffers | None = None) -> int:
    """Return the internal RAM that ESP-IDF, its network stack and the buffers leave for an experiment's node."""
    buffers = buffers or NodeBuffers()
    if link == "a serial line":
        left_bytes = FREE_RAM_BYTES - (buffers.inbox + 1) * mtu_bytes - _LINE_BYTES
    else:
        left_bytes = _NODE_AND_FREE_BYTES + NodeBuffers().frames_bytes(1024) - buffers.frames_bytes(mtu_bytes)
        left_bytes -= max(1024 * buffers.outbox_kb, 2 * mtu_bytes) + _TCP_BYTES
        if link == "MQTT with TLS":
            left_bytes -= _TLS_BYTES
    return max(1000, min(left_bytes // 1000 * 1000, BLOCK_BYTES))


_APP_BYTES: Final = 0x180000  # of the program's partition, in every table
FREE_FLASH_BYTES: Final = _APP_BYTES - 300_000  # an estimate for ESP-IDF and a fleet alone
FREE_FLASH_BYTES_WITH_WIFI: Final = _rounded_down(_APP_BYTES - _STARTER_PROGRAM_BYTES)
