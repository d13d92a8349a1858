"""Build a fleet's ESP-IDF project for the emulator, beside the owner's own build and without touching its `out`."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer._system import IS_WINDOWS
from gossamer.errors import RunError, need_linux
from gossamer.experiment import Fleet
from gossamer.files import write_changed
from gossamer.fleet._building.project import LINK, link_project, linked_folder
from gossamer.fleet._chip.emulator import Qemu, find_qemu, qemu_command
from gossamer.fleet._flashing.idf import Idf, find_idf
from gossamer.fleet._flashing.program import Program, Variant
from gossamer.fleet.partitions import flash_mb_of, program_files
from gossamer.native import FIRMWARE

_PORT: Final = FIRMWARE / "port/esp_idf"
_GENERATED: Final = "build-chip-fleet"  # The starters' .gitignore covers build-*.
_AROUND_APP: Final = "build-chip-app"
_USUAL_PSRAM_MB: Final = 8
_DRIVERS: Final = "esp_driver_gpio esp_driver_i2c esp_driver_i2s esp_driver_usb_serial_jtag esp_psram esp_timer vfs"


@dataclass(frozen=True)
class ChipProgram:
    """A build, with the emulator's command for it and the tools that decode its backtraces."""

    program: Program
    flash_bytes: int
    command: Sequence[str]
    elf: Path
    addr2line: Path

    def flash(self, image: bytes, identity: bytes) -> bytes:
        """Return the whole flash of a newly flashed board. Raises RunError."""
        table = self.program.table
        if len(image) > table["experiment"][1]:
            what = f"the image has {len(image):,} bytes; boards have room for {table['experiment'][1]:,}"
            raise RunError(what, None, "choose a smaller model or window")
        flash = bytearray(b"\xff" * self.flash_bytes)
        for offset, part in {
            **self.program.parts,
            table["identity"][0]: identity,
            table["experiment"][0]: image,
        }.items():
            flash[offset : offset + len(part)] = part
        return bytes(flash)


def find_chip_tools() -> tuple[Idf, Qemu]:
    """Return the owner's ESP-IDF and Espressif's QEMU. Raises RunError with the command that installs one."""
    if IS_WINDOWS:  # There, QEMU's standard streams would change the line endings in binary messages.
        need_linux("--on chip", RunError)
    idf = find_idf(may_use_docker=False)
    return idf, find_qemu(idf)


def build_for_chip(
    tools: tuple[Idf, Qemu], fleet: Fleet, app: Path, image: bytes, boards: int, say: Callable[[str], None]
) -> Sequence[ChipProgram]:
    """Return the program of each board; boards with the same module share one. Raises RunError, OSError."""
    idf, qemu = tools
    for warning in qemu.warnings():
        say(warning)
    project = _project_of(fleet, app)
    generated = project / _GENERATED
    write_changed(generated, program_files(fleet, image, flash_mb_of(linked_folder(fleet.path.parent))))
    kind = next(iter(fleet.own.board), None)
    variants = [
        Variant(project, generated, fleet.rules.boards.declared(number), kind, is_emulated=True)
        for number in range(boards)
    ]
    built: dict[Path, ChipProgram] = {}
    for variant in variants:
        if variant.configured not in built:
            say(f"building {variant.configured.parent} with {idf}; the first time, this takes a few minutes")
            _renew_settings(variant)
            program = variant.build(idf, lambda done, total: None)
            built[variant.configured] = _describe(variant, program, qemu)
            say(program.describe())
    return [built[variant.configured] for variant in variants]


def _project_of(fleet: Fleet, app: Path) -> Path:
    """Return the project that an application belongs to; one that has none gets one with the fleet's settings."""
    home = fleet.path.parent
    if app.resolve() == (home / "main").resolve() and (home / "CMakeLists.txt").is_file():
        if not (home / LINK).is_file() or FIRMWARE.as_posix() not in (home / LINK).read_text("utf-8", "replace"):
            link_project(fleet.path, linked_folder(home))
        return home
    sources = sorted(app.glob("*.c")) if app.is_dir() else [app]
    if not sources or not sources[0].is_file():
        raise RunError("has no .c file with app_main()", str(app), "name the main/ of an ESP-IDF project")
    names = " ".join(f'"{source.resolve().as_posix()}"' for source in sources)
    board = "gossamer_board" if fleet.own.board else ""
    lists = [
        "cmake_minimum_required(VERSION 3.16)",
        f'include("{_PORT.as_posix()}/fleet.cmake")',
        "include($ENV{IDF_PATH}/tools/cmake/project.cmake)",
        "set(COMPONENTS main)",
        "project(application)",
    ]
    main = f"idf_component_register(SRCS {names} PRIV_REQUIRES gossamer_fleet {board} {_DRIVERS})\n"
    files = {"CMakeLists.txt": "\n".join([*lists, ""]).encode(), "main/CMakeLists.txt": main.encode()}
    for name, path in ("sdkconfig.defaults", home), ("main/idf_component.yml", sources[0].parent):
        if (given := path / Path(name).name).is_file():
            files[name] = given.read_bytes()
        else:
            (home / _AROUND_APP / name).unlink(missing_ok=True)
    write_changed(home / _AROUND_APP, files)
    return home / _AROUND_APP


def _renew_settings(variant: Variant) -> None:
    """Delete the build's configuration if what it was derived from has changed; ESP-IDF would keep it."""
    sources = [*variant.project.glob("sdkconfig*"), *variant.out.glob("*sdkconfig*"), *variant.out.glob("*.csv")]
    sources += _PORT.glob("**/sdkconfig.*")
    contents = [path.read_bytes() for path in sorted(map(Path.resolve, sources))]
    digest = hashlib.sha256(b"\0".join(contents)).hexdigest().encode()
    record = variant.configured.with_suffix(".sources")
    if not record.is_file() or record.read_bytes() != digest:
        variant.configured.unlink(missing_ok=True)
        write_changed(record.parent, {record.name: digest})


def _psram_mb(variant: Variant) -> int:
    """Return the size of a board's PSRAM, or the usual one if the fleet file does not say which module it has."""
    if variant.profile is not None:
        return variant.profile.psram_bytes >> 20
    if variant.kind is not None and variant.kind.is_psram_known:
        return variant.kind.profile.psram_bytes >> 20
    return _USUAL_PSRAM_MB


def _describe(variant: Variant, program: Program, qemu: Qemu) -> ChipProgram:
    folder = variant.configured.parent
    description = json.loads((folder / "project_description.json").read_bytes())
    if "gossamer_emulator" not in description["build_components"]:
        fix = f"include {LINK} in its CMakeLists.txt, as the projects of `gossamer new` do"
        raise RunError("does not use Gossamer's fleet.cmake, which --on chip needs", str(variant.project), fix)
    compiler = Path(description["c_compiler"])
    settings = variant.settings()
    psram_mb = _psram_mb(variant) if program.uses_psram else 0
    command = qemu_command(qemu, psram_mb, is_octal=settings.get("SPIRAM_MODE_OCT") == "y")
    flash_mb = int(settings["ESPTOOLPY_FLASHSIZE"].strip('"MB'))
    addr2line = compiler.with_name(re.sub(r"gcc(?=(\.exe)?$)", "addr2line", compiler.name))
    return ChipProgram(program, flash_mb << 20, command, (folder / description["app_elf"]).resolve(), addr2line)
