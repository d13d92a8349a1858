"""Check that a fleet's image fits the RAM and flash of an ESP32-S3."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.experiment import Fleet
from gossamer.experiment._boards import FREE_RAM_BYTES, FREE_RAM_BYTES_WITH_WIFI
from gossamer.experiment._learning import describe_choices, describe_untrained
from gossamer.fleet._profiles import Needs, check_group
from gossamer.native import FIRMWARE, BuildError, core_sources, shared_library
from gossamer.spec._roles import roles_of
from gossamer.spec.constants import COORDINATOR
from gossamer.spec.image import parse_image

# A board allocates one block of internal RAM. With ESP-IDF 5.3 about 300 kB are free without Wi-Fi and 250 kB after
# esp_wifi_init; joining a network and MQTT over TLS take about 40 kB more.
_HEAP_BYTES: Final = FREE_RAM_BYTES
_HEAP_BYTES_WITH_WIFI: Final = FREE_RAM_BYTES_WITH_WIFI
_APP_BYTES: Final = 0x180000  # of the program's partition, in both tables
# Estimates of the rest of a program: ESP-IDF and the fleet alone, and with Wi-Fi, MQTT and TLS.
_PROGRAM_BYTES, _PROGRAM_BYTES_WITH_WIFI = 300_000, 1_000_000
_CHECKPOINT_BYTES_MAX: Final = 0x80000 // 3 // 4096 * 4096 - 32  # three must fit the partition (gs_flash.h)
_SMALLER: Final = "choose a smaller model, or lower fleet.keep or fleet.peers"
_CUT: Final = "choose a smaller backbone or input, or end it earlier with `gossamer codegen --cut`"


@cache
def _library() -> tuple[Any, Any]:
    sources = [*core_sources(), *sorted((FIRMWARE / "fleet").glob("gs_*.c"))]
    sources += [FIRMWARE / "port/bare/gs_flash.c", FIRMWARE / "port/replay/gs_board_sizes.c"]
    flags = "-O0", "-DGS_LANES=1", f"-I{FIRMWARE / 'fleet/include'}"
    return shared_library(
        "sizes", sources, "size_t gs_board_sizes(uint16_t, const uint8_t *, size_t, size_t *);", flags
    )


def board_sizes(image: bytes, board: int | None = None) -> tuple[int, int]:
    """Return the bytes that a board allocates (0: it refuses the image) and of its checkpoint. Raises BuildError.

    Without `board`, they are those of a board that is not frugal.
    """
    ffi, lib = _library()
    checkpoint_bytes = ffi.new("size_t *")
    number = COORDINATOR if board is None else board
    return lib.gs_board_sizes(number, ffi.from_buffer(image), len(image), checkpoint_bytes), checkpoint_bytes[0]


def check_backbone(fleet: Fleet) -> tuple[int, int]:
    """Return the bytes of RAM and flash of a fleet's backbone. Raises ModelError; RunError if it alone does not fit."""
    if (backbone := fleet.own.front.file) is None:
        return 0, 0
    from gossamer.fleet._backbone import export_backbone  # here, because the compiler takes a while to import

    exported = export_backbone(backbone, for_chip=True, updatable=fleet.own.updatable_backbone)
    if exported.arena_bytes > _HEAP_BYTES:
        what = f"needs {exported.arena_bytes:,} bytes of RAM, but an ESP32-S3 has at most {_HEAP_BYTES:,} free"
        raise RunError(what, str(backbone.path), _CUT)
    if exported.constant_bytes > (room := _APP_BYTES - _PROGRAM_BYTES):
        what = f"needs {exported.constant_bytes:,} bytes of flash, but the program's partition has about {room:,} free"
        raise RunError(what, str(backbone.path), _CUT)
    return exported.arena_bytes, exported.constant_bytes


def check_fit(fleet: Fleet, image: bytes, count: int = 0) -> str:
    """Return a few lines about the RAM and flash of a fleet's `count` boards. Raises RunError if they do not fit."""
    arena_bytes, flash_bytes = check_backbone(fleet)
    ram = "\n".join(_check_groups(fleet, image, arena_bytes, count))
    if not arena_bytes:
        return ram
    flash = f"the backbone takes {arena_bytes:,} bytes of that RAM, and {flash_bytes:,} bytes of flash without its code"
    if flash_bytes > (room := _APP_BYTES - _PROGRAM_BYTES_WITH_WIFI):
        flash = f"warning: {flash}; with Wi-Fi the program's partition has only about {room:,} free; {_CUT}"
    return f"{ram}\n{flash}"


def _check_groups(fleet: Fleet, image: bytes, arena_bytes: int, count: int) -> Iterator[str]:
    """Check each group of [[boards]], and the boards that are in none."""
    boards = fleet.rules.boards
    for at, board in boards.first_nodes().items():
        heap_bytes, checkpoint_bytes = board_sizes(image, board)
        if not heap_bytes:
            raise RunError(f"boards[{at}]: these boards refuse the image", str(fleet.path), _SMALLER)
        yield check_group(fleet, at, Needs(heap_bytes, arena_bytes, checkpoint_bytes * fleet.learner.trains))
    if boards.groups:
        roles = roles_of(image)
        yield from describe_choices(fleet.rules, roles)
        yield from (f"warning: {line}" for line in describe_untrained(fleet.rules, roles, count))
    if not boards.groups or None in map(boards.group_of, range(count)):
        yield _check_ram(fleet, image, arena_bytes)


def _check_ram(fleet: Fleet, image: bytes, arena_bytes: int) -> str:
    smaller = "choose a smaller backbone or model, or lower fleet.keep" if arena_bytes else _SMALLER
    where, parameters = str(fleet.path), fleet.rules.network.parameters
    words = parse_image(image).config
    kept_bytes, scratch_bytes = (words.get(f"rules_policy_{home}", 0) for home in ("kept", "scratch"))
    if kept_bytes + scratch_bytes >= 4 * parameters:
        smaller = f"the arrays of its rules take {kept_bytes + scratch_bytes:,} bytes: make them smaller, or {smaller}"
    try:
        heap_bytes, checkpoint_bytes = board_sizes(image)
        more, note = "", ", without stacks and network buffers"
    except BuildError:
        heap_bytes, checkpoint_bytes = 8 * parameters, 4 * parameters  # the weights, and their copy during a round
        more, note = "more than ", " (the exact size needs a C compiler)"
    if not heap_bytes:
        raise RunError(f"boards refuse this image, whose model has {parameters:,} parameters", where, _SMALLER)
    heap_bytes += arena_bytes
    needs = f"a board needs {more}{heap_bytes:,} bytes of RAM"
    if heap_bytes > _HEAP_BYTES:
        raise RunError(f"{needs}, but an ESP32-S3 has at most {_HEAP_BYTES:,} free", where, smaller)
    if fleet.learner.trains and checkpoint_bytes > _CHECKPOINT_BYTES_MAX:  # only a network writes any
        what = (
            f"a checkpoint has {checkpoint_bytes:,} bytes, but a board's flash holds at most {_CHECKPOINT_BYTES_MAX:,}"
        )
        kept = f"; the rules keep {kept_bytes:,} of them" if kept_bytes >= 4 * parameters else ""
        raise RunError(what + kept, where, "choose a smaller model, or lower policy.bits or fleet.peers")
    if heap_bytes > _HEAP_BYTES_WITH_WIFI:
        return f"warning: {needs}, and with Wi-Fi only about {_HEAP_BYTES_WITH_WIFI:,} are free; {smaller}"
    return needs + note
