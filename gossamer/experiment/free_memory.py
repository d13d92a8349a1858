"""State how much of an ESP32-S3's RAM and flash a program leaves for a node or a fleet (docs/hardware/profiles.md).

The internal RAM is several blocks, and a board takes its memory in one piece if it can. Only the largest free block
is certain, so Gossamer warns above that. It refuses only what exceeds the sum of all blocks, because an application
that is leaner than the starters has more room.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, fields, replace
from typing import Final, Literal

from gossamer.experiment.measurements import Measurements
from gossamer.spec.constants import SEAL_BYTES, Learner

NodeLink = Literal["a serial line", "MQTT", "MQTT with TLS"]

# Sums of the free blocks. Images and placements depend on the first one, so it must not change.
FREE_RAM_BYTES: Final = 300_000
FREE_RAM_BYTES_WITH_WIFI: Final = 211_000  # with Wi-Fi, MQTT and TLS

# The largest free block after esp_wifi_init plus the backbone's static arena. Measured with ESP-IDF 5.5.4 and gcc 13.3,
# on an emulator of the whole chip.
_STARTER_RAM_BYTES: Final = {"words": 184_096, "machine": 204_800, "camera": 139_104}
_SMALL_BLOCKS_BYTES: Final = 40_000  # of the free RAM that lie outside the largest block


def _rounded_down(size_bytes: int) -> int:
    """Leave a little for another compiler or version of ESP-IDF."""
    return size_bytes // 5000 * 5000


BLOCK_BYTES: Final = FREE_RAM_BYTES - _SMALL_BLOCKS_BYTES
BLOCK_BYTES_WITH_WIFI: Final = _rounded_down(min(_STARTER_RAM_BYTES["words"], _STARTER_RAM_BYTES["machine"]))
BLOCK_BYTES_WITH_CAMERA: Final = _rounded_down(_STARTER_RAM_BYTES["camera"])

# The model of the heap: a program's static RAM plus its free heap, or plus the largest block, once Wi-Fi runs. This is
# what `board calibrate` measures, so these figures have no margin. Shares and margins are subtracted from them below.
# An experiment's node had 391,000 bytes at a broker, of which 8 kB of RTC memory are assumed to join the heap.
_MQTT_CLIENT_BYTES: Final = 10_000  # An estimate of its task's stack of 6 KiB, its state and its socket.
_STATIC_AND_HEAP_BYTES: Final = 391_000 + _MQTT_CLIENT_BYTES
_STATIC_AND_BLOCK_BYTES: Final = 339_271  # This was measured with `machine`, the starter that allocates the least.
# What an application's drivers and tasks may take from that block. Those of `words` take 15,772 bytes.
_DRIVERS_BYTES: Final = 19_271
_STARTER_STATIC_BYTES: Final = 140_000  # The static RAM of `words`, without its backbone's arena.
_DOUBT_BYTES: Final = 20_000  # that another program may have beyond the usual room

_NODE_STATIC_BYTES: Final = 131_151
_CIPHER_STATE_BYTES: Final = 3000  # An estimate of the key slots and the random generator of Mbed TLS.
_CIPHER_FRAME_BYTES: Final = 28  # What encryption adds to each buffered frame of a node (SPEC.md 9.7).
_SENSING_BYTES: Final = 4096  # the stack of the task that a fleet's board has and a node has not
_TLS_BYTES: Final = 28_000
_TCP_BYTES: Final = 5_760  # lwIP's send buffer, which fills only while the board sends
_LINE_BYTES: Final = 12_288  # the serial driver's buffers, and the stack of the task that reads them


@dataclass(frozen=True)
class NodeBuffers:
    """The sizes that the ESP-IDF options GOSSAMER_INBOX, GOSSAMER_KEPT_MESSAGES and GOSSAMER_OUTBOX_KB set."""

    inbox: int = 12
    kept_messages: int = 28
    outbox_kb: int = 32

    @classmethod
    def configured(cls, settings: Mapping[str, str]) -> NodeBuffers:
        """Read the sizes from the options of an sdkconfig, whose names lack the prefix CONFIG_."""
        values = {field.name: settings.get(f"GOSSAMER_{field.name.upper()}", "") for field in fields(cls)}
        return cls(**{name: int(value) for name, value in values.items() if value.isdecimal()})

    def frames_bytes(self, mtu_bytes: int) -> int:
        """Return the memory for frames at a broker, with the client's two buffers."""
        return (self.inbox + self.kept_messages + 2) * (mtu_bytes + 12)

    def sending_bytes(self, mtu_bytes: int) -> int:
        """Return the memory that a board at a broker takes only while its messages wait."""
        return max(1024 * self.outbox_kb, 2 * mtu_bytes) + _TCP_BYTES


@dataclass(frozen=True)
class FleetRoom:
    """The bytes of internal RAM that a fleet can count on, and those beyond which it is refused."""

    usual_bytes: int
    most_bytes: int


def modelled_heap_bytes(static_bytes: int) -> tuple[int, int]:
    """Return the free heap and its largest block, once Wi-Fi runs in a program with so much static RAM."""
    return _STATIC_AND_HEAP_BYTES - static_bytes, _STATIC_AND_BLOCK_BYTES - static_bytes


def _surplus_bytes(measured: Measurements | None) -> tuple[int, int]:
    """Return by how much the measured free heap and its largest block exceed the modelled ones."""
    if measured is None or not (measured.heap_free_bytes and measured.heap_block_bytes and measured.heap_program_bytes):
        return 0, 0
    free_bytes, block_bytes = modelled_heap_bytes(measured.heap_program_bytes)
    return measured.heap_free_bytes - free_bytes, measured.heap_block_bytes - block_bytes


def wifi_block_bytes(measured: Measurements | None) -> int:
    """Return the largest free block that a starter's program has beside Wi-Fi."""
    return max(BLOCK_BYTES_WITH_WIFI + _surplus_bytes(measured)[1], 1000)


def camera_block_bytes(measured: Measurements | None) -> int:
    """Return the same beside Wi-Fi and a camera."""
    return max(BLOCK_BYTES_WITH_CAMERA + _surplus_bytes(measured)[1], 1000)


def _heap_beside_broker(
    link: NodeLink, mtu_bytes: int, static_bytes: int, buffers: NodeBuffers, measured: Measurements | None
) -> int:
    """Return the heap that a program, its network stack and its full buffers leave."""
    free_bytes = modelled_heap_bytes(static_bytes)[0] + _surplus_bytes(measured)[0]
    client_bytes = _MQTT_CLIENT_BYTES + (_TLS_BYTES if link == "MQTT with TLS" else 0)
    return free_bytes - client_bytes - buffers.frames_bytes(mtu_bytes) - buffers.sending_bytes(mtu_bytes)


def node_room_bytes(
    link: NodeLink, mtu_bytes: int, buffers: NodeBuffers | None = None, measured: Measurements | None = None
) -> int:
    """Return the internal RAM that ESP-IDF, its network stack and the buffers leave for an experiment's node."""
    buffers = buffers or NodeBuffers()
    if link == "a serial line":
        left_bytes = FREE_RAM_BYTES - (buffers.inbox + 1) * mtu_bytes - _LINE_BYTES
    else:
        static_bytes = _NODE_STATIC_BYTES + _CIPHER_STATE_BYTES
        left_bytes = _heap_beside_broker(link, mtu_bytes + _CIPHER_FRAME_BYTES, static_bytes, buffers, measured)
    return max(1000, min(left_bytes // 1000 * 1000, BLOCK_BYTES))


def fleet_room(
    link: NodeLink | None,
    mtu_bytes: int,
    static_bytes: int = _STARTER_STATIC_BYTES,
    buffers: NodeBuffers | None = None,
    measured: Measurements | None = None,
) -> FleetRoom:
    """Return what a program with Wi-Fi leaves for a fleet's board. `link` is None for a board without a broker."""
    left_bytes = modelled_heap_bytes(static_bytes)[1] + _surplus_bytes(measured)[1] - _DRIVERS_BYTES
    if link is not None:
        buffers = replace(buffers or NodeBuffers(), kept_messages=0)  # A fleet repeats its messages by itself.
        longest_bytes = mtu_bytes + SEAL_BYTES
        heap_bytes = _heap_beside_broker(link, longest_bytes, static_bytes + _SENSING_BYTES, buffers, measured)
        left_bytes = min(left_bytes, heap_bytes // 1000 * 1000)
    return FleetRoom(max(left_bytes, 0), max(left_bytes + _DOUBT_BYTES, 0))


_APP_BYTES: Final = 0x180000  # of the program's partition, in every table

# The flash for a backbone's constants. tests/fleet/esp_idf/test_program_size.py keeps these figures true.
FREE_FLASH_BYTES: Final = _APP_BYTES - 150_000  # No program leaves more, since our portable code alone takes that.
# A program links one learner. These figures hold at a broker, on the board that needs the most drivers.
_ROOM_AT_BROKER_BYTES: Final = {Learner.NETWORK: 340_000, Learner.EXAMPLES: 455_000, Learner.ANOMALY: 465_000}
_CAMERA_FLASH_BYTES: Final = 70_000  # that a camera's drivers take beyond those
_BROKER_FLASH_BYTES: Final = 110_000  # that MQTT, TLS and their network stack take beyond ESP-NOW


def backbone_room_bytes(learner: Learner, *, at_broker: bool, has_camera: bool) -> int:
    """Return the flash that a starter's program with a learner leaves for a backbone's constants on any board."""
    least_bytes = min(_ROOM_AT_BROKER_BYTES.values())  # A new learner counts as the largest until it is measured.
    room_bytes = _ROOM_AT_BROKER_BYTES.get(learner, least_bytes) - (_CAMERA_FLASH_BYTES if has_camera else 0)
    return room_bytes if at_broker else room_bytes + _BROKER_FLASH_BYTES
