"""Define `[[boards]]`: which nodes run on which modules, and how much memory each has (docs/hardware/profiles.md)."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from itertools import combinations, pairwise
from typing import TYPE_CHECKING, Annotated, Any, Final, Literal

from pydantic import AfterValidator, BeforeValidator, Field, WithJsonSchema

from gossamer.experiment._explain import Finding
from gossamer.experiment.free_memory import FREE_RAM_BYTES
from gossamer.experiment.group_learning import GroupLearning
from gossamer.experiment.section import Section
from gossamer.spec.constants import NODE_ID_MAX

KIB: Final = 1 << 10
MIB: Final = 1 << 20
CHIP_RAM_BYTES: Final = 512 * KIB
# Espressif's ESP32-S3-WROOM-1 and WROOM-2 modules, smallest first. N is the flash in MB, and R the PSRAM.
MODULES: Final = ("n4", "n8", "n16", "n4r2", "n8r2", "n16r2", "n4r8", "n8r8", "n16r8", "n32r8", "n16r16", "n32r16")
_FLASH_MIB: Final = (4, 8, 16, 32)
_PSRAM_MIB: Final = (0, 2, 4, 8, 16)
_SIZE: Final = r"^(\d+(?:\.\d+)?) ?(?:([kKmM])(?:i?B)?|B)?$"
_RANGE: Final = r" *(\d{1,5}) *(?:(-) *(\d{1,5})? *)?"


def parse_size(value: Any) -> Any:
    """Turn a size such as "48k" or "8MB" into bytes, counting in powers of two. Raises ValueError."""
    if not isinstance(value, str):
        return value
    if not (found := re.match(_SIZE, value)):
        raise ValueError('not a size; write it like "48k" or "8M", or as a number of bytes')
    return int(float(found[1]) * {"k": KIB, "m": MIB, "": 1}[(found[2] or "").lower()])


def size_text(size_bytes: int) -> str:
    """Write a size as the options of [[boards]] take it: 49152 is 48k."""
    for unit, letter in (MIB, "M"), (KIB, "k"):
        if size_bytes and size_bytes % unit == 0:
            return f"{size_bytes // unit}{letter}"
    return str(size_bytes)


def _ram(size_bytes: int) -> int:
    if size_bytes > CHIP_RAM_BYTES:
        raise ValueError("an ESP32-S3 has 512k of internal RAM; give external RAM as psram")
    if size_bytes < KIB:
        raise ValueError('less than 1k; a number without a unit counts bytes, so write it like "48k"')
    return size_bytes


def _one_of(sizes_mib: tuple[int, ...]) -> AfterValidator:
    def check(size_bytes: int) -> int:
        if size_bytes not in [size * MIB for size in sizes_mib]:
            raise ValueError(f"the sizes are {', '.join(size_text(size * MIB) for size in sizes_mib)}")
        return size_bytes

    return AfterValidator(check)


@cache
def _node_ranges(text: str) -> tuple[range, ...]:
    """Read nodes such as "0, 4-15" or "16-", which has no end. Raises ValueError."""
    found = []
    for part in text.split(","):
        if not (match := re.fullmatch(_RANGE, part)):
            raise ValueError('not a list of nodes; write it like "4-15" or "0, 2, 8-"')
        first = int(match[1])
        last = int(match[3]) if match[3] else NODE_ID_MAX if match[2] else first
        if not first <= last <= NODE_ID_MAX:
            raise ValueError(f"a range must ascend, and end at {NODE_ID_MAX} or below")
        found.append(range(first, last + 1))
    return tuple(found)


def _nodes_text(value: Any) -> Any:
    """Accept a number, or a list of numbers, for the text that names them."""
    items = value if isinstance(value, tuple) else (value,)
    if items and all(type(item) is int for item in items):
        value = ", ".join(map(str, items))
    if isinstance(value, str):
        _node_ranges(value)
    return value


def _module_name(value: Any) -> Any:
    """Accept what is printed on a module, such as ESP32-S3-WROOM-1-N16R8."""
    found = re.fullmatch(r"(?:esp32-s3-[\w-]+-)?(n\d+(?:r\d+)?)v?a?", value.lower()) if isinstance(value, str) else None
    return found[1] if found else value


def _usual_mode(psram_bytes: int) -> Literal["quad", "octal"]:
    return "octal" if psram_bytes >= 8 * MIB else "quad"


_NUMBER: Final = {"type": "integer", "minimum": 0}
_Size = Annotated[
    int, BeforeValidator(parse_size), WithJsonSchema({"anyOf": [_NUMBER, {"type": "string", "pattern": _SIZE}]})
]
_Nodes = Annotated[
    str,
    BeforeValidator(_nodes_text),
    WithJsonSchema({"anyOf": [{"type": "string"}, _NUMBER, {"type": "array", "items": _NUMBER}]}),
]
if TYPE_CHECKING:
    ModuleName = str
else:
    ModuleName = Annotated[Literal[MODULES], BeforeValidator(_module_name)]
FlashSize = Annotated[_Size, _one_of(_FLASH_MIB)]
PsramSize = Annotated[_Size, _one_of(_PSRAM_MIB)]


@dataclass(frozen=True)
class Profile:
    """Hold the memory of one kind of board. The defaults are those of a node that no group names."""

    module: str | None = None
    stated_ram_bytes: int | None = None
    psram_bytes: int = 0
    psram_mode: Literal["quad", "octal"] = "quad"
    flash_bytes: int = 4 * MIB

    @classmethod
    def of(cls, module: str) -> Profile:
        """Return the profile of a module. Raises ValueError for an unknown one."""
        return BoardGroup(module=module).profile

    @property
    def ram_bytes(self) -> int:
        """Return the internal RAM that a node may use."""
        return min(self.stated_ram_bytes or FREE_RAM_BYTES, FREE_RAM_BYTES)

    @property
    def free_psram_bytes(self) -> int:
        """Return the PSRAM that a node may use. A sixteenth stays with the system."""
        return self.psram_bytes // 16 * 15

    @property
    def memory_bytes(self) -> int:
        """Return the most memory that a node may need: its arena is in either the internal RAM or the PSRAM."""
        return max(self.ram_bytes, self.free_psram_bytes)

    @property
    def hardware(self) -> str:
        """Name what a firmware is built for: n16r8, or n16r8-quad if the PSRAM is not like that of the module."""
        name = f"n{self.flash_bytes // MIB}" + (f"r{self.psram_bytes // MIB}" if self.psram_bytes else "")
        return name if self.psram_mode == _usual_mode(self.psram_bytes) else f"{name}-{self.psram_mode}"

    def __str__(self) -> str:
        """Name the profile: N16R8, or N4 with 48k of RAM."""
        ram = f" with {size_text(self.stated_ram_bytes)} of RAM" if self.stated_ram_bytes else ""
        return self.hardware.partition("-")[0].upper() + ram


class BoardGroup(GroupLearning):
    """A group of nodes that run on the same kind of board. Without any, all nodes have 4 MB of flash and no PSRAM."""

    nodes: _Nodes | None = None
    """The nodes of this group, such as `"4-15"`, or `"0, 8-"` without an end. By default, all that no other names."""
    module: ModuleName | None = None
    """The ESP32-S3 module. `n16r8` has 16 MB of flash and 8 MB of PSRAM."""
    ram: Annotated[_Size, AfterValidator(_ram)] | None = None
    """Internal RAM that a node may use, in bytes or like `"48k"`. The default and the most is 300,000."""
    psram: PsramSize | None = None
    """Size of the PSRAM, such as `"8M"`. It replaces the module's; 0 leaves the PSRAM unused."""
    psram_mode: Literal["quad", "octal"] | None = None
    """Interface of the PSRAM. By default it is `octal` from 8 MB on, as in Espressif's modules."""
    flash: FlashSize | None = None
    """Size of the flash, such as `"16M"`. It replaces the module's."""
    clock_mhz: Annotated[float, Field(ge=1, le=240)] | None = None
    """CPU frequency of these boards in modelled times and energies, such as 80, 160 or 240. It replaces
    `time.clock_mhz`. Only for experiments."""

    @property
    def ranges(self) -> tuple[range, ...]:
        """Return the nodes that the group names; none if it takes the remaining ones."""
        return () if self.nodes is None else _node_ranges(self.nodes)

    @property
    def profile(self) -> Profile:
        """Return the memory of this group's boards."""
        flash_mib, _, psram_mib = (self.module or MODULES[0])[1:].partition("r")
        psram = int(psram_mib or 0) * MIB if self.psram is None else self.psram
        mode = self.psram_mode or _usual_mode(psram)
        return Profile(self.module, self.ram, psram, mode, self.flash or int(flash_mib) * MIB)


class BoardsSection(Section):
    """Hold the `[[boards]]` of a file, as a table like all other sections."""

    groups: Annotated[tuple[BoardGroup, ...], Field(max_length=255)] = ()

    def unused(self) -> tuple[str, ...]:
        """Leave the section out of a file that has no groups."""
        return () if self.groups else ("groups",)

    def without_clocks(self) -> BoardsSection:
        """Return the same groups with the default clock."""
        groups = tuple(group.model_copy(update={"clock_mhz": None}) for group in self.groups)
        return self.model_copy(update={"groups": groups})

    def group_of(self, node: int) -> int | None:
        """Return the position of a node's group in `groups`, or None if it has none."""
        named = (at for at, group in enumerate(self.groups) if any(node in span for span in group.ranges))
        others = (at for at, group in enumerate(self.groups) if group.nodes is None)
        return next(named, next(others, None))

    def declared(self, node: int) -> Profile | None:
        """Return the profile of a node's group, or None if it has no group."""
        at = self.group_of(node)
        return None if at is None else self.groups[at].profile

    def profile(self, node: int) -> Profile:
        """Return the memory of a node's board."""
        return self.declared(node) or Profile()

    def spans(self) -> list[tuple[range, int]]:
        """Return all nodes that have a group as ascending ranges, each with the position of its group."""
        edges = {edge for group in self.groups for nodes in group.ranges for edge in (nodes.start, nodes.stop)}
        found = [(range(*ends), self.group_of(ends[0])) for ends in pairwise(sorted({0, NODE_ID_MAX + 1, *edges}))]
        return [(nodes, at) for nodes, at in found if at is not None]

    def first_nodes(self, nodes: int = NODE_ID_MAX + 1) -> dict[int, int]:
        """Return the first node of each group that has one below `nodes`, by the group's position."""
        return dict(sorted({at: span.start for span, at in reversed(self.spans()) if span.start < nodes}.items()))

    def warnings(self, nodes: int) -> list[str]:
        """Name the groups that have none of the first `nodes` nodes."""
        return [
            f"boards[{at}].nodes: is '{group.nodes}', but the nodes are 0-{nodes - 1}, so this group has no effect"
            for at, group in enumerate(self.groups)
            if group.ranges and min(span.start for span in group.ranges) >= nodes
        ]


def as_groups(table: Any) -> Any:
    """Turn the `boards` of a file into the table of `BoardsSection`.

    An option next to `groups`, as `--set boards.module=n16r8` or a plain `[boards]` gives it, applies to every group.
    """
    if isinstance(table, list):
        return {"groups": table}
    if not isinstance(table, dict):
        return table
    common = {key: value for key, value in table.items() if key != "groups"}
    groups = table.get("groups") or ([{}] if common else [])
    if isinstance(groups, list):
        groups = [group | common if isinstance(group, dict) else group for group in groups]
    return {"groups": groups}


def check_boards(boards: BoardsSection) -> Iterator[Finding]:
    """Yield the groups that share a node with an earlier one, and options without an effect."""
    for (first, one), (second, other) in combinations(enumerate(boards.groups), 2):
        shared = [max(a.start, b.start) for a in one.ranges for b in other.ranges if a[0] <= b[-1] and b[0] <= a[-1]]
        if shared:
            what = f"node {min(shared)} is also in boards[{first}]"
            yield ("boards", second, "nodes"), what, "put each node into one group"
        elif one.nodes is None and other.nodes is None:
            what = f"is missing here and in boards[{first}]"
            yield ("boards", second, "nodes"), what, 'name the nodes of all groups but one, such as nodes = "4-15"'
    for at, group in enumerate(boards.groups):
        if group.psram_mode is not None and not group.profile.psram_bytes:
            yield ("boards", at, "psram_mode"), "has no effect without PSRAM", 'remove it, or add psram = "8M"'
