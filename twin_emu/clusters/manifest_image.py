"""Write what the image of a cluster's parts is built from: a Dockerfile, and this very code and its data beside it.

So it can be built wherever gossamer is installed, and all parts are of one version. Keys stay out of the image, of what
is sent to the builder, and of git.
"""

from __future__ import annotations

import glob
import gzip
import hashlib
import importlib.metadata
import io
import shlex
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.native import FIRMWARE
from gossamer.native.rules import added_sources
from gossamer.rules import c_source, load
from gossamer.twin_emu.firmware import node_image
from gossamer.twin_sim.native_nodes import prebuild
from gossamer.util.pins import CONSTRAINTS, PYTHON

CODE: Final = "code.tar.gz"
INSTALLER: Final = "installer.tar"
CODE_VARIABLE: Final = "GOSSAMER_CODE"  # names the code that wrote the files
FILES_VARIABLE: Final = "GOSSAMER_FILES"  # The digest of the experiment's own files, which the image must hold.
REQUIREMENTS: Final = "requirements.txt"
DATA: Final = "data"
PLACE: Final = "/etc/gossamer"  # of the experiment, and of its data beside it

_PARTS: Final = ("gossamer", FIRMWARE.name)
# No part of a cluster reads this folder, and users download data sets into it.
_LEFT_OUT: Final = "gossamer/studies"
_NOT_CODE: Final = (f"{_LEFT_OUT}/", "gossamer/examples/")  # Examples write files beside themselves.
_INSTALLER_MODULES: Final = (
    *("system/__init__", "system/posix", "util/cache", "util/interrupts", "util/scratch", "errors"),
    *("toolchain/debian", "toolchain/error", "toolchain/installing"),
)

DOCKERFILE: Final = f"""\
# All parts of the cluster but the broker: docker build -t IMAGE DIR
FROM python:{PYTHON}-slim-trixie
ENV PYTHONPATH=/opt/gossamer PYTHONUNBUFFERED=1 XDG_CACHE_HOME=/var/cache/tools HOME=/tmp

# The cross compiler and the emulator come before the code, so that other versions of gossamer share their layer.
ADD {INSTALLER} /opt/installer/
RUN apt-get update \\
 && PYTHONPATH=/opt/installer python -c 'from gossamer.toolchain.installing import install; install()' \\
 && rm -rf /var/lib/apt/lists/* /tmp/* && chmod -R a+rX /var/cache/tools

COPY {REQUIREMENTS} {CONSTRAINTS} /opt/gossamer/
RUN pip install --no-cache-dir -r /opt/gossamer/{REQUIREMENTS} -c /opt/gossamer/{CONSTRAINTS}

# The nodes' program, and the simulator that computes the final weights.
# Only new files are made readable, because chmod would copy the others into this layer.
ADD {CODE} /opt/gossamer/
RUN apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev \\
 && python -c 'from {__name__} import build_nodes; build_nodes()' \\
 && apt-get purge -y --auto-remove gcc libc6-dev && rm -rf /var/lib/apt/lists/* /tmp/* \\
 && find /var/cache/tools ! -type l ! -perm -o=r -exec chmod a+rX {{}} + && mkdir -m 1777 /runs

ENTRYPOINT ["python", "-m", "gossamer.cli"]
"""
_COPY_DATA: Final = f"COPY {DATA} {PLACE}/{DATA}\n"
_BUILD_RULES: Final = f"""
# The nodes' program with the experiment's rules: a container cannot build it.
RUN apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev && cd {PLACE} \\
 && python -c 'import sys; from {__name__} import build_nodes; build_nodes(*sys.argv[1:])' {{}} \\
 && apt-get purge -y --auto-remove gcc libc6-dev && rm -rf /var/lib/apt/lists/* /tmp/* \\
 && find /var/cache/tools {PLACE} ! -type l ! -perm -o=r -exec chmod a+rX {{{{}}}} +

"""


def dockerfile(has_data: bool, rules: Sequence[str] = ()) -> str:
    """Return the Dockerfile; the experiment's own files come last, so that others do not build all anew.

    `rules` are the arguments of `build_nodes`.
    """
    head, entry = DOCKERFILE.rsplit("ENTRYPOINT", 1)
    build = _BUILD_RULES.format(shlex.join(rules)) if any(rules) else ""
    return f"{head}{_COPY_DATA if has_data else ''}{build}ENTRYPOINT{entry}"


def build_nodes(policy: str = "", schedule: str = "", layers_room: str = "0") -> None:
    """Build the nodes' programs and the simulator with an author's classes: `FILE.py:Class` each, or "" for none."""
    programs = load(policy) if policy else None, load(schedule, role="schedule") if schedule else None
    sources = added_sources(c_source(*programs, marks_lines=True) if policy or schedule else None, int(layers_room))
    for counted in (False, True):  # The experiment's clock can be edited later.
        node_image(sources, counted=counted)
    prebuild(sources if policy or schedule else (), int(layers_room))


def ignored_files(secret: Sequence[str]) -> dict[str, str]:
    """Return the lists of what Docker and git are not to take; Docker gets what it is to take alone."""
    private = "".join(f"/{name}\n" for name in (*secret, CODE, INSTALLER, "runs"))
    return {
        ".dockerignore": "*\n" + "".join(f"!{name}\n" for name in (INSTALLER, REQUIREMENTS, CONSTRAINTS, CODE, DATA)),
        ".gitignore": f"# keys, and files that can be regenerated\n{private}",
    }


def write_code(path: Path) -> None:
    """Pack the code that runs here, without dates, so that Docker reuses its layer. In a clone, packages are links."""
    with (
        gzip.GzipFile(path, "wb", compresslevel=1, mtime=0) as packed,
        tarfile.open(fileobj=packed, mode="w", dereference=True) as archive,
    ):
        for part in _PARTS:
            archive.add(FIRMWARE.parent / part, part, filter=_of_nobody)


def write_installer(path: Path) -> None:
    """Pack only the modules that install the toolchain, without dates: equal bytes let Docker reuse its layer."""
    files = {name: (FIRMWARE.parent / f"gossamer/{name}.py").read_bytes() for name in _INSTALLER_MODULES}
    files["spec/constants"] = b"CORE_ERRORS = {}\n"  # `errors` imports it, and the real file changes with most versions
    with tarfile.open(path, "w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(f"gossamer/{name}.py")
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))


@cache
def code_digest() -> str:
    """Return what tells this code from that of other versions."""
    digest = hashlib.sha256()
    for part in _PARTS:
        files = glob.glob(f"{part}/**", root_dir=FIRMWARE.parent, recursive=True)  # follows links
        for name in sorted(files):
            path = FIRMWARE.parent / name
            if path.is_file() and "__pycache__" not in name and not name.startswith(_NOT_CODE):
                digest.update(f"{name}\0".encode() + path.read_bytes())
    return digest.hexdigest()[:16]


def files_digest(folder: Path) -> str:
    """Return what tells the data, weights and rules in a cluster's folder from those of another. Raises OSError."""
    return digest_of({path.name: path for path in (folder / DATA).glob("*") if path.is_file()})


def digest_of(files: Mapping[str, Path | str | bytes]) -> str:
    """Return the same for files, or contents, that will have these names there. Raises OSError."""
    digest = hashlib.sha256()
    for name in sorted(files):
        given = files[name]
        with io.BytesIO(given) if isinstance(given, bytes) else open(given, "rb") as file:
            digest.update(f"{name}\0".encode() + hashlib.file_digest(file, "sha256").digest())
    return digest.hexdigest()[:16]


def _of_nobody(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    """Leave out the studies, what Python compiled, and the files' owners and dates."""
    if "__pycache__" in entry.name or entry.name == _LEFT_OUT:
        return None
    entry.uid = entry.gid = entry.mtime = 0
    entry.uname = entry.gname = ""
    entry.mode = 0o755 if entry.isdir() or entry.mode & 0o100 else 0o644
    return entry


def requirements(extras: Sequence[str]) -> Iterator[str]:
    """Yield what the package needs, by itself and for `extras`. Raises RunError: it is not installed as a package."""
    try:
        needed = importlib.metadata.requires("gossamer-twin") or []
    except importlib.metadata.PackageNotFoundError as error:
        mend = "install it with the extra 'emu' (docs/start/installing.md)"
        raise RunError("it is not installed, so its dependencies are unknown", "gossamer", mend) from error
    for requirement in needed:
        package, _, marker = requirement.partition(";")
        if "extra ==" not in marker:
            yield requirement
        elif marker.replace("'", '"').split('"')[-2] in extras:
            yield package.strip()
