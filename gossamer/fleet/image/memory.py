"""Check that a fleet's image fits the RAM and flash of an ESP32-S3."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.experiment import (
    BLOCK_BYTES_WITH_CAMERA,
    BLOCK_BYTES_WITH_WIFI,
    FREE_FLASH_BYTES,
    FREE_RAM_BYTES,
    describe_choices,
    describe_untrained,
    fleet_room,
)
from gossamer.experiment.free_memory import backbone_room_bytes, camera_block_bytes
from gossamer.experiment.rules_memory import rules_memory, temporaries_hint
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.sdkconfig import enables_psram, is_at_broker
from gossamer.fleet.image.frozen import freezing_hint
from gossamer.fleet.image.profiles import Finding, Needs, check_group
from gossamer.hil.idf.partition_tables import image_room_bytes
from gossamer.native import FIRMWARE, BuildError, core_sources, shared_library
from gossamer.native._build import fleet_sources
from gossamer.native.flags import SIZES_ONLY
from gossamer.spec.constants import COORDINATOR
from gossamer.spec.image import parse_image
from gossamer.spec.roles import roles_of
from gossamer.util.flash_chip import (
    CHECKPOINT_HEAD_BYTES,
    CHECKPOINT_PARTITION_BYTES,
    CHECKPOINT_PLACES_MIN,
    SECTOR_BYTES,
)
from gossamer.util.obstacle import Obstacle

_PLACE_SECTORS: Final = CHECKPOINT_PARTITION_BYTES // CHECKPOINT_PLACES_MIN // SECTOR_BYTES
_CHECKPOINT_BYTES_MAX: Final = _PLACE_SECTORS * SECTOR_BYTES - CHECKPOINT_HEAD_BYTES
_LEAST_PSRAM_BYTES: Final = 1_500_000  # of the smallest PSRAM, 2 MiB, beside a camera's frames
# A chip's smaller heap blocks hold about this much, so a board that exceeds the largest block by less still starts.
_GROWTH_BYTES_MAX: Final = 32_000
_SMALLER: Final = "choose a smaller model, or lower fleet.keep or fleet.peers"
_CUT: Final = "choose a smaller backbone or input, or end it earlier with `gossamer codegen --cut`"
_DECLARATIONS: Final = """
size_t gs_board_sizes(uint16_t, const uint8_t *, size_t, size_t *);
size_t gs_board_parts(uint16_t, const uint8_t *, size_t, size_t *, size_t);
"""


@dataclass(frozen=True)
class Fit:
    """What a fleet's boards need of their RAM and flash."""

    findings: list[Finding]

    def report(self) -> str:
        """Return one line for each finding."""
        return "\n".join(map(str, self.findings))

    def obstacles(self) -> list[Obstacle]:
        """Return the findings with which boards would not start."""
        return [
            Obstacle(found.excess[0], str(found).removeprefix("warning: "), *found.excess[1:])
            for found in self.findings
            if found.excess is not None
        ]


@cache
def _library() -> tuple[Any, Any]:
    sources = [*core_sources(), *fleet_sources(with_api=False)]
    sources += [FIRMWARE / "port/bare/gs_flash.c", FIRMWARE / "port/replay/gs_board_sizes.c"]
    flags = *SIZES_ONLY, f"-I{FIRMWARE / 'fleet/include'}"
    return shared_library("sizes", sources, _DECLARATIONS, flags)


def board_sizes(image: bytes, board: int | None = None) -> tuple[int, int]:
    """Return the bytes that a board allocates (0: it refuses the image) and of its checkpoint. Raises BuildError.

    Without `board`, they are those of a board that is not frugal.
    """
    ffi, lib = _library()
    checkpoint_bytes = ffi.new("size_t *")
    number = COORDINATOR if board is None else board
    return lib.gs_board_sizes(number, ffi.from_buffer(image), len(image), checkpoint_bytes), checkpoint_bytes[0]


def board_parts(image: bytes) -> list[int]:
    """Return the bytes of the parts that a board allocates if no block has room for their sum. Raises BuildError."""
    ffi, lib = _library()
    board = COORDINATOR, ffi.from_buffer(image), len(image)
    parts = ffi.new("size_t[]", lib.gs_board_parts(*board, ffi.NULL, 0))
    lib.gs_board_parts(*board, parts, len(parts))
    return [part for part in parts if part]


def check_backbone(fleet: Fleet) -> tuple[int, int]:
    """Return the bytes of RAM and flash of a fleet's backbone. Raises ModelError; RunError if it alone does not fit."""
    if (backbone := fleet.own.front.file) is None:
        return 0, 0
    from gossamer.fleet.image.backbone import export_backbone

    exported = export_backbone(backbone, for_chip=True, updatable=fleet.own.updatable_backbone)
    if exported.arena_bytes > FREE_RAM_BYTES:
        what = f"needs {exported.arena_bytes:,} bytes of RAM, but an ESP32-S3 has at most {FREE_RAM_BYTES:,} free"
        raise RunError(what, str(backbone.path), _CUT)
    if exported.constant_bytes > FREE_FLASH_BYTES:
        what = f"needs {exported.constant_bytes:,} bytes of flash, but no program leaves more than {FREE_FLASH_BYTES:,}"
        raise RunError(what, str(backbone.path), _CUT)
    return exported.arena_bytes, exported.constant_bytes


def fits_as_well(fleet: Fleet, image: bytes, smaller: bytes) -> bool:
    """Tell whether an image stays within each limit of RAM and flash that a smaller one stays within.

    That includes the limits that the smaller one meets only with the help of the chip's smaller heap blocks, since its
    boards run only if they grow no further. Without a C compiler, the sizes are unknown, and the answer is no.
    """
    try:
        heap_bytes, checkpoint_bytes = board_sizes(image)
        less_heap_bytes, less_checkpoint_bytes = board_sizes(smaller)
    except BuildError:
        return False
    arena_bytes = check_backbone(fleet)[0]
    limits = [BLOCK_BYTES_WITH_WIFI, FREE_RAM_BYTES]
    if fleet.own.front.picture is not None:
        limits += [BLOCK_BYTES_WITH_CAMERA, _LEAST_PSRAM_BYTES]
    if less_checkpoint_bytes <= _CHECKPOINT_BYTES_MAX < checkpoint_bytes:
        return False
    return not any(less_heap_bytes - _GROWTH_BYTES_MAX <= limit - arena_bytes < heap_bytes for limit in limits)


def check_fit(fleet: Fleet, image: bytes, count: int = 0, room_bytes: int = BLOCK_BYTES_WITH_WIFI) -> Fit:
    """Check the RAM and flash of a fleet's `count` boards. Raises RunError if they do not fit.

    A board that needs more internal RAM than `room_bytes` gets a finding with `lacks_ram`.
    """
    if len(image) > image_room_bytes():
        what = f"the image has {len(image):,} bytes, but a board's flash has room for {image_room_bytes():,}"
        raise RunError(what, str(fleet.path), "choose a smaller model or window")
    arena_bytes, flash_bytes = check_backbone(fleet)
    findings = list(_check_groups(fleet, image, arena_bytes, count, room_bytes))
    table_bytes = rules_memory(fleet.rules, fleet.own.peers_max).table_bytes
    if not arena_bytes and not table_bytes:
        return Fit(findings)
    return Fit([*findings, _check_constants(fleet, arena_bytes, flash_bytes, table_bytes)])


def _check_constants(fleet: Fleet, arena_bytes: int, backbone_bytes: int, table_bytes: int) -> Finding:
    """Compare a backbone's constants and the rules' tables with what the fleet's program leaves of its partition."""
    parts = []
    if arena_bytes:
        flash = f"{backbone_bytes:,} bytes of flash without its code"
        parts.append((f"the backbone takes {arena_bytes:,} bytes of that RAM, and {flash}", _CUT))
    if table_bytes:
        parts.append((f"the rules' tables take {table_bytes:,} bytes of flash", "make the tables smaller"))
    what, fix = "; ".join(text for text, _ in parts), ", or ".join(fix for _, fix in parts)
    flash_bytes = backbone_bytes + table_bytes
    at_broker = is_at_broker(fleet.path.parent)
    has_camera = fleet.own.sense == "camera"
    if flash_bytes > (room_bytes := backbone_room_bytes(fleet.kind, at_broker=at_broker, has_camera=has_camera)):
        link = "at a broker" if at_broker else "over ESP-NOW"
        what += f"; {link} the program's partition has only about {room_bytes:,} free"
        return Finding(what, fix, warns=True, excess=("flash", flash_bytes, room_bytes))
    if flash_bytes > (room_bytes := backbone_room_bytes(fleet.kind, at_broker=True, has_camera=has_camera)):
        what += f"; that fits over ESP-NOW, but a program at a broker leaves only about {room_bytes:,}"
    return Finding(what)


def _check_groups(fleet: Fleet, image: bytes, arena_bytes: int, count: int, room_bytes: int) -> Iterator[Finding]:
    """Check each group of [[boards]], and the boards that are in none."""
    boards = fleet.rules.boards
    for at, board in boards.first_nodes().items():
        heap_bytes, checkpoint_bytes = board_sizes(image, board)
        if not heap_bytes:
            raise RunError(f"boards[{at}]: these boards refuse the image", str(fleet.path), _SMALLER)
        yield check_group(
            fleet, at, Needs(heap_bytes, arena_bytes, checkpoint_bytes * fleet.learner.trains), room_bytes
        )
    if boards.groups:
        roles = roles_of(image)
        yield from map(Finding, describe_choices(fleet.rules, roles))
        yield from (Finding(line, warns=True) for line in describe_untrained(fleet.rules, roles, count))
    if not boards.groups or None in map(boards.group_of, range(count)):
        yield _check_ram(fleet, image, arena_bytes, room_bytes)


def _check_ram(fleet: Fleet, image: bytes, arena_bytes: int, room_bytes: int) -> Finding:
    smaller = "choose a smaller backbone or model, or lower fleet.keep" if arena_bytes else _SMALLER
    where = str(fleet.path)
    parameters = fleet.rules.network.parameters
    words = parse_image(image).config
    kept_bytes, scratch_bytes = (words.get(f"rules_policy_{home}", 0) for home in ("kept", "scratch"))
    if kept_bytes + scratch_bytes >= 4 * parameters:
        smaller = f"the arrays of its rules take {kept_bytes + scratch_bytes:,} bytes: make them smaller, or {smaller}"
    try:
        heap_bytes, checkpoint_bytes = board_sizes(image)
        more = ""
        note = ", without stacks and network buffers"
    except BuildError:
        checkpoint_bytes = 4 * parameters
        heap_bytes = 2 * checkpoint_bytes  # A board has the weights, and a copy of them during a round.
        more = "more than "
        note = " (the exact size needs a C compiler)"
    if not heap_bytes:
        raise RunError(f"boards refuse this image, whose model has {parameters:,} parameters", where, _SMALLER)
    heap_bytes += arena_bytes
    needs = f"a board needs {more}{heap_bytes:,} bytes of RAM"
    has_camera = fleet.own.front.picture is not None
    spills = has_camera and arena_bytes <= BLOCK_BYTES_WITH_CAMERA < heap_bytes  # all but the backbone can be in PSRAM
    is_external = spills and heap_bytes <= _LEAST_PSRAM_BYTES and enables_psram(fleet.path.parent)
    if spills and not is_external and heap_bytes <= _LEAST_PSRAM_BYTES:
        smaller += ", or enable PSRAM with CONFIG_SPIRAM=y in sdkconfig.defaults"
    smaller += freezing_hint(fleet) + temporaries_hint(fleet.rules, heap_bytes - room_bytes, fleet.own.peers_max)
    if heap_bytes > FREE_RAM_BYTES and not is_external:
        raise RunError(f"{needs}, but an ESP32-S3 has at most {FREE_RAM_BYTES:,} free", where, smaller)
    if fleet.learner.trains and checkpoint_bytes > _CHECKPOINT_BYTES_MAX:  # only a network writes any
        what = (
            f"a checkpoint has {checkpoint_bytes:,} bytes, but a board's flash holds at most {_CHECKPOINT_BYTES_MAX:,}"
        )
        kept = f"; the rules keep {kept_bytes:,} of them" if kept_bytes >= 4 * parameters else ""
        fix = "choose a smaller model, or lower policy.bits or fleet.peers"
        raise RunError(what + kept, where, fix + freezing_hint(fleet))
    if is_external:
        return Finding(f"{needs}{note}; all but the backbone goes into the PSRAM that the project enables")
    if heap_bytes > room_bytes:
        uses_psram = arena_bytes <= room_bytes and not has_camera and enables_psram(fleet.path.parent)
        excess = None if uses_psram else ("ram", heap_bytes, room_bytes)
        what = f"{needs}, and with Wi-Fi only about {room_bytes:,} are free"
        return Finding(what, smaller, warns=True, lacks_ram=True, excess=excess)
    measured = fleet.own.trial.measured
    if has_camera and heap_bytes > (left_bytes := camera_block_bytes(measured)):
        note += f"; beside a camera about {left_bytes:,} are free, so the program must enable PSRAM"
        return Finding(needs + note, excess=("ram", heap_bytes, left_bytes))
    if heap_bytes > (
        left_bytes := fleet_room("MQTT with TLS", fleet.rules.link.mtu_bytes, measured=measured).usual_bytes
    ):
        note += f"; at a broker with TLS, only about {left_bytes:,} are free"
    return Finding(needs + note)
