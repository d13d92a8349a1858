"""Check that a fleet's boards fit the modules of `[[boards]]`, and lay out their flash (docs/hardware/profiles.md)."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import MIB, Profile
from gossamer.experiment.placement import MAPPED_FLASH_BYTES, Partitions, checkpoints_bytes, remedies, shortage
from gossamer.experiment.rules_memory import temporaries_hint
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.frozen import freezing_hint
from gossamer.hil.idf.partition_tables import TABLES, places_of
from gossamer.toolchain.modules import build_options, module_files

_SMALLER: Final = "choose a smaller model, or lower fleet.keep or fleet.peers"


def fleet_partitions(profile: Profile) -> Partitions:
    """Return the partitions of a module. They do not depend on the model, so that no later image moves them.

    PSRAM allows larger models, so such a module gives the upper half of its flash to their checkpoints and journal.
    """
    flash_mb = min(profile.flash_bytes, MAPPED_FLASH_BYTES) // MIB
    if not profile.psram_bytes or flash_mb == min(TABLES):
        return places_of(TABLES[min(flash_mb, max(TABLES))])
    eighth = flash_mb * MIB // 8
    return places_of(TABLES[flash_mb // 2]) | {"checkpoints": (4 * eighth, 3 * eighth), "journal": (7 * eighth, eighth)}


@dataclass(frozen=True)
class Needs:
    """Hold the bytes that a board allocates, those of its backbone in internal RAM, and those of a checkpoint."""

    heap_bytes: int
    backbone_bytes: int
    checkpoint_bytes: int

    @property
    def ram_bytes(self) -> int:
        """Return the RAM that the board needs without PSRAM."""
        return self.heap_bytes + self.backbone_bytes

    def fits_memory(self, profile: Profile) -> bool:
        """Tell whether the board fits the internal RAM, or all but its backbone fits the PSRAM."""
        is_external = self.backbone_bytes <= profile.ram_bytes and self.heap_bytes <= profile.free_psram_bytes
        return self.ram_bytes <= profile.ram_bytes or is_external

    def fits(self, profile: Profile) -> bool:
        """Tell whether its checkpoints fit the flash as well."""
        room_bytes = fleet_partitions(profile)["checkpoints"][1]
        return self.fits_memory(profile) and checkpoints_bytes(self.checkpoint_bytes) <= room_bytes


@dataclass(frozen=True)
class Finding:
    """One statement about the memory of boards. `lacks_ram` means that a board may not start once Wi-Fi is on."""

    what: str
    fix: str | None = None
    warns: bool = False
    lacks_ram: bool = False
    excess: tuple[str, int, int] | None = None  # For `--check-boards`: the memory, the bytes needed, and those free.

    def __str__(self) -> str:
        text = f"{self.what}; {self.fix}" if self.fix else self.what
        return f"warning: {text}" if self.warns else text


def check_group(fleet: Fleet, at: int, needs: Needs, room_bytes: int) -> Finding:
    """Return a finding about the memory of a group's boards, of which Wi-Fi leaves `room_bytes`. Raises RunError."""
    profile = fleet.rules.boards.groups[at].profile
    group = f"boards[{at}]"
    what = f"a board needs {needs.ram_bytes:,} bytes of RAM"
    smaller = _SMALLER + freezing_hint(fleet)
    if not needs.fits(profile):
        mend = ", or ".join([*remedies(profile, needs.ram_bytes, needs.fits), smaller])
        if not needs.fits_memory(profile):
            mend += temporaries_hint(fleet.rules, needs.ram_bytes - profile.memory_bytes, fleet.own.peers_max)
            raise RunError(f"{group}: {what}, but {shortage(profile)}", str(fleet.path), mend)
        flash_bytes = fleet_partitions(profile)["checkpoints"][1]
        what = f"checkpoints need {checkpoints_bytes(needs.checkpoint_bytes):,} bytes of flash"
        raise RunError(f"{group}: {what}, but {profile} has {flash_bytes:,} for them", str(fleet.path), mend)
    tight = f"with Wi-Fi only about {room_bytes:,} are free"
    if profile.psram_bytes and needs.backbone_bytes > room_bytes:
        inside = f"its backbone needs {needs.backbone_bytes:,} bytes of internal RAM"
        excess = "ram", needs.backbone_bytes, room_bytes
        return Finding(
            f"{group}: {inside}, and {tight}", "choose a smaller backbone or input", warns=True, excess=excess
        )
    if profile.psram_bytes and needs.ram_bytes > min(profile.ram_bytes, room_bytes):
        return Finding(f"{group}: {what}, which {profile} takes from its PSRAM")
    if needs.ram_bytes > room_bytes:
        mend = ", or ".join([*remedies(replace(profile, stated_ram_bytes=room_bytes), 0, needs.fits), smaller])
        mend += temporaries_hint(fleet.rules, needs.ram_bytes - room_bytes, fleet.own.peers_max)
        excess = "ram", needs.ram_bytes, room_bytes
        return Finding(f"{group}: {what}, and {tight}", mend, warns=True, lacks_ram=True, excess=excess)
    return Finding(f"{group}: {what}, of {profile.ram_bytes:,} on {profile}")


def needs_other_psram(before: Fleet, after: Fleet, count: int) -> bool:
    """Tell whether any of `count` boards would need a PSRAM that its program was not built for."""
    pairs = ((before.rules.boards.profile(board), after.rules.boards.profile(board)) for board in range(count))
    return any(new.psram_bytes and new.hardware != old.hardware for old, new in pairs)


def _modules(fleet: Fleet) -> list[Profile]:
    return list({group.profile.hardware: group.profile for group in fleet.rules.boards.groups}.values())


def fleet_module_files(fleet: Fleet) -> dict[str, bytes]:
    """Return the partition table and the sdkconfig options of each module, by file name."""
    files = [module_files(profile, fleet_partitions(profile)) for profile in _modules(fleet)]
    return {name: contents for own in files for name, contents in own.items()}


def module_advice(fleet: Fleet) -> Iterator[str]:
    """Say how to build the program for each module without `fleet flash`."""
    for profile in _modules(fleet):
        name = profile.hardware
        yield f"for {name}, idf.py needs the options {build_options(profile)} -D GOSSAMER_MODULE={name}"
