"""Build a fleet's ESP-IDF project for tests, beside the owner's own build and without touching its `out`."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

from gossamer.crashes.symbols import Symbols, symbols_of_project
from gossamer.errors import RunError
from gossamer.fleet.config.board import BoardKind
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.cmake import LINK, link_project, linked_folder
from gossamer.fleet.firmware.build import flash_mb_of, program_files
from gossamer.fleet.hardware.program import Variant
from gossamer.hil.idf.idf import Idf
from gossamer.hil.idf.program import Program
from gossamer.native import FIRMWARE
from gossamer.util.files import write_changed

_PORT: Final = FIRMWARE / "port/esp_idf"
_DRIVERS: Final = "esp_driver_gpio esp_driver_i2c esp_driver_i2s esp_driver_usb_serial_jtag esp_psram esp_timer vfs"
_COMPONENTS: Final = {"chip": "gossamer_emulator", "hil": "gossamer_hil"}


@dataclass(frozen=True)
class HookedProgram:
    """A test build, and the symbols that decode its backtraces."""

    program: Program
    symbols: Symbols


def hooked_variants(
    place: Literal["chip", "hil"], fleet: Fleet, app: Path, image: bytes, kinds: Sequence[BoardKind | None]
) -> list[Variant]:
    """Write the generated sources, and return what to build for boards of these kinds. Raises RunError, OSError."""
    project = _project_of(fleet, app, f"build-{place}-app")  # The starters' .gitignore covers build-*.
    generated = project / f"build-{place}-fleet"
    write_changed(generated, program_files(fleet, image, flash_mb_of(linked_folder(fleet.path.parent))))
    first = next(iter(fleet.own.board), None)
    variants = [
        Variant(project, generated, fleet.rules.boards.declared(number), kind, kind == first, place)
        for number, kind in enumerate(kinds)
    ]
    for variant in variants:
        _renew_settings(variant)
    return variants


def build_hooked(idf: Idf, variants: Sequence[Variant], say: Callable[[str], None]) -> list[HookedProgram]:
    """Return the program of each variant; equal ones share one. Raises RunError, OSError."""
    built: dict[Path, HookedProgram] = {}
    for variant in variants:
        if variant.configured not in built:
            say(f"building {variant.configured.parent} with {idf}; the first time, this takes a few minutes")
            program = variant.build(idf, lambda done, total: None)
            built[variant.configured] = _describe(variant, program)
            say(program.describe())
    return [built[variant.configured] for variant in variants]


def check_room(program: Program, image: bytes) -> None:
    """Raise RunError if an image does not fit into its partition."""
    if len(image) > (room_bytes := program.table["experiment"][1]):
        what = f"the image has {len(image):,} bytes; boards have room for {room_bytes:,}"
        raise RunError(what, None, "choose a smaller model or window")


def _project_of(fleet: Fleet, app: Path, around: str) -> Path:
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
            (home / around / name).unlink(missing_ok=True)
    write_changed(home / around, files)
    return home / around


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


def _describe(variant: Variant, program: Program) -> HookedProgram:
    assert variant.tested_on is not None
    folder = variant.configured.parent
    description = json.loads((folder / "project_description.json").read_bytes())
    if _COMPONENTS[variant.tested_on] not in description["build_components"]:
        what = f"does not use Gossamer's fleet.cmake, which --on {variant.tested_on} needs"
        fix = f"include {LINK} in its CMakeLists.txt, as the projects of `gossamer new` do"
        raise RunError(what, str(variant.project), fix)
    return HookedProgram(program, symbols_of_project((folder / description["app_elf"]).resolve()))
