"""The store of releases survives what git and oras do to its files."""

from __future__ import annotations

import hashlib
import json
import shutil
import subprocess
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.folder.releases.store import Store
from tests.fleet.releasing import build
from tests.fleet.sensors import write_fleet

LF, CRLF = b"\n", b"\r\n"


def built(folder: Path, line_end: bytes = LF) -> Path:
    """Return a folder with two releases, beside its fleet file."""
    file = write_fleet(folder, 4, ())
    file.write_bytes(file.read_bytes().replace(LF, line_end))
    for overrides in (), ("train.lr=0.04",):
        build(file, folder / "out", *overrides)
    return folder / "out"


def damaged(out: Path) -> list[Path]:
    blobs = list((out / "releases/blobs/sha256").iterdir())
    assert blobs
    return [blob for blob in blobs if hashlib.sha256(blob.read_bytes()).hexdigest() != blob.name]


@pytest.mark.long
@pytest.mark.skipif(shutil.which("git") is None, reason="git is not installed")
@pytest.mark.parametrize(
    ("line_end", "autocrlf", "has_attributes"), [(LF, "true", True), (LF, "true", False), (CRLF, "input", False)]
)
def test_a_clone_with_converted_line_ends_sends_its_releases(
    tmp_path: Path, line_end: bytes, autocrlf: str, has_attributes: bool
) -> None:
    out, clone = built(tmp_path / "first", line_end), tmp_path / "clone/out"
    if not has_attributes:  # as 0.2.0 wrote the folder
        (out / ".gitattributes").unlink()
    git = ["git", "-c", "user.name=A", "-c", "user.email=a@example.org", "-c", f"core.autocrlf={autocrlf}"]
    for words in ["init"], ["add", "-A"], ["commit", "-m", "Build"], ["clone", ".", str(clone.parent)]:
        subprocess.run([*git, *words], cwd=out.parent, check=True, capture_output=True)
    for name in "fleet.key", "owner.key":
        shutil.copy(out / name, clone)
    assert bool(damaged(clone)) != has_attributes
    assert main(["fleet", "update", str(clone), "--cable", "--node", "0"]) == 0
    build(clone.parent / "fleet.toml", clone, "train.lr=0.04")
    assert not damaged(clone) and "releases/** -text" in (clone / ".gitattributes").read_text()


def test_a_build_restores_a_blob_that_it_has(tmp_path: Path) -> None:
    out = built(tmp_path)
    image = (out / "experiment.bin").read_bytes()
    (blob := out / "releases/blobs/sha256" / hashlib.sha256(image).hexdigest()).unlink()
    with pytest.raises(RunError, match="move releases aside"):
        Store(out).by_image_crc()
    build(tmp_path / "fleet.toml", out, "train.lr=0.04")
    assert blob.read_bytes() == image


def test_read_only_blobs_are_copied_again(tmp_path: Path) -> None:
    store = Store(tmp_path)
    store.add(1, {"a": b"1"}, None)
    for blob in store.path.glob("blobs/*/*"):
        blob.chmod(0o444)  # as oras pulls them
    (copy := tmp_path / "copy").mkdir()
    store.copy_to(copy)
    store.add(2, {"a": b"2"}, None)
    store.copy_to(copy)
    assert [Store(copy).read(release, "a") for release in Store(copy).releases.values()] == [b"1", b"2"]
    assert all(blob.stat().st_mode & 0o200 for blob in copy.glob("releases/blobs/*/*"))


def test_an_emptied_layout_takes_releases_and_entries_of_other_types_stay(tmp_path: Path) -> None:
    (index := tmp_path / "releases/index.json").parent.mkdir()
    index.write_text('{"schemaVersion":2,"manifests":null}')
    Store(tmp_path).add(1, {"a": b"1"}, None)
    other = {"mediaType": "application/xml", "digest": f"sha256:{hashlib.sha256(b'<a/>').hexdigest()}", "size": 4}
    (tmp_path / "releases/blobs" / other["digest"].replace(":", "/")).write_bytes(b"<a/>")
    index.write_text(json.dumps({"manifests": [other, *json.loads(index.read_text())["manifests"]]}))
    Store(tmp_path).add(2, {"a": b"2"}, None)
    assert list(Store(tmp_path).releases) == [1, 2] and other in json.loads(index.read_text())["manifests"]
