"""Find the owner's ESP-IDF, or else Docker for Espressif's image, and run idf.py in ESP-IDF's own environment."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.hil.idf.idf_windows import activated
from gossamer.native import FIRMWARE
from gossamer.system import IS_LINUX, IS_WINDOWS
from gossamer.toolchain.finding import idf_tools_folders

OLDEST, TOO_NEW = (5, 3), (7, 0)
RECOMMENDED: Final = "v5.5.4"
IMAGE: Final = f"espressif/idf:{RECOMMENDED}"
_PACKAGES: Final = "sudo apt install git python3-venv cmake ninja-build libusb-1.0-0"  # install.sh brings none of these
_INSTALL: Final = (
    f"install ESP-IDF outside any virtual environment; on Debian or Ubuntu: {_PACKAGES} && git clone -b {RECOMMENDED} "
    "--recursive https://github.com/espressif/esp-idf ~/esp/esp-idf && ~/esp/esp-idf/install.sh esp32s3"
    if IS_LINUX
    else f"install ESP-IDF {RECOMMENDED} with Espressif's Installation Manager: https://dl.espressif.com/dl/eim"
)
_EXPORT, _INSTALLER = ("export.bat", "install.bat") if IS_WINDOWS else ("export.sh", "install.sh")
_IN_HOME: Final = ("esp/esp-idf*", "esp/*/esp-idf", ".espressif/*/esp-idf", "esp-idf")
_IN_SYSTEM: Final = (Path("/opt/esp/idf"), Path("/opt/esp-idf"))
# A sourced script sees the arguments of its caller, so they are set aside first. Its status says nothing, because the
# Installation Manager's script returns that of its last step, which may fail in a good installation.
_SHELL: Final = """script=$1; shift; words=("$@"); set --
if [ -n "$script" ]; then . "$script"; fi
[ -x "$IDF_PYTHON_ENV_PATH/bin/python" ] || exit 97
exec "$IDF_PYTHON_ENV_PATH/bin/python" "$IDF_PATH/tools/idf.py" "${words[@]}"
"""
_NOT_ACTIVATED: Final = 97
_DOCKER_FAILED: Final = 125
_STEP: Final = re.compile(r"\[(\d+)/(\d+)\] ")
_CAUSE: Final = re.compile(r"\berror\b|undefined reference|overflowed|too small", re.IGNORECASE)
_STALE: Final = re.compile(r"fullclean'|used to generate cache|where CMakeCache\.txt was created")
_NO_TOOL: Final = re.compile(r'"cmake" must be available|must be available in the PATH')
_CLUTTER: Final = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|^\S+/bin/(?=ld: )")  # idf.py forces colours on the compiler
_LINES_SHOWN, _LINE_CHARS = 15, 300


class StaleBuildError(RunError):
    """Raised if a build folder was made in another place, or with another ESP-IDF, compiler or Python."""


class ProgramTooLargeError(RunError):
    """Raised if a program does not fit its partition."""


@dataclass(frozen=True)
class Idf:
    """Hold an installation and the script that activates it, which is None if the shell has done so.

    Without a `path` this is Espressif's Docker image.
    """

    path: Path | None = None
    version: tuple[int, ...] = ()
    script: Path | None = None

    def __str__(self) -> str:
        return f"ESP-IDF {'.'.join(map(str, self.version))} in {self.path}" if self.path else f"Docker's {IMAGE}"

    @property
    def needs_download(self) -> bool:
        """Tell whether Docker has yet to fetch the image."""
        return self.path is None and not _docker_succeeds("image", "inspect", IMAGE)

    def run(self, project: Path, out: Path, arguments: Sequence[str], on_step: Callable[[int, int], None]) -> None:
        """Run idf.py in a project; `on_step` gets the steps done and their total. Raises RunError with the cause."""
        said: list[str] = []
        is_stale = False
        environment = self._environment()
        if IS_WINDOWS:
            environment = activated(self.script, environment) if self.script else environment
            python = Path(environment.get("IDF_PYTHON_ENV_PATH", ""), "Scripts", "python.exe")
            if not (self.path and python.is_absolute() and python.is_file()):
                raise self._failure(_NOT_ACTIVATED, [], project)
            command = [str(python), str(self.path / "tools" / "idf.py"), *arguments]
            environment["PYTHONUTF8"] = "1"
        else:
            command = self._command(project.resolve(), out.resolve(), arguments)
        with subprocess.Popen(
            command,
            cwd=project,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
        ) as child:
            assert child.stdout is not None
            for line in (_CLUTTER.sub("", line) for line in child.stdout):
                is_stale = is_stale or bool(_STALE.search(line))
                if step := _STEP.match(line):
                    on_step(int(step[1]), int(step[2]))
                elif line.strip() and len(line) < _LINE_CHARS:  # longer ones are the compiler's commands
                    said.append(line.rstrip())
        if child.returncode:
            failure = self._failure(child.returncode, said, project)
            raise StaleBuildError(failure.what, failure.where, failure.mend) if is_stale else failure

    def _command(self, project: Path, out: Path, arguments: Sequence[str]) -> list[str]:
        if self.path is not None:
            return ["bash", "-c", _SHELL, "bash", str(self.script or ""), *arguments]
        # The folders keep their paths, because gossamer.cmake and the compiler's messages name them.
        mounts = [f"--volume={project}:{project}", f"--volume={FIRMWARE}:{FIRMWARE}:ro"]
        mounts += [] if out.is_relative_to(project) else [f"--volume={out}:{out}:ro"]
        user = [f"--user={os.getuid()}:{os.getgid()}", "--env=HOME=/tmp", f"--env=GOSSAMER={FIRMWARE.parent}"]
        return ["docker", "run", "--rm", *mounts, *user, f"--workdir={project}", IMAGE, "idf.py", *arguments]

    def _environment(self) -> dict[str, str]:
        """Return this process's environment without Gossamer's Python, which ESP-IDF's scripts must not find."""
        environment = {name: value for name, value in os.environ.items() if name not in ("VIRTUAL_ENV", "PYTHONPATH")}
        if sys.prefix != sys.base_prefix:
            own = Path(sys.prefix, "Scripts" if IS_WINDOWS else "bin")
            folders = [folder for folder in os.get_exec_path() if Path(folder) != own]
            environment["PATH"] = os.pathsep.join(folders)
        if self.script is not None:
            environment.pop("IDF_PYTHON_ENV_PATH", None)  # it may be that of another version
        environment["GOSSAMER"] = str(FIRMWARE.parent)  # projects from before gossamer.cmake read it
        return environment | ({"IDF_PATH": str(self.path)} if self.path else {})

    def _failure(self, status: int, said: list[str], project: Path) -> RunError:
        if self.path is not None and status == _NOT_ACTIVATED:
            what = f"its tools are not installed; run {self.path / _INSTALLER} esp32s3 outside any virtual environment"
            return RunError("\n  ".join([what, *said[-3:]]), str(self))
        if self.path is None and status == _DOCKER_FAILED:
            return RunError(f"does not start: {' '.join(said[-2:])}", str(self), f"check `docker pull {IMAGE}`")
        if any(map(_NO_TOOL.search, said)):
            return RunError("needs CMake and Ninja", str(self), f"on Debian or Ubuntu, run `{_PACKAGES}`")
        if any("too small for binary" in line for line in said):
            sizes = re.search(r"overflow (0x[0-9a-f]+)", "\n".join(said))
            excess = f"{int(sizes[1], 16):,} bytes " if sizes else ""
            mend = "set CONFIG_COMPILER_OPTIMIZATION_SIZE=y in sdkconfig.defaults and delete sdkconfig"
            return ProgramTooLargeError(f"the program is {excess}too large for its partition", str(project), mend)
        first = next((at for at, line in enumerate(said) if _CAUSE.search(line)), max(len(said) - _LINES_SHOWN, 0))
        what = f"the build with {self} failed, and no board was changed:"
        return RunError("\n  ".join([what, *said[first : first + _LINES_SHOWN]]), str(project))


def find_idf(*, may_use_docker: bool = True) -> Idf:
    """Return the ESP-IDF of IDF_PATH, else the newest supported one that is installed, else Docker. Raises RunError."""
    found = installed()
    supported = [idf for idf in found if OLDEST <= idf.version < TOO_NEW]
    if supported:
        return max(supported, key=lambda idf: idf.version)
    needed = f"Gossamer needs version {OLDEST[0]}.{OLDEST[1]} to {TOO_NEW[0] - 1}.x"
    if chosen := os.environ.get("IDF_PATH"):
        what = f"names {found[0]}, but {needed}" if found else f"names {chosen}, which is not an ESP-IDF"
        raise RunError(what, "IDF_PATH", f"unset it, and if you have no other, {_INSTALL}")
    may_use_docker = may_use_docker and not IS_WINDOWS  # a container cannot have the folders under their Windows paths
    if may_use_docker and _has_docker():
        return Idf()
    what = f"{found[0]} is not supported; {needed}" if found else "ESP-IDF is not installed"
    if not may_use_docker:
        raise RunError(what, None, _INSTALL)
    if shutil.which("docker"):
        mend = f"start Docker and join the group docker, or {_INSTALL}"
        raise RunError(f"{what}, and `docker info` fails", None, mend)
    raise RunError(what, None, f"install Docker, or {_INSTALL}")


def installed() -> list[Idf]:
    """List the installations in the usual places, or only the one that IDF_PATH names."""
    scripts = dict(_recorded())
    if chosen := os.environ.get("IDF_PATH"):
        paths = [Path(chosen)]
    else:
        paths = [*scripts, *(path for pattern in _IN_HOME for path in sorted(Path.home().glob(pattern))), *_IN_SYSTEM]
    is_active = bool(chosen and os.environ.get("IDF_PYTHON_ENV_PATH"))
    return [
        Idf(path, version, None if is_active else scripts.get(path, path / _EXPORT))
        for path in paths
        if (version := _version_of(path))
    ]


def _recorded() -> Iterator[tuple[Path, Path]]:
    """Yield the folders and scripts that Espressif's installers and install.sh have recorded."""
    names = "idf-env.json", "esp_idf.json", "eim_idf.json", "tools/eim_idf.json"
    for record in (tools / name for tools in idf_tools_folders() for name in names):
        with suppress(OSError, ValueError, LookupError, TypeError):
            entries = json.loads(record.read_bytes())["idfInstalled"]
            for entry in entries.values() if isinstance(entries, dict) else entries:
                path = Path(entry["path"])
                yield path, Path(entry.get("activationScript") or path / _EXPORT)


def _version_of(path: Path) -> tuple[int, ...]:
    try:
        text = (path / "tools/cmake/version.cmake").read_text("utf-8", "replace")
    except OSError:
        return ()
    return tuple(map(int, re.findall(r"set\(IDF_VERSION_(?:MAJOR|MINOR|PATCH) (\d+)\)", text)))


def _has_docker() -> bool:
    """Tell whether Docker is installed, and this user reaches its daemon."""
    return _docker_succeeds("info")


def _docker_succeeds(*arguments: str) -> bool:
    with suppress(OSError, subprocess.TimeoutExpired):
        return subprocess.run(["docker", *arguments], capture_output=True, timeout=30).returncode == 0
    return False
