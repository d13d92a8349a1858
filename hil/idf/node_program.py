"""Build the ESP-IDF node of an experiment for one board, in a project that is kept in the cache."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, Literal

from gossamer.errors import RunError
from gossamer.experiment import FREE_RAM_BYTES, MIB, NodeBuffers, NodeLink, Profile, node_room_bytes
from gossamer.experiment.placement import Partitions, Placement
from gossamer.experiment.rules_memory import temporaries_hint
from gossamer.hil.idf.contents import Board
from gossamer.hil.idf.idf import Idf
from gossamer.hil.idf.program import Program, clean_build, read_program, run_build
from gossamer.hil.modules import check_module
from gossamer.job import Job
from gossamer.native import FIRMWARE, rules_text
from gossamer.native.plan import memory_plan
from gossamer.toolchain.modules import module_files
from gossamer.util.cache import building, forget_unused, make_cache_folder, note_use, reuse, seal
from gossamer.util.files import write_changed

Connection = Literal["Wi-Fi", "UART", "USB"]

_PORT: Final = FIRMWARE / "port/esp_idf"
_DEFAULTS: Final[Mapping[Connection, tuple[str, ...]]] = {
    "Wi-Fi": ("sdkconfig.defaults",),
    "UART": ("sdkconfig.defaults", "sdkconfig.serial"),
    "USB": ("sdkconfig.defaults", "sdkconfig.usb"),
}
_MAIN: Final = ("main/main.c", "main/last_panic.c", "main/last_panic.h", "main/CMakeLists.txt")
_OPTIONS_VARIABLE: Final = "SDKCONFIG_DEFAULTS"  # ESP-IDF's own: files of options, with semicolons between them.


@dataclass(frozen=True)
class NodeVariant:
    """What a node's program depends on besides the experiment."""

    profile: Profile
    partitions: Partitions
    connection: Connection
    room_bytes: int  # of the internal RAM

    def __str__(self) -> str:
        return f"{self.profile} over {self.connection}"

    def build(self, job: Job, idf: Idf, on_step: Callable[[int, int], None]) -> Program:
        """Build what is out of date. Raises RunError, OSError."""
        return build_cached(self._files(job), idf, on_step, uses_psram=self.profile.psram_bytes > 0)

    def _files(self, job: Job) -> dict[str, bytes]:
        files = module_files(self.profile, self.partitions)
        options = [(_PORT / name).read_bytes() for name in _DEFAULTS[self.connection]]
        options.append(f"CONFIG_GOSSAMER_NODE_RAM_BYTES={self.room_bytes}\n".encode())
        options += [files.pop(f"sdkconfig.{self.profile.hardware}"), *users_options()]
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
        files |= {name: (_PORT / name).read_bytes() for name in _MAIN}
        return files | {"CMakeLists.txt": "\n".join([*lines, ""]).encode(), "sdkconfig.defaults": b"\n".join(options)}


def users_options() -> list[bytes]:
    """Read the sdkconfig files that the user names in SDKCONFIG_DEFAULTS. Raises RunError."""
    try:
        return [Path(name).read_bytes() for name in os.environ.get(_OPTIONS_VARIABLE, "").split(";") if name]
    except OSError as error:
        what = f"names {error.filename}, which cannot be read"
        raise RunError(what, _OPTIONS_VARIABLE, "correct or unset it") from error


def _users_buffers() -> NodeBuffers:
    text = b"\n".join(users_options()).decode(errors="replace")
    return NodeBuffers.configured(dict(re.findall(r"^CONFIG_(\w+)=(\d+)", text, re.MULTILINE)))


def build_cached(
    files: Mapping[str, bytes], idf: Idf, on_step: Callable[[int, int], None], *, uses_psram: bool, prefix: str = ""
) -> Program:
    """Build a project in the cache. `prefix` keeps other programs apart from the node. Raises RunError, OSError.

    ESP-IDF ignores changed defaults, so each set of options has a project. Experiments share it.
    """
    digest = hashlib.sha256(os.fsencode(f"{idf}\n{FIRMWARE}\n") + files["sdkconfig.defaults"]).hexdigest()
    project = make_cache_folder(RunError) / "esp-idf-nodes" / f"{prefix}{digest}"[:24]
    project.mkdir(parents=True, exist_ok=True)
    note_use(project)
    forget_unused(project.parent)
    with building(project):
        write_changed(project, files)
        build = project / "build"
        # Ninja goes by the times of files, so it would keep one that was cut.
        if build.is_dir() and not all(map(reuse, _sealed_parts(build))):
            clean_build(build)
            (project / "sdkconfig").unlink(missing_ok=True)  # ESP-IDF makes it from the defaults.
        try:
            run_build(idf, project, project, "build", ["-B", "build"], on_step)
        except KeyboardInterrupt:  # Ninja removes unfinished files, so the next build can continue.
            with suppress(OSError):
                _seal_build(build)
            raise
        _seal_build(build)
        return read_program(build, uses_psram=uses_psram)


def _sealed_parts(build: Path) -> list[Path]:
    """List the folder, and the files for the flash, of which every byte is checked."""
    return [build, *build.glob("*.bin"), *build.glob("*/*.bin")]


def _seal_build(build: Path) -> None:
    for path in _sealed_parts(build):
        seal(path)


def variant_for(
    job: Job, node: int, board: Board, connection: Connection, say: Callable[[str], None], *, uses_tls: bool = False
) -> NodeVariant:
    """Choose the program for a node's module in [[boards]], or else for the module that its board reports.

    Raises RunError if the node does not fit the board.
    """
    link: NodeLink = "a serial line" if connection != "Wi-Fi" else "MQTT with TLS" if uses_tls else "MQTT"
    room_bytes = node_room_bytes(link, job.experiment.link.mtu_bytes, _users_buffers(), job.experiment.time.measured)
    group = job.experiment.boards.group_of(node)
    if group is None:
        whole = _placement_on(board, memory_plan(job.image, node), len(job.image), room_bytes)
    else:
        whole = job.placements[group]
        check_module(board.port, whole.profile, {"flash_mb": board.flash_mb, "psram_mb": board.psram_mb})
    placement = whole.within(room_bytes)
    if not placement.fits_memory:
        what = (
            f"node {node} needs {whole.least_ram_bytes:,} bytes of RAM even with its samples in flash, and "
            f"{whole.profile} with {link} leaves about {placement.profile.memory_bytes:,}"
        )
        largest = sorted(whole.parts.keys() - {"shard", "node"}, key=lambda name: -whole.parts[name])[:3]
        sizes = "; ".join(f"{name}: {whole.parts[name]:,}" for name in largest)
        fix = (
            f"use a module with {'more ' if whole.profile.psram_bytes else ''}PSRAM, or a smaller model, batch or FIFO"
        )
        fix += f" (its largest parts are {sizes})" + temporaries_hint(job.experiment, placement.missing_bytes)
        # The room beside a serial line is only an estimate, so a node that may still fit is tried.
        if connection == "Wi-Fi" or not whole.fits_memory or whole.least_ram_bytes > FREE_RAM_BYTES:
            raise RunError(what, str(board), fix)
        say(f"warning: {what}; if it does not start, {fix}")
        placement = whole
    if misfit := placement.misfit():
        raise RunError(misfit[0], str(board), misfit[1])
    return NodeVariant(whole.profile, placement.partitions, connection, room_bytes)


def _placement_on(board: Board, parts: Mapping[str, int], image_bytes: int, room_bytes: int) -> Placement:
    """Use all of a board's PSRAM but the least flash that suffices, so that different boards can share a program."""
    psram_mb = board.psram_mb or 0
    profile = Profile(psram_bytes=psram_mb * MIB, psram_mode="octal" if psram_mb >= 8 else "quad")
    while profile.flash_bytes < (board.flash_mb or 0) * MIB:
        if Placement(profile, parts, image_bytes).within(room_bytes).flash_bytes <= profile.flash_bytes:
            break
        profile = replace(profile, flash_bytes=2 * profile.flash_bytes)
    if board.flash_mb and board.flash_mb * MIB < profile.flash_bytes:
        raise RunError(f"has {board.flash_mb} MB of flash, but a node needs 4 MB", str(board), "use a board with more")
    return Placement(profile, parts, image_bytes)
