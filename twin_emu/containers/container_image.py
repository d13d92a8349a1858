"""Make the image that emulators run from in containers: nothing but QEMU and its libraries, and no registry."""

from __future__ import annotations

import hashlib
import io
import os
import re
import shlex
import subprocess
import tarfile
from collections.abc import Callable, Sequence
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.toolchain import command_of, find_emulator
from gossamer.twin_emu.containers.docker import errors, explaining, explanation, list_images

REPOSITORY: Final = "gossamer-emulator"
LABEL: Final = "gossamer.emulator=1"
QEMU: Final = "/bin/qemu-system-xtensa"
_LIBRARIES: Final = "/lib"
_RECIPE: Final = b"2"  # counts what changes images besides their files
_TIMEOUT_S: Final = 30.0


def ensure_image(client: Any, given: str | None) -> str:
    """Return the image's name; unless one is given, makes it from the emulator of this machine, if it is not there.

    Its tag is a hash of its files: another emulator is another image. Raises RunError.
    """
    if given is not None:
        if not list_images(client, name=given):
            mend = f"make it with `docker build -t {shlex.quote(given)} twin_emu`, or leave emu.image out"
            raise RunError("Docker has no such image", f"emu.image = {given}", mend)
        return given
    files = _files(Path(find_emulator()))
    text = hashlib.sha256(_RECIPE)
    for name, path in files:
        text.update(f"{name}\0{path.stat().st_size}\0".encode())
        text.update(path.read_bytes())
    tag = text.hexdigest()[:16]
    name = f"{REPOSITORY}:{tag}"
    if list_images(client, name=name):
        return name
    loader = next(name for name, _ in files if "ld-linux" in name)
    entry = f'["{loader}", "--library-path", "{_LIBRARIES}", "{QEMU}"]'
    changes = [f"ENTRYPOINT {entry}", f"LABEL {LABEL}"]
    with explaining(f"import the image {name}"):
        said = client.api.import_image_from_data(_tar(files), repository=REPOSITORY, tag=tag, changes=changes)
    if not list_images(client, name=name):
        raise RunError(f"Docker rejects the image: {said}", name, "see the log of the daemon, and its free space")
    return name


def remove_unused(client: Any, failed: Callable[[str], object] = lambda why: None) -> list[str]:
    """Remove the images that we made and no container uses; return their names. `failed` is told of each refusal."""
    removed = []
    for image in list_images(client, filters={"label": LABEL}):
        name = next((tag for tag in image.get("RepoTags") or () if tag != "<none>:<none>"), image["Id"])
        try:
            client.api.remove_image(image["Id"])
            removed.append(name)
        except errors() as error:
            if getattr(error, "status_code", None) not in (
                HTTPStatus.CONFLICT,
                HTTPStatus.NOT_FOUND,
            ):  # in use, or gone
                failed(f"Docker cannot remove image {name}: {explanation(error)}")
    return removed


def _files(emulator: Path) -> list[tuple[str, Path]]:
    """List the emulator, its libraries and their loader: where they are to be, and where they are.

    The loader itself tells which libraries it would take, as ldd asks it to.
    """
    command = command_of(emulator)
    try:
        done = subprocess.run(
            command,
            env={**os.environ, "LD_TRACE_LOADED_OBJECTS": "1"},
            capture_output=True,
            text=True,
            timeout=_TIMEOUT_S,
            check=True,
        )
    except (OSError, subprocess.SubprocessError) as error:
        raise _unusable(emulator, str(error)) from error
    missing = re.findall(r"^\s*(\S+) => not found", done.stdout, re.MULTILINE)
    if missing:
        raise _unusable(emulator, f"it lacks {', '.join(missing)}")
    paths = re.findall(r"(/[^>\n]+) \(0x", done.stdout)
    if not any("ld-linux" in path for path in paths):
        raise _unusable(emulator, "it is not linked to libraries that could be found")
    found = {f"{_LIBRARIES}/{_name(done.stdout, path)}": Path(path).resolve() for path in paths}
    return sorted({QEMU: Path(command[-1]).resolve(), **found}.items())


def _name(said: str, path: str) -> str:
    """Return the name by which a library is asked for, which may be a link's."""
    asked = re.search(rf"^\s*(\S+) => {re.escape(path)} ", said, re.MULTILINE)
    return Path(asked[1] if asked else path).name


def _unusable(emulator: Path, why: str) -> RunError:
    mend = 'install ours with `gossamer toolchain install`, or use emu.backend = "process"'
    return RunError(f"no container image can be built from it: {why}", str(emulator), mend)


def _tar(files: Sequence[tuple[str, Path]]) -> bytes:
    """Pack files, the same bytes every time."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.PAX_FORMAT) as archive:
        for folder in (".", "bin", "lib"):  # else a daemon may make them for root alone
            entry = tarfile.TarInfo(folder)
            entry.type, entry.mode = tarfile.DIRTYPE, 0o755
            archive.addfile(entry)
        for name, path in files:
            entry = tarfile.TarInfo(name.lstrip("/"))
            entry.size, entry.mode = path.stat().st_size, 0o755
            with path.open("rb") as content:
                archive.addfile(entry, content)
    return packed.getvalue()
