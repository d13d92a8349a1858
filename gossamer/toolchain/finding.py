"""Find the tools that make and run ESP32-S3 code on this machine."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Final

from gossamer.errors import need_linux
from gossamer.system import EXE, IS_LINUX, IS_WINDOWS
from gossamer.toolchain.error import ToolchainError
from gossamer.toolchain.installing import INSTALL_IDF, PACKAGES, cache_folder, is_installed

_TIMEOUT_S: Final = 30
_OUTDATED: Final = "incomplete, damaged, or of an older version"
_OLDEST_GCC: Final = 13  # reads a description of the processor at run time
_OLDEST_RENODE: Final = (1, 16)  # compiles the C# of our machines
_OLDEST_ESP_EMU: Final = 1  # some before know no ESP32-S3, others do not let its flash be read
_ESP_EMU_VARIABLE: Final = "ESP_EMU_PATH"


class Source(StrEnum):
    """Where tools come from."""

    ESPRESSIF = "espressif"  # xtensa-esp32s3-elf-gcc, on PATH or among ESP-IDF's tools: knows the whole chip
    SYSTEM = "system"  # the distribution's own packages
    CACHE = "cache"  # what `install` unpacked


@dataclass(frozen=True)
class Toolchain:
    """Name the programs of one compiler."""

    source: Source
    prefix: str  # path of a program without its own name: .../xtensa-lx106-elf-

    @property
    def linker(self) -> str:
        """Name the linker."""
        bare = self.prefix + "ld.bfd"
        return bare if Path(bare + EXE).exists() else self.prefix + "ld"

    @property
    def knows_chip(self) -> bool:
        """Tell whether compiler and assembler know the ESP32-S3 by themselves."""
        return self.source is Source.ESPRESSIF

    def tool(self, name: str) -> str:
        """Return the path of gcc, as, nm, size, objcopy, ..."""
        return self.prefix + name

    def version(self) -> str:
        """Return the compiler's version."""
        return _first_line([self.tool("gcc"), "-dumpfullversion"])


def find(prefer: Source | None = None) -> Toolchain:
    """Return the toolchain to use: the system's, the cached one, or Espressif's, which knows no emulated processor.

    Raises ToolchainError.
    """
    found = {chain.source: chain for chain in _toolchains()}
    if prefer is not None and prefer not in found:
        raise ToolchainError(
            f"there is no compiler of source {prefer.value}", "--prefer", "see `gossamer toolchain status`"
        )
    order = [prefer] if prefer else [Source.SYSTEM, Source.CACHE, Source.ESPRESSIF]
    for source in order:
        if source in found:
            return found[source]
    raise _missing("no Xtensa compiler is installed")


def find_emulator() -> str:
    """Return the path of qemu-system-xtensa: the cached one, else the system's. Raises ToolchainError."""
    need_linux("QEMU", ToolchainError)
    if is_installed():
        return str(cache_folder() / "usr/bin/qemu-system-xtensa")
    found = shutil.which("qemu-system-xtensa")
    if found is None:
        raise _missing("qemu-system-xtensa is not installed")
    return found


def find_espressif_emulator() -> str:
    """Return the path of Espressif's qemu-system-xtensa, which has the machine `esp32s3`. Raises ToolchainError."""
    need_linux("Espressif's QEMU", ToolchainError)
    here = [str(Path(folder) / "qemu-system-xtensa") for folder in os.get_exec_path()]
    for path in dict.fromkeys(path for path in here if os.access(path, os.X_OK)):
        if re.search(r"^esp32s3\b", _output([path, "-M", "help"]), re.MULTILINE):
            return path
    mend = "put Espressif's QEMU (esp-develop) on PATH, such as from ESP-IDF: idf_tools.py install qemu-xtensa"
    mend += ", or Espressif's esp-emu 1.3 (docs/hardware/emulation.md)"
    raise ToolchainError("no qemu-system-xtensa on PATH has the machine esp32s3", "toolchain", mend)


def find_esp_emu() -> str | None:
    """Return the whole path of Espressif's esp-emu, None if there is none that can do it.

    One that ESP_EMU_PATH names, which ESP-IDF reads, too, is taken whatever its version. Raises ToolchainError: that
    names no program.
    """
    if not IS_LINUX:
        return None
    named = os.environ.get(_ESP_EMU_VARIABLE)
    found = shutil.which(named or "esp-emu")
    if named and found is None:
        raise ToolchainError(
            "is not an executable", f"{_ESP_EMU_VARIABLE}={named}", "set it to esp-emu's path, or unset it"
        )
    if found is None or not named and int(_version_in(esp_emu_version(found)).split(".")[0]) < _OLDEST_ESP_EMU:
        return None
    return str(Path(found).absolute())


def esp_emu_version(path: str) -> str:
    """Return what esp-emu says of its version."""
    return _first_line([path, "--version"])


def find_renode() -> list[str]:
    """Return the words that start Renode. Raises ToolchainError: there is none, or it is too old.

    It is looked for on PATH, in the active conda environment, and where the command in the error installs it;
    `renode-run`, which fetches Renode itself, comes last.
    """
    need_linux("Renode", ToolchainError)
    words = _renode()
    if words is None:
        raise ToolchainError("Renode is not installed", "toolchain", _renode_installer())
    version = _renode_version(words)
    if version and tuple(map(int, version.split(".")[:2])) < _OLDEST_RENODE:
        oldest = ".".join(map(str, _OLDEST_RENODE))
        what = f"Renode {oldest} or newer is needed, this is {version if version != '0' else 'none that runs'}"
        raise ToolchainError(what, words[-1], _renode_installer())
    return words


def _renode() -> list[str] | None:
    homes = [home for home in (os.environ.get("CONDA_PREFIX"), _renode_home()) if home]
    found = next(filter(None, map(shutil.which, ["renode", *(f"{home}/bin/renode" for home in homes)])), None)
    if found is None:
        fetcher = shutil.which("renode-run")
        return None if fetcher is None else [fetcher, "--"]
    prefix = Path(found).resolve().parents[1]
    library = prefix / "libexec/renode-cli/Renode.dll"
    # The launcher of conda-forge's package wants its environment to be active; what it starts does not.
    return [str(prefix / "lib/dotnet/dotnet"), "exec", str(library)] if library.exists() else [found]


def _renode_version(words: list[str]) -> str:
    """Return Renode's version; nothing of `renode-run`, which would fetch it to ask."""
    return "" if words[-1] == "--" else _version_in(_first_line([*words, "--version"]))


def _renode_home() -> Path:
    return cache_folder().parents[1] / "renode"


def _renode_installer() -> str:
    """Return the one command that installs Renode here."""
    conda = next((name for name in ("micromamba", "mamba", "conda") if shutil.which(name)), None)
    if conda is None:  # It pins a version of typer that breaks our commands, so it needs an environment of its own.
        installer = "uv tool" if shutil.which("uv") and not shutil.which("pipx") else "pipx"
        return f"{installer} install git+https://github.com/antmicro/renode-run"
    return f"{conda} create -y -p {_renode_home()} -c conda-forge renode-cli"


def status() -> list[tuple[str, str]]:
    """List (what, where and which version) of everything that was found."""
    rows = [(f"compiler ({chain.source.value})", f"{chain.tool('gcc')} {chain.version()}") for chain in _toolchains()]
    try:
        emulator = find_emulator()
        rows.append(("emulator", f"{emulator} {_version_in(_first_line([emulator, '--version']))}"))
    except ToolchainError as missing:
        rows.append(("emulator", str(missing)))
    rows.append(("emulator (esp32s3)", _chip_emulator()))
    try:
        renode = find_renode()
        rows.append(("Renode", f"{renode[0] if renode[-1] == '--' else renode[-1]} {_renode_version(renode)}".strip()))
    except ToolchainError as missing:
        rows.append(("Renode", f"{missing.what}; {missing.mend}"))
    if not any(what.startswith("compiler") for what, _ in rows):
        rows.insert(0, ("compiler", f"none: {'gossamer toolchain install' if IS_LINUX else INSTALL_IDF}"))
    state = "complete" if is_installed() else _OUTDATED if cache_folder().exists() else "empty"
    rows.append(("cache", f"{cache_folder()} ({state})"))
    rows.append(("packages", ", ".join(f"{name} {series}*" for name, series in PACKAGES.items())))
    return rows


def _chip_emulator() -> str:
    """Say what emulates the whole chip: esp-emu, else Espressif's QEMU."""
    try:
        found = find_esp_emu()
        return find_espressif_emulator() if found is None else f"{found} {_version_in(esp_emu_version(found))}"
    except ToolchainError as missing:
        return str(missing) if os.environ.get(_ESP_EMU_VARIABLE) else "none: Espressif's esp-emu and QEMU are optional"


def _toolchains() -> Iterator[Toolchain]:
    espressif = shutil.which("xtensa-esp32s3-elf-gcc") or _in_idf_tools("xtensa-esp32s3-elf-gcc")
    if espressif:
        yield Toolchain(Source.ESPRESSIF, espressif.rpartition("gcc")[0])
    system = shutil.which("xtensa-lx106-elf-gcc")
    if system:
        chain = Toolchain(Source.SYSTEM, system.rpartition("gcc")[0])
        if int(_version_in(chain.version()).split(".")[0] or 0) >= _OLDEST_GCC:
            yield chain
    if is_installed():
        yield Toolchain(Source.CACHE, str(cache_folder() / "usr/bin/xtensa-lx106-elf-"))


def idf_tools_folders() -> list[Path]:
    """List where ESP-IDF's installers keep their tools and their records."""
    if chosen := os.environ.get("IDF_TOOLS_PATH"):
        return [Path(chosen)]
    return [Path(os.path.expanduser("~/.espressif")), *[Path("C:/Espressif")] * IS_WINDOWS]


def _in_idf_tools(program: str) -> str | None:
    """Return the newest such program of an ESP-IDF that this shell has not activated."""
    pattern = f"xtensa-esp-elf/*/xtensa-esp-elf/bin/{program}{EXE}"
    # To install.sh, IDF_TOOLS_PATH is the folder above `tools`; to Espressif's Installation Manager, it is that folder.
    folders = (folder / inner for folder in idf_tools_folders() for inner in ("tools", "."))
    return max((str(path) for folder in folders for path in folder.glob(pattern)), default=None)


def _missing(what: str) -> ToolchainError:
    if not IS_LINUX:
        return ToolchainError(what, "toolchain", INSTALL_IDF)
    if cache_folder().exists():
        what += f"; what {cache_folder()} has is {_OUTDATED}"
    return ToolchainError(what, "toolchain", "gossamer toolchain install")


def _version_in(text: str) -> str:
    found = re.search(r"\d+(\.\d+)+", text)
    return found[0] if found else "0"


def _first_line(command: list[str]) -> str:
    return (_output(command).splitlines() or [""])[0]


def _output(command: list[str]) -> str:
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=_TIMEOUT_S, check=True).stdout
    except (OSError, subprocess.SubprocessError) as error:
        return f"(does not run: {error})"
