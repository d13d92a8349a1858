"""Check that the nodes of an experiment fit the boards of `[[boards]]`, and write their files for ESP-IDF."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Final, get_args

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import MODULES, NodeLink, Profile, node_room_bytes, why_not_frugal
from gossamer.experiment.placement import Partitions, Placement
from gossamer.experiment.rules_memory import temporaries_hint
from gossamer.job import Job
from gossamer.native import rules_sources
from gossamer.timing.oversize import parts_if_large

_PROGRAM_BYTES_MAX: Final = 64 << 10  # An emulated node's variables and stack take far less RAM than this.


def misfits(job: Job, where: str = "hil") -> list[Problem]:
    """Return a problem for each group whose boards are too small. Only real boards all hold the same image."""
    found = []
    image_bytes = len(job.image if where == "hil" else job.image_of(0))
    for at, shared in job.placements.items():
        placement = replace(shared, image_bytes=image_bytes)
        if misfit := placement.misfit():
            what, mend = misfit
            hint = None if placement.fits_memory else why_not_frugal(job.experiment, job.experiment.boards.groups[at])
            mend += temporaries_hint(job.experiment, placement.missing_bytes)
            found.append(Problem("", f"boards[{at}]", what, f"{mend}; {hint}" if hint else mend))
    return found


def check_profiles(job: Job, where: str = "hil") -> None:
    """Raise ExperimentError if the nodes of any group do not fit its boards."""
    if problems := misfits(job, where):
        raise ExperimentError(problems)


def check_cluster(job: Job) -> None:
    """Refuse an experiment that a cluster's nodes cannot run, before its files are written. Raises GossamerError."""
    from gossamer.link.free import check_real_time
    from gossamer.link.remote_place import check_remote_faults
    from gossamer.link.virtual import check_virtual_clock

    (check_virtual_clock if job.experiment.has_virtual_clock else check_real_time)(job.experiment)
    check_remote_faults(job.experiment)
    if problems := _emulator_misfits(job):
        raise ExperimentError(problems)


def place_misfits(job: Job, where: str) -> list[Problem]:
    """Return a problem if nodes without a group are too large for the processor emulator."""
    return _emulator_misfits(job) if where == "emu" and job.experiment.emu.machine == "kc705" else []


def _emulated_room_bytes(job: Job) -> int:
    """Return the RAM beside an emulated node's program, which this builds. Without a toolchain, return all its RAM."""
    from gossamer.toolchain import ToolchainError, find
    from gossamer.twin_emu import node_image
    from gossamer.twin_emu.firmware import DATA_BYTES, has_counted_clock

    try:
        find()
    except ToolchainError:  # The nodes of a cluster run elsewhere.
        return DATA_BYTES
    symbols = node_image(rules_sources(job), counted=has_counted_clock(job.experiment)).symbols
    return symbols["gs_memory_end"][0] - symbols["gs_memory_begin"][0]


def _emulator_misfits(job: Job) -> list[Problem]:
    from gossamer.twin_emu.checks.sizes import line_bytes
    from gossamer.twin_emu.firmware import DATA_BYTES

    buffer_bytes = line_bytes(int(job.config["mtu"]))
    certain_bytes = DATA_BYTES - _PROGRAM_BYTES_MAX - buffer_bytes
    parts = parts_if_large(job, certain_bytes)
    if parts is None or (arena_bytes := sum(parts.values()) - parts["node"]) <= certain_bytes:
        return []
    if arena_bytes <= (free_bytes := _emulated_room_bytes(job) - buffer_bytes):
        return []
    what = f"a node needs {arena_bytes:,} bytes of RAM, but an emulated one without a module has {free_bytes:,}"
    mend = "choose a smaller model, shard or FIFO (see `gossamer experiment size`)"
    module = next((name for name in MODULES if Placement(Profile.of(name), parts, len(job.image_of(0))).fits), None)
    if module is None:
        mend = f"no module holds such a node, so {mend}"
    elif job.experiment.boards.groups:
        mend = f'add [[boards]] with module = "{module}" for the remaining nodes, or {mend}'
    else:
        mend = f'set boards.module = "{module}", the smallest that fits, or {mend}'
    return [Problem("", "boards.module", what, mend + temporaries_hint(job.experiment, arena_bytes - free_bytes))]


def write_module_files(job: Job, out: Path) -> Iterator[Path | str]:
    """Write a partition table and sdkconfig options for each module; yield their paths, and how to use them."""
    from gossamer.toolchain.modules import build_options, module_files

    by_hardware: dict[str, list[Placement]] = {}
    for placement in job.placements.values():
        by_hardware.setdefault(placement.profile.hardware, []).append(placement)
    for name, placements in by_hardware.items():
        profile = placements[0].profile
        for file, contents in module_files(profile, _shared_partitions(placements)).items():
            (out / file).write_bytes(contents)
            yield out / file
        defaults = f'-D SDKCONFIG_DEFAULTS="sdkconfig.defaults;sdkconfig.{name}"'
        yield f"for {name}, copy both into the project, and run: idf.py {build_options(profile)} {defaults} flash"
        largest = max(placements, key=lambda it: it.least_ram_bytes)
        for link in get_args(NodeLink):  # from the one that leaves the most
            room_bytes = node_room_bytes(link, job.experiment.link.mtu_bytes, measured=job.experiment.time.measured)
            if not largest.within(room_bytes).fits_memory:
                what = f"a node on {name} needs {largest.least_ram_bytes:,} bytes of RAM"
                mend = f"choose a module with PSRAM, or state ram = {room_bytes}"
                yield f"warning: {what}, and with {link} only about {room_bytes:,} are free; {mend}"
                break


def room_notes(job: Job, placement: Placement) -> Iterator[str]:
    """Describe each link beside which an ESP-IDF node cannot have the internal RAM that its placement assumes."""
    for link in get_args(NodeLink):
        room_bytes = node_room_bytes(link, job.experiment.link.mtu_bytes, measured=job.experiment.time.measured)
        tight = placement.within(room_bytes)
        if placement.ram_bytes <= room_bytes and placement.fits_memory:
            continue
        if not tight.fits_memory:
            outcome = f"needs {'more ' if placement.profile.psram_bytes else ''}PSRAM"
        else:
            outcome = "uses its PSRAM" if tight.psram_bytes else "keeps its samples in flash"
        room = f"with {link}, ESP-IDF leaves about {room_bytes:,} bytes of RAM"
        yield f"{room}, so a node on {placement.profile} {outcome}"


def _shared_partitions(placements: list[Placement]) -> Partitions:
    """Return one table for groups with the same module, which differ only in their RAM and their checkpoints."""
    return max(placements, key=lambda it: (it.checkpoint_bytes, it.memories["shard"] == "flash")).partitions
