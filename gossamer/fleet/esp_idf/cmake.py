"""Write the two CMake files that let a fleet's ESP-IDF project build without options (see fleet.cmake)."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from gossamer.native import FIRMWARE
from gossamer.util.files import named_from, write_whole
from gossamer.util.outputs import check_outputs, starting_with

OUT: Final = "out"  # the folder of `fleet build`, beside the fleet file
PROGRAM_CMAKE: Final = "program.cmake"
LINK: Final = "gossamer.cmake"


def program_cmake(sources: Mapping[str, str], lists: Mapping[str, Sequence[str]]) -> bytes:
    """Return the file that sets CMake `lists`, and variables for `sources` beside it unless idf.py was given others."""
    lines = ["# Written by `gossamer fleet build`: the generated sources that this fleet's program needs."]
    for variable, name in sources.items():
        lines += [f"if(NOT {variable})", f'    set({variable} "${{CMAKE_CURRENT_LIST_DIR}}/{name}")', "endif()"]
    lines += [f'set({variable} "{";".join(items)}")' for variable, items in lists.items()]
    return "\n".join([*lines, ""]).encode()


def link_project(fleet_file: Path, out: Path | None = None) -> None:
    """Tell the project around a fleet file where this Gossamer is, if its CMakeLists.txt asks. Raises OSError."""
    project = fleet_file.parent
    lists, link = project / "CMakeLists.txt", project / LINK
    if not lists.is_file() or LINK.encode() not in lists.read_bytes():
        return
    inside = named_from(project.resolve(), (out or project / OUT).resolve())
    start = "" if Path(inside).is_absolute() else "${CMAKE_CURRENT_LIST_DIR}/"
    lines = [
        "# Where Gossamer is on this machine. `gossamer fleet flash` writes this file again, so do not commit it.",
        f'set(GOSSAMER_COMMAND "{_escaped(Path(sys.executable).as_posix())}" -P -m gossamer.cli)',
        f'set(GOSSAMER_FLEET_FILE "${{CMAKE_CURRENT_LIST_DIR}}/{_escaped(fleet_file.name)}")',
        f'set(GOSSAMER_OUT "{start}{_escaped(inside)}")',
        f'include("{_escaped(FIRMWARE.as_posix())}/port/esp_idf/fleet.cmake")',
    ]
    text = "\n".join([*lines, ""])
    if not link.is_file() or link.read_text("utf-8", "replace") != text:  # a newer file makes CMake start over
        check_outputs([link], starting_with(rb"# Where Gossamer is on this machine"), "folder")
        write_whole(link, text)


def linked_folder(project: Path, fleet_file: str | None = None) -> Path:
    """Return the fleet folder that a project was last flashed from, or else its default one. Raises OSError.

    If the name of a `fleet_file` is given, the folder of another one does not count.
    """
    link = project / LINK
    text = link.read_text("utf-8", "replace") if link.is_file() else ""
    found = re.search(r'^set\(GOSSAMER_OUT "(?:\$\{CMAKE_CURRENT_LIST_DIR\}/)?(.+)"\)$', text, re.MULTILINE)
    if found is None or (fleet_file is not None and f'/{_escaped(fleet_file)}")' not in text):
        return project / OUT
    folder = project / re.sub(r"\\(.)", r"\1", found[1])
    shorter = Path(os.path.normpath(folder))
    return shorter if shorter.resolve() == folder.resolve() else folder


def _escaped(text: str) -> str:
    return re.sub(r'[\\"$]', r"\\\g<0>", text)
