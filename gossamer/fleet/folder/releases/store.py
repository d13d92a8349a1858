"""Keep releases in an OCI image layout: a layer per file, a manifest per release, its parent as an annotation.

`out/releases` is an OCI image layout, which oras copies to and from any registry. A release holds the image, the fleet
file with its overrides, the rule file and the backbone, but no keys, identities or signatures.

Source: OCI Image Format Specification 1.1, image-layout.md and manifest.md.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.sample_privacy import ignore_samples
from gossamer.fleet.image.image import image_crc
from gossamer.util.files import write_together
from gossamer.util.formats import check_format
from gossamer.util.git import LINE_ENDS, add_lines

FORMAT: Final = 1
RELEASES, IMAGE, WEIGHTS = "releases", "experiment.bin", "backbone_net_weights.bin"
_ARTIFACT: Final = "application/vnd.gossamer.release.v1"
_MANIFEST: Final = "application/vnd.oci.image.manifest.v1+json"
_INDEX: Final = "index.json"
_TAG, _TITLE, _PARENT = (f"org.opencontainers.image.{key}" for key in ("ref.name", "title", "base.digest"))
_RESTORE: Final = f"restore the folder, or move {RELEASES} aside and pull the releases into a new one"


def digest_of(data: bytes) -> str:
    """Return the address of some bytes."""
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


@dataclass(frozen=True)
class Release:
    """Hold a manifest: its own digest, that of its parent, and those of its files by name."""

    number: int
    digest: str
    parent: str | None
    files: Mapping[str, str]

    @property
    def layers(self) -> dict[str, str | None]:
        """Return the digests of the files that travel to boards."""
        return {name: self.files.get(name) for name in (IMAGE, WEIGHTS)}


class Store:
    """Read and extend the releases of a fleet's folder. Every method raises RunError if they are damaged."""

    def __init__(self, folder: Path) -> None:
        self.path = folder / RELEASES
        self._entries: list[dict[str, Any]] = []
        self.releases: dict[int, Release] = {}  # ascending
        try:
            if (self.path / _INDEX).exists():
                self._entries = json.loads((self.path / _INDEX).read_bytes())["manifests"] or []  # oras writes null
            manifests = [entry["digest"] for entry in self._entries if entry.get("mediaType", _MANIFEST) == _MANIFEST]
            found = [release for digest in manifests if (release := self._parse(digest))]
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            raise RunError(f"is damaged: {error}", str(self.path), _RESTORE) from error
        for release in sorted(found, key=lambda release: release.number):
            if self.releases.setdefault(release.number, release) != release:
                mend = f"remove one of them from {_INDEX}, and build a fleet in one folder only"
                raise RunError(f"has two different releases with the number {release.number}", str(self.path), mend)

    @property
    def newest(self) -> Release | None:
        """Return the release with the highest number."""
        return self.releases[max(self.releases)] if self.releases else None

    def parent_of(self, release: Release) -> Release | None:
        """Return the release that another was made from, if it is here."""
        return next((other for other in self.releases.values() if other.digest == release.parent), None)

    def read(self, release: Release, name: str) -> bytes:
        """Return a file of a release; nothing if it has no such file."""
        return self._blob(release.files[name]) if name in release.files else b""

    def by_image_crc(self) -> dict[int, Release]:
        """Return the newest release of each image, by the CRC with which boards name it."""
        return {image_crc(self.read(release, IMAGE)): release for release in self.releases.values()}

    def copy_to(self, folder: Path) -> None:
        """Give another fleet folder these releases. Raises OSError."""
        if self.releases and self.path.resolve() != (folder / RELEASES).resolve():
            _keep_line_ends(folder)
            ignore_samples(folder, (file.read_bytes() for file in self.path.glob("blobs/*/*") if file.is_file()))
            for place in *self.path.glob("blobs/*/"), self.path:  # the index comes last
                copy = folder / RELEASES / place.relative_to(self.path)
                copy.mkdir(parents=True, exist_ok=True)
                for file in filter(Path.is_file, place.iterdir()):  # replaced, since pulled blobs are read-only
                    write_together(copy, {file.name: file.read_bytes()})

    def repair(self, known: Iterable[bytes]) -> None:
        """Protect the blobs from git's conversion of line ends, and rewrite those that it has changed. Raises OSError.

        A blob that is missing or otherwise damaged is restored if its bytes are among `known`.
        """
        _keep_line_ends(self.path.parent)
        originals = {digest_of(data): data for data in known}
        for digest in {digest for release in self.releases.values() for digest in release.files.values()}:
            if (path := self._path_of(digest)) is not None:
                data = path.read_bytes() if path.is_file() else None
                original = originals.get(digest) or _as_written(data, digest)
                if original is not None and original != data:
                    write_together(path.parent, {path.name: original})

    @contextmanager
    def checked_out(self, release: Release) -> Iterator[FleetFolder]:
        """Yield a release as a temporary fleet folder. Its rule file is not run."""
        with TemporaryDirectory(prefix=f"release-{release.number}-") as folder:
            write_together(Path(folder), {name: self.read(release, name) for name in release.files})
            yield FleetFolder.read(Path(folder))

    def add(self, number: int, files: Mapping[str, bytes], parent: Release | None) -> Release:
        """Add a release, tagged with its number. The index is replaced last. Raises OSError."""
        blobs: dict[str, bytes] = {}

        def describe(data: bytes, media_type: str, **more: Any) -> dict[str, Any]:
            blobs[digest_of(data).removeprefix("sha256:")] = data
            return {"mediaType": media_type, "digest": digest_of(data), "size": len(data), **more}

        manifest = {
            "schemaVersion": 2,
            "mediaType": _MANIFEST,
            "artifactType": _ARTIFACT,
            "config": describe(_dump({"format": FORMAT, "number": number}), f"{_ARTIFACT}+json"),
            "layers": [
                describe(data, "application/octet-stream", annotations={_TITLE: name})
                for name, data in sorted(files.items())
            ],
        } | ({"annotations": {_PARENT: parent.digest}} if parent else {})
        entry = describe(_dump(manifest), _MANIFEST, annotations={_TAG: str(number)})
        (self.path / "blobs/sha256").mkdir(parents=True, exist_ok=True)
        write_together(self.path / "blobs/sha256", blobs)
        self._entries.append(entry)
        index = _dump({"schemaVersion": 2, "manifests": self._entries})
        write_together(self.path, {"oci-layout": _dump({"imageLayoutVersion": "1.0.0"}), _INDEX: index})
        release = self._parse(entry["digest"])
        assert release is not None
        self.releases[number] = release
        return release

    def _path_of(self, digest: str) -> Path | None:
        return self.path / "blobs" / digest.replace(":", "/") if re.fullmatch(r"sha256:[0-9a-f]{64}", digest) else None

    def _blob(self, digest: str) -> bytes:
        path = self._path_of(digest)
        if (data := _as_written(path.read_bytes() if path and path.is_file() else None, digest)) is None:
            raise RunError(f"the blob {digest[:19]} is missing or damaged", str(self.path), _RESTORE)
        return data

    def _parse(self, digest: str) -> Release | None:
        """Read a manifest; None: it is of another kind of artifact."""
        manifest = json.loads(self._blob(digest))
        if manifest.get("artifactType") != _ARTIFACT:
            return None
        config = json.loads(self._blob(manifest["config"]["digest"]))
        check_format(config["format"], FORMAT, self.path)
        files = {layer["annotations"][_TITLE]: layer["digest"] for layer in manifest["layers"]}
        if strange := [name for name in files if Path(name).name != name or name in ("", "..")]:
            raise ValueError(f"{strange[0]!r} is not the name of a file")
        return Release(int(config["number"]), digest, manifest.get("annotations", {}).get(_PARENT), files)


def _as_written(data: bytes | None, digest: str) -> bytes | None:
    """Return a blob with the line ends that its digest is of; None if it is damaged in another way."""
    forms = () if data is None else (convert(data) for convert in LINE_ENDS)
    return next((form for form in forms if digest_of(form) == digest), None)


def _keep_line_ends(folder: Path) -> None:
    lines = [f"{RELEASES}/** -text", "*.bin -text", "*.tflite -text"]
    add_lines(folder / ".gitattributes", "These files have checksums, so git must not convert their line ends.", lines)


def _dump(value: object) -> bytes:
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()
