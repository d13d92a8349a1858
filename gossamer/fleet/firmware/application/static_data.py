"""Compare an application's static data and stacks with the RAM and flash that its fleet leaves."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from operator import attrgetter
from typing import Final

from gossamer.experiment.free_memory import backbone_room_bytes, camera_block_bytes, wifi_block_bytes
from gossamer.experiment.rules_memory import rules_memory
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.sdkconfig import is_at_broker
from gossamer.fleet.firmware.application.program import Program, Variable
from gossamer.fleet.image.memory import board_sizes, check_backbone
from gossamer.util.obstacle import Obstacle

_STARTER_BYTES: Final = 12_000  # The free RAM was measured beside the data and the task of `words`, which take this.
_SKETCH_FLASH_BYTES: Final = (
    2_000_000  # Arduino's largest partition for 4 MB has 3 MiB, and our program takes the rest.
)
_EXTERNAL_OPTION: Final = "SPIRAM_ALLOW_BSS_SEG_EXTERNAL_MEMORY"


def data_obstacles(fleet: Fleet, image: bytes, program: Program, settings: Mapping[str, str]) -> Iterator[Obstacle]:
    """Yield a finding for each memory that a program's data overfills, under the options of its sdkconfig.

    A fleet that does not fit by itself is left to `check_fit`. Raises BuildError.
    """
    inside = internal_variables(program, settings)
    own_bytes = total_bytes(inside)
    if own_bytes > _STARTER_BYTES and own_bytes > (free_bytes := internal_room_bytes(fleet, image, settings)):
        fix = "make it smaller, make it const if it never changes, or allocate it in the PSRAM of a board with one"
        yield _excess("ram", "static data and tasks", "RAM", inside, free_bytes, fix)

    constants = [variable for variable in program.variables if variable.is_constant]
    free_bytes = _SKETCH_FLASH_BYTES
    if not program.is_sketch:
        free_bytes = backbone_room_bytes(
            fleet.kind, at_broker=is_at_broker(fleet.path.parent), has_camera=fleet.own.sense == "camera"
        )
    free_bytes -= check_backbone(fleet)[1] + rules_memory(fleet.rules, fleet.own.peers_max).table_bytes
    if total_bytes(constants) > free_bytes >= 0:
        fix = "make it smaller, or keep it outside the program's partition"
        yield _excess("flash", "constants", "flash", constants, free_bytes, fix)


def internal_variables(program: Program, settings: Mapping[str, str]) -> list[Variable]:
    """Return the static data and the tasks' stacks that lie in the internal RAM."""
    may_be_external = program.is_sketch or settings.get("SPIRAM") == settings.get(_EXTERNAL_OPTION) == "y"
    inside = [one for one in program.variables if not one.is_constant and not (one.is_external and may_be_external)]
    return inside + [
        Variable(f"the stack of {entry.function}", entry.file, entry.stack_bytes)
        for entry in program.entries
        if entry.stack_bytes and entry.task == "own"
    ]


def internal_room_bytes(fleet: Fleet, image: bytes, settings: Mapping[str, str]) -> int:
    """Return the internal RAM that Wi-Fi and the fleet leave for the application. Raises BuildError."""
    block_bytes = wifi_block_bytes if fleet.own.front.picture is None else camera_block_bytes
    free_bytes = block_bytes(fleet.own.trial.measured) - check_backbone(fleet)[0]
    if settings.get("SPIRAM") != "y":
        free_bytes -= _internal_heap_bytes(fleet, image)
    return max(free_bytes, 0) + _STARTER_BYTES


def _internal_heap_bytes(fleet: Fleet, image: bytes) -> int:
    """Return the most that a board without PSRAM allocates for the fleet."""
    boards = fleet.rules.boards
    if not boards.groups:
        return board_sizes(image)[0]
    inside = [board for at, board in boards.first_nodes().items() if not boards.groups[at].profile.psram_bytes]
    return max((board_sizes(image, board)[0] for board in inside), default=0)


def total_bytes(variables: Sequence[Variable]) -> int:
    """Return the size of some variables together."""
    return sum(variable.size_bytes for variable in variables)


def _excess(name: str, parts: str, memory: str, variables: Sequence[Variable], free_bytes: int, fix: str) -> Obstacle:
    largest = max(variables, key=attrgetter("size_bytes"))
    what = (
        f"{largest.place}: the application's {parts} need {total_bytes(variables):,} bytes of {memory}, but beside "
        f"Wi-Fi and the fleet a board has about {free_bytes:,} free; {largest.name} takes {largest.size_bytes:,}, "
        f"so {fix}"
    )
    return Obstacle(name, what, total_bytes(variables), free_bytes)
