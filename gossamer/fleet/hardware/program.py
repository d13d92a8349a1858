"""Build a fleet's program for one kind of board, and check it against the boards and the fleet's needs."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

from gossamer.errors import RunError
from gossamer.experiment import NodeBuffers, NodeLink, Profile, fleet_room
from gossamer.fleet.config.board import BoardKind
from gossamer.fleet.esp_idf.board_files import psram_options
from gossamer.fleet.esp_idf.sdkconfig import RADIO, read_settings
from gossamer.fleet.firmware.build import flash_mb_of
from gossamer.fleet.image.memory import board_sizes
from gossamer.hil.idf.contents import Board
from gossamer.hil.idf.idf import Idf
from gossamer.hil.idf.program import Program, read_program, run_build
from gossamer.hil.modules import check_module
from gossamer.spec.image import parse_image
from gossamer.system import quoted
from gossamer.util.files import write_whole

_TARGET: Final = "esp32s3"
_FLASH_SIZE: Final = r"ESPTOOLPY_FLASHSIZE_(\d+)MB"
_PSRAM_MODE: Final = r"SPIRAM_MODE_(OCT|QUAD)"
_TABLE_FILE: Final = "PARTITION_TABLE_CUSTOM_FILENAME"
_FOLDER_VARIABLES: Final = {None: "GOSSAMER_OUT", "chip": "GOSSAMER_EMULATOR", "hil": "GOSSAMER_HIL"}  # of fleet.cmake
_PARTITIONS: Final = ("nvs", "identity", "experiment", "samples", "checkpoints")


@dataclass(frozen=True)
class Variant:
    """A project with its fleet folder, and the module of [[boards]] and the kind of board that it is built for, if any.

    The first kind in `fleet.board` is built where a plain `idf.py build` builds it.
    """

    project: Path
    out: Path
    profile: Profile | None = None
    kind: BoardKind | None = None
    is_first_kind: bool = True
    tested_on: Literal["chip", "hil"] | None = None  # A test build has the stand-ins or hooks for this place.

    def __str__(self) -> str:
        """Name what the program is built for; this is empty if the fleet has neither kinds nor modules."""
        return " with ".join(str(part) for part in (self.kind and self.kind.name, self.profile) if part)

    @property
    def _suffix(self) -> str:
        """Return the end of its build folder's name, which is empty for the project's plain build."""
        kind = self.kind.name if self.kind and not self.is_first_kind else ""
        parts = self.tested_on, kind, self.profile and self.profile.hardware
        return "".join(f"-{part}" for part in parts if part)

    @property
    def configured(self) -> Path:
        """Return the file in which ESP-IDF keeps the configuration."""
        return self.project / (f"build{self._suffix}/sdkconfig" if self._suffix else "sdkconfig")

    def settings(self) -> dict[str, str]:
        """Return the options that the project sets, without their prefix; `configured` overrides the defaults."""
        return _values(self.project / "sdkconfig.defaults", self.configured)

    def stale_settings(self) -> Iterator[str]:
        """Warn about edits of the defaults that ESP-IDF ignores."""
        defaults = self.project / "sdkconfig.defaults"
        if defaults.exists() and self.configured.exists():
            if defaults.stat().st_mtime > self.configured.stat().st_mtime:
                now = _values(self.configured)
                if ignored := [key for key, value in _values(defaults).items() if now.get(key, value) != value]:
                    yield f"warning: CONFIG_{ignored[0]} in {defaults} has no effect until you delete {self.configured}"

    def check_board(self, board: Board) -> None:
        """Raise RunError if a board has less flash or PSRAM than the program needs."""
        if self.profile is not None:
            self._check_module_of_kind(self.profile, board)
            check_module(board.port, self.profile, {"flash_mb": board.flash_mb, "psram_mb": board.psram_mb})
            return
        settings = self.settings()
        needed_mb = max(flash_mb_of(self.out), _flash_mb(settings))
        if board.flash_mb is not None and board.flash_mb < needed_mb:
            fix = "use a board with more"
            if board.flash_mb >= 4:
                options = quoted("--flash-mb", 4, "--out", self.out)
                fix += f", or run `gossamer fleet build` with {options} and delete sdkconfig"
            what = f"has {board.flash_mb} MB of flash, but the fleet needs {needed_mb} MB"
            raise RunError(what, str(board), fix)
        if settings.get("SPIRAM") != "y" or settings.get("SPIRAM_IGNORE_NOTFOUND") == "y" or board.psram_mb is None:
            return
        if self.kind is not None and psram_options(self.kind):  # The kind's own memory has been checked.
            return
        mode = "OCT" if board.psram_mb >= 8 else "QUAD"  # of the PSRAM in an ESP32-S3's package
        if board.psram_mb == 0:
            options = "CONFIG_SPIRAM_IGNORE_NOTFOUND=y and its mode, such as CONFIG_SPIRAM_MODE_QUAD=y"
            fix = f"use a board with PSRAM; if this one has a separate chip, set {options}"
            raise RunError("has no PSRAM, but the program needs it", str(board), fix)
        if (mode == "OCT") != (settings.get("SPIRAM_MODE_OCT") == "y"):
            what = f"has {board.psram_mb} MB of PSRAM, which the program would start in the wrong mode"
            raise RunError(what, str(board), f"set CONFIG_SPIRAM_MODE_{mode}=y in sdkconfig.defaults, delete sdkconfig")

    def _check_module_of_kind(self, profile: Profile, board: Board) -> None:
        if self.kind is None or not (profile.psram_bytes and self.kind.profile.psram_bytes):
            return
        if (mode := self.kind.profile.psram_mode) != profile.psram_mode:
            what = f"is declared with {profile.psram_mode} PSRAM in [[boards]], but that of {self.kind.name} is {mode}"
            raise RunError(what, str(board), f'give it a group with psram_mode = "{mode}"')

    def build(self, idf: Idf, on_step: Callable[[int, int], None]) -> Program:
        """Build what is out of date. Raises RunError, OSError."""
        if (target := self.settings().get("IDF_TARGET", _TARGET).strip('"')) != _TARGET:
            mend = f"run `idf.py set-target {_TARGET}` in it"
            raise RunError(f"is configured for the {target}, but fleets need an ESP32-S3", str(self.project), mend)
        self._forget_old_layout()
        # CMake cannot share a folder between this machine and a container.
        folder = f"build{self._suffix}" if idf.path else f"build{self._suffix}-docker"
        options = ["-B", folder, f"-D{_FOLDER_VARIABLES[self.tested_on]}={self.out.resolve()}"]
        if self.kind is not None:
            options.append(f"-DGOSSAMER_BOARD={self.kind.name}")
        if self.profile is not None:
            options.append(f"-DGOSSAMER_MODULE={self.profile.hardware}")
        if self._suffix:
            self.configured.parent.mkdir(exist_ok=True)
            options.append(f"-DSDKCONFIG={self.configured.resolve()}")
        run_build(idf, self.project, self.out, folder, options, on_step)
        program = read_program(self.project / folder, uses_psram=self.settings().get("SPIRAM") == "y")
        if missing := [name for name in _PARTITIONS if name not in program.table]:
            mend = f"delete the project's own partitions.csv and sdkconfig, so that the table in {self.out} is used"
            raise RunError(f"its partition table has no {missing[0]}", str(self.project), mend)
        return program

    def _forget_old_layout(self) -> None:
        """Remove the options of flash and PSRAM that no longer fit from `configured`, so that the defaults apply."""
        now = _values(self.configured)
        if self.kind is not None and any(now.get(option) == "n" for option in psram_options(self.kind)):
            _replace_lines(self.configured, _PSRAM_MODE, "")
        if 0 < _flash_mb(now) < flash_mb_of(self.out) and self.profile is None:
            _replace_lines(self.configured, r"ESPTOOLPY_FLASHSIZE(_\d+MB)?", "")
        if _TABLE_FILE in now and not (self.project / now[_TABLE_FILE].strip('"')).exists():
            _replace_lines(self.configured, _TABLE_FILE, "")


def check_ram(
    program: Program, image: bytes, board: int, link: NodeLink | None = None, buffers: NodeBuffers | None = None
) -> str:
    """Return a line about the memory that a board allocates. Raises RunError if the program leaves too little.

    `link` is the board's connection to a broker, if it has one.
    """
    needed = board_sizes(image, board)[0]
    room = fleet_room(link, int(parse_image(image).config["mtu"]), program.static_bytes, buffers)
    subject = "the program" if link is None else f"over {link}, the program"
    what = f"the fleet needs {needed:,} bytes of RAM, and {subject} leaves about {room.usual_bytes:,}"
    mend = "lower fleet.keep, choose a smaller model, or set CONFIG_SPIRAM=y for boards that have PSRAM"
    if needed <= room.usual_bytes:
        return what
    if program.uses_psram:
        return f"{what}, so boards use their PSRAM"
    if needed > room.most_bytes:
        raise RunError(what, None, mend)
    return f"warning: {what}; if a board does not start{' or connect' if link else ''}, {mend}"


def uses_radio(project: Path) -> bool:
    """Tell whether any configuration of a project selects ESP-NOW. Raises OSError."""
    return any(_values(file).get(RADIO) == "y" for file in _configurations(project))


@contextmanager
def leaving_radio(project: Path) -> Iterator[None]:
    """Switch a project from ESP-NOW to a broker, and switch it back if the block fails. Raises OSError."""
    before = {file: file.read_bytes() for file in _configurations(project)}
    try:
        for file in before:
            if _values(file).get(RADIO) == "y":
                _replace_lines(file, RADIO, f"CONFIG_{RADIO}=n\n")
        yield
    except BaseException:
        # A build drops the radio's other options from a configuration, and a new one would override the defaults.
        for file in _configurations(project):
            if file in before:
                file.write_bytes(before[file])
            else:
                file.unlink()
        raise


def _configurations(project: Path) -> list[Path]:
    files = [project / "sdkconfig.defaults", project / "sdkconfig", *project.glob("build-*/sdkconfig")]
    return [file for file in files if file.is_file()]


def _values(*files: Path) -> dict[str, str]:
    return {key: value for key, (value, _) in read_settings(files).items()}


def _flash_mb(settings: Mapping[str, str]) -> int:
    chosen = (re.fullmatch(_FLASH_SIZE, key) for key, value in settings.items() if value == "y")
    return max((int(found[1]) for found in chosen if found), default=0)


def _replace_lines(file: Path, option: str, line: str) -> None:
    pattern = rf"^[ \t]*(CONFIG_{option}=.*|# CONFIG_{option} is not set)\n?"
    write_whole(file, re.sub(pattern, line, file.read_text("utf-8-sig"), flags=re.MULTILINE))
