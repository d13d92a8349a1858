"""Download Debian's packages with an apt that has a state of its own.

It resolves what packages need, goes on where it was cut off, and checks Debian's signatures; the system's own apt
stays as it is. It needs Debian's keys and the address of a mirror. Debian has both; of other distributions apt knows
two packages that have them.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gossamer.toolchain.error import ToolchainError

MIRROR_VARIABLE: Final = "GOSSAMER_DEBIAN_MIRROR"

_SYSTEM: Final = Path("/")
_KEYRINGS: Final = ("usr/share/keyrings/debian-archive-keyring.gpg", "usr/share/keyrings/debian-archive-keyring.pgp")
_ARCHIVES: Final = "usr/share/python-apt/templates/[Dd]ebian.info"  # newer packages name it in small letters
_ABOUT_DEBIAN: Final = ("debian-archive-keyring", "python-apt-common")  # they have these files
_TIMEOUT_S: Final = 600


def download(suite: str, packages: Sequence[str], state: Path) -> list[Path]:
    """Download packages, and all that they need, from a suite of Debian's; return the archives. Raises ToolchainError.

    `state` is the folder of this apt; another download into it goes on where the last one stopped.
    """
    keyring, mirror = _keyring_and_mirror(state)
    for name in ("lists/partial", "archives/partial", "keys"):
        (state / name).mkdir(parents=True, exist_ok=True)
    (state / "status").touch()
    shutil.copy(keyring, state / "keys")
    (state / "sources.list").write_text(f"deb {mirror} {suite} main\n", "utf-8", newline="\n")
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
    (state / "apt.conf").write_text(
        f'Dir::State "{state}";\nDir::State::Lists "{state}/lists";\nDir::State::status "{state}/status";\n'
        f'Dir::Cache "{state}";\nDir::Cache::Archives "{state}/archives";\nDir::Etc::parts "/dev/null";\n'
        f'Dir::Etc::sourcelist "{state}/sources.list";\nDir::Etc::sourceparts "/dev/null";\n'
        f'Dir::Etc "{state}";\nDir::Etc::trustedparts "{state}/keys";\n'
        f'APT::Architecture "{architecture}";\nAPT::Architectures {{ "{architecture}"; }};\n'
        'APT::Install-Recommends "false";\nAPT::Sandbox::User "";\nAcquire::Languages "none";\n'
        f'Acquire::Retries "3";\n{_connection()}',
        "utf-8",
        newline="\n",
    )
    _apt(state, ["update"])
    # Only ever with --download-only: an install with this state would unpack over the running system.
    _apt(state, ["install", "--yes", "--download-only", *packages])
    return sorted((state / "archives").glob("*.deb"))


def _keyring_and_mirror(state: Path) -> tuple[Path, str]:
    """Find what Debian's packages are checked with, and where they are: as this machine knows it, else its apt."""
    keyring, mirror = _keyring(_SYSTEM), chosen_mirror() or _mirror(_SYSTEM)
    if keyring is None or mirror is None:
        about = _about_debian(state / "about")
        keyring, mirror = keyring or _keyring(about), mirror or _mirror(about)
    if keyring is not None and mirror is not None:
        return keyring, mirror
    steps = {
        f"set {MIRROR_VARIABLE} to a mirror of Debian": mirror,
        "apt-get install debian-archive-keyring": keyring,
    }
    raise ToolchainError(
        "Debian's packages are needed, and this machine's apt does not know where they are or how to check them",
        "toolchain",
        ", and ".join(step for step, found in steps.items() if found is None),
    )


def chosen_mirror() -> str | None:
    """Return the Debian mirror that the environment names, else the one that this machine's apt uses."""
    chosen = os.environ.get(MIRROR_VARIABLE, "").strip()
    if chosen:
        return chosen
    # Without what releases say: else apt names nothing before its first update, as in a new container.
    said = _output(
        [
            *("apt-get", "-o", "APT::Get::IndexTargets::ReleaseInfo=false"),
            *("indextargets", "--format", "$(REPO_URI)", "Identifier: Packages"),
        ]
    )
    # A repository of Debian's own packages ends so by custom; its security and ports archives do not.
    return next((line.rstrip("/") for line in said.split() if re.fullmatch(r"[a-z+]+://\S*/debian/?", line)), None)


def _keyring(root: Path) -> Path | None:
    return next((root / name for name in _KEYRINGS if (root / name).exists()), None)


def _mirror(root: Path) -> str | None:
    """Return the address in a list of Debian's archives, which distributions keep for their settings' dialog."""
    texts = [path.read_text("utf-8") for path in root.glob(_ARCHIVES)]
    found = re.search(r"^BaseURI: https?(://\S+/debian)/?$", "\n".join(texts), re.MULTILINE)
    return f"http{found[1]}" if found else None  # signatures guard it; a new container has no certificates for https


def _about_debian(folder: Path) -> Path:
    """Unpack what this machine's own apt has about Debian; a folder without it where it has none."""
    (folder / "lists/partial").mkdir(parents=True, exist_ok=True)
    (folder / "status").touch()
    own: dict[str, object] = {
        "Dir::State": folder,
        "Dir::State::lists": folder / "lists",
        "Dir::State::status": folder / "status",
    }
    own |= {"Dir::Cache": folder, "APT::Sandbox::User": ""}
    apt = ["apt-get", "-qq", *(word for key, value in own.items() for word in ("-o", f"{key}={value}"))]
    _output([*apt, "update"])  # whatever it says: sources that do not matter here may fail
    for name in _ABOUT_DEBIAN:
        _output([*apt, "download", name], folder)
    for archive in folder.glob("*.deb"):
        _output(["dpkg-deb", "-x", str(archive), str(folder)])
    return folder


def _connection() -> str:
    """Return how this machine's apt reaches other machines, such as by which proxy, for an apt.conf."""
    lines = _output(["apt-config", "dump", "Acquire"]).splitlines()
    return "".join(f"{line}\n" for line in lines if line.startswith("Acquire::http"))


def _output(command: Sequence[str], folder: Path | None = None) -> str:
    try:
        return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=_TIMEOUT_S).stdout
    except OSError, subprocess.TimeoutExpired:
        return ""


def _apt(state: Path, words: Sequence[str]) -> None:
    environment = os.environ | {
        "APT_CONFIG": str(state / "apt.conf"),
        "LC_ALL": "C",
        "DEBIAN_FRONTEND": "noninteractive",
    }
    try:
        done = subprocess.run(
            ["apt-get", "-qq", *words],
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=_TIMEOUT_S,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ToolchainError(f"apt-get {words[0]} failed: {error}", "toolchain", "run it again: it resumes") from error
    # `update` warns and goes on with nothing when no mirror answers.
    said = [line for line in done.stderr.splitlines() if line.startswith(("E:", "W:"))]
    if done.returncode or (words[0] == "update" and said):
        what = said[0][2:].strip() if said else f"exit code {done.returncode}"
        raise ToolchainError(
            f"apt-get {words[0]} failed: {what}",
            "toolchain",
            f"check the network, or set {MIRROR_VARIABLE} to a Debian mirror, and run it again: it resumes",
        )
