"""The released commits, and their files."""

from __future__ import annotations

import io
import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from tests.archives import unpack
from tests.builds import unoptimizing_compiler

RELEASED = (
    "24c00dd",
    "f7ac800",
    "b407847",
    "ed1a498",
    "60d1fdc",
    "62f2f2f",
    "6d8980d",
    "13c47dc",
    "18049c45",
    "d5b42ebf",
    "3e352fd4",
    "cc8d4d27",
    "91e00c30",
    "c33cc2d8",
    "9aa2413c",
    "596696f8",
    "6d162679",
    "bef7f86e",
    "d16849e0",
    "b40e1d6f",
    "5272d93a",
    "dfd4dec9",
    "d831f449",
    "7632c31a",
    "92991a3f",
    "983c9448",
    "3d78460e",
    "7837d1b6",
    "fe2259a3",
    "d89c6023",
    "44e4f938",
    "e0ccef29",
    "782e4343",
    "52be21fd",
    "fb8cdc32",
    "1de418d1",
    "88474c75",
    "f2b947bd",
    "af9c5afd",
    "52dd2dfe",
    "d44d9a58",
    "c02de134",
    "ed67bed2",
    "882d3a61",
    "53304ccb",
    "67ca5107",
)
ROOT = Path(__file__).parents[2]
_CONTENTS: dict[str, bytes] = {}  # Files by their hashes. Most are the same in several releases.


def _git(commit: str, *arguments: str, given: str = "") -> bytes:
    if not (ROOT / ".git").exists():
        pytest.skip("this is no clone")
    done = subprocess.run(["git", *arguments], cwd=ROOT, input=given.encode(), capture_output=True, check=False)
    if done.returncode:
        pytest.skip(f"this clone lacks {commit}")
    return done.stdout


def archive_of(commit: str, *patterns: str) -> tarfile.TarFile:
    return tarfile.open(fileobj=io.BytesIO(_git(commit, "archive", commit, *patterns)))


def hashes_of(commit: str, suffix: str, *folders: str) -> dict[str, str]:
    """Return the hash of each of a commit's files that has a suffix and lies below one of some folders."""
    rows = (row.split(maxsplit=3) for row in _git(commit, "ls-tree", "-r", commit, *folders).decode().splitlines())
    return {path: digest for _, _, digest, path in rows if path.endswith(suffix)}


def files_of(commit: str, suffix: str, *folders: str) -> dict[str, bytes]:
    """Return the contents of those files. Only those that no other commit had are read."""
    hashes = hashes_of(commit, suffix, *folders)
    new = sorted(set(hashes.values()) - _CONTENTS.keys())
    stream = io.BytesIO(_git(commit, "cat-file", "--batch=%(objectsize)", given="\n".join(new)))
    for digest in new:
        _CONTENTS[digest] = stream.read(int(stream.readline()) + 1)[:-1]  # A line break follows each file.
    return {path: _CONTENTS[digest] for path, digest in hashes.items()}


def run_released(commit: str, program: str, *, with_examples: bool = False) -> None:
    """Run Python code with a release, which is unpacked into `released` in the present folder."""
    with archive_of(commit, ".", ":!tests", ":!docs", *([] if with_examples else [":!examples"])) as archive:
        unpack(archive, "released")
    environment = os.environ | {"PYTHONPATH": "released", "CC": str(unoptimizing_compiler())}
    subprocess.run([sys.executable, "-c", program], env=environment, check=True)
