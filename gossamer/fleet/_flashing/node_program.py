"""Build the ESP-IDF node of an experiment for one board, in a project that is kept in the cache."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, Literal

from gossamer.cache import building, forget_unused, make_cache_folder, reuse
from gossamer.errors import RunError
from gossamer.experiment import (
    BLOCK_BYTES,
    BLOCK_BYTES_WITH_WIFI,
    FREE_RAM_BYTES,
    FREE_RAM_BYTES_WITH_WIFI,
    MIB,
    Partitions,
    Placement,
    Profile,
)
from gossamer.files import write_changed
from gossamer.fleet._flashing.contents import Board
from gossamer.fleet._flashing.idf import Idf
from gossamer.fleet._flashing.program import Program, read_program, run_build
from gossamer.hil import check_module
from gossamer.job import Job
from gossamer.native import FIRMWARE, memory_plan, rules_text
from gossamer.toolchain import module_files

Connection = Literal["Wi-Fi", "UART", "USB"]

_PORT: Final = FIRMWARE / "port/esp_idf"
_DEFAULTS: Final[Mapping[Connection, tuple[str, ...]]] = {
    "Wi-Fi": ("sdkconfig.defaults",),
    "UART": ("sdkconfig.defaults", "sdkconfig.serial"),
    "USB": ("sdkconfig.defaults", "sdkconfig.usb"),
}
_OPTIONS_VARIABLE: Final = "SDKCONFIG_DEFAULTS"  # ESP-IDF's own: files of options, with semicolons between them.


@dataclass(frozen=True)
class NodeVariant:
    """What a node's program depends on besides the experiment."""

    profile: Profile
    partitions: Partitions
    connection: Connection

    def __str__(self) -> str:
        return f"{self.profile} over {self.connection}"

    def build(self, job: Job, idf: Idf, on_step: Callable[[int, int], None]) -> Program:
        """Build what is out of date. Raises RunError, OSError.

        ESP-IDF ignores changed defaults, so each set of options has a project. Experiments share it.
        """
        files = self._files(job)
        digest = hashlib.sha256(os.fsencode(f"{idf}\n{FIRMWARE}\n") + files["sdkconfig.defaults"]).hexdigest()
        project = make_cache_folder(RunError) / "esp-idf-nodes" / digest[:24]
        project.mkdir(parents=True, exist_ok=True)
        reuse(project)
        forget_unused(project.parent)
        with building(project):
            write_changed(project, files)
            run_build(idf, project, project, "build", ["-B", "build"], on_step)
            return read_program(project / "build", uses_psram=self.profile.psram_bytes > 0)

    def _files(self, job: Job) -> dict[str, bytes]:
        files = module_files(self.profile, self.partitions)
        options = [(_PORT / name).read_bytes() for name in _DEFAULTS[self.connection]]
        options += [files.pop(f"sdkconfig.{self.profile.hardware}"), *_users_options()]
        lines = [
            "cmake_minimum_required(VERSION 3.16)",
            f'set(EXTRA_COMPONENT_DIRS "{_PORT.as_posix()}/components/gossamer_node")',
            "set(SDKCONFIG_DEFAULTS sdkconfig.defaults)",
            f"set(GOSSAMER_LAYERS {job.experiment.network.layers_room})",
        ]
        if (rules := rules_text(job)) is not None:
            files["rules.c"] = rules.encode()
            lines.append("set(GOSSAMER_RULES rules.c)")
        lines += ["include($ENV{IDF_PATH}/tools/cmake/project.cmake)", "set(COMPONENTS main)", "project(gossamer_node)"]
        files |= {name: (_PORT / name).read_bytes() for name in ("main/main.c", "main/CMakeLists.txt")}
        return files | {"CMakeLists.txt": "\n".join([*lines, ""]).encode(), "sdkconfig.defaults": b"\n".join(options)}


def _users_options() -> list[bytes]:
    try:
        return [Path(name).read_bytes() for name in os.environ.get(_OPTIONS_VARIABLE, "").split(";") if name]
    except OSError as error:
        what = f"names {error.filename}, which cannot be read"
        raise RunError(what, _OPTIONS_VARIABLE, "correct or unset it") from error


def variant_for(job: Job, node: int, board: Board, connection: Connection, say: Callable[[str], None]) -> NodeVariant:
    """Choose the program for a node's module in [[boards]], or else for the module that its board reports.

    Raises RunError if the node does not fit the board.
    """
    group = job.experiment.boards.group_of(node)
    if group is None:
        placement = _placement_on(board, memory_plan(job.image, node), len(job.image))
        needed_bytes = sum(placement.parts.values())  # Only a declared module keeps the samples in flash.
    else:
        placement = job.placements[group]
        check_module(board.port, placement.profile, {"flash_mb": board.flash_mb, "psram_mb": board.psram_mb})
        needed_bytes = placement.least_ram_bytes
    profile = placement.profile
    if profile.psram_bytes:
        usual_bytes = most_bytes = profile.free_psram_bytes + placement.parts["node"]
    elif connection == "Wi-Fi":
        usual_bytes, most_bytes = BLOCK_BYTES_WITH_WIFI, FREE_RAM_BYTES_WITH_WIFI
    else:
        usual_bytes, most_bytes = BLOCK_BYTES, FREE_RAM_BYTES
    variant = NodeVariant(profile, placement.partitions, connection)
    what = f"node {node} needs {needed_bytes:,} bytes of RAM, and {variant} leaves about {usual_bytes:,}"
    fix = "use a module with more PSRAM, or a smaller model, shard or FIFO (see `gossamer experiment size`)"
    if group is None and placement.least_ram_bytes <= usual_bytes:
        fix = f'set boards.module = "{profile.hardware}", which lets nodes keep their samples in flash'
    if needed_bytes > most_bytes:
        raise RunError(what, str(board), fix)
    if misfit := placement.misfit():
        raise RunError(misfit[0], str(board), misfit[1])
    if needed_bytes > usual_bytes:
        say(f"warning: {what}; if it does not start, {fix}")
    return variant


def _placement_on(board: Board, parts: Mapping[str, int], image_bytes: int) -> Placement:
    """Use all of a board's PSRAM but the least flash that suffices, so that different boards can share a program."""
    psram_mb = board.psram_mb or 0
    profile = Profile(psram_bytes=psram_mb * MIB, psram_mode="octal" if psram_mb >= 8 else "quad")
    while not Placement(profile, parts, image_bytes).fits and profile.flash_bytes < (board.flash_mb or 0) * MIB:
        profile = replace(profile, flash_bytes=2 * profile.flash_bytes)
    if board.flash_mb and board.flash_mb * MIB < profile.flash_bytes:
        raise RunError(f"has {board.flash_mb} MB of flash, but a node needs 4 MB", str(board), "use a board with more")
    return Placement(profile, parts, image_bytes)
