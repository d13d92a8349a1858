"""Give each image that `gossamer fleet build` writes a release number, and its boards the owner's public key."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.releases.signing import HEAD_BYTES, OWNER_KEY, OwnerKey, Parcel
from gossamer.fleet.folder.releases.store import IMAGE, WEIGHTS, Release, Store, digest_of


class Draft:
    """Hold the release of a build until the folder is written; it is the newest one again if nothing has changed.

    `generated` are the build's other public files. With `copy_of`, this repeats that release under a new number.
    Raises RunError, OSError.
    """

    def __init__(
        self, folder: FleetFolder, generated: Mapping[str, bytes], *, new_key: bool, copy_of: Release | None = None
    ) -> None:
        self._folder, self._store = folder, Store(folder.path)
        # Only these files are stored, so no key or identity can get into a registry.
        self._files = folder.files() | ({WEIGHTS: generated[WEIGHTS]} if WEIGHTS in generated else {})
        newest, path = self._store.newest, folder.path / OWNER_KEY
        self._parent = copy_of or newest
        layers = {name: digest_of(self._files[name]) if name in self._files else None for name in (IMAGE, WEIGHTS)}
        is_same = newest is not None and layers == newest.layers
        self._is_new = copy_of is not None or not is_same
        self._parcel = Parcel(
            (newest.number if newest else 0) + self._is_new, folder.image, generated.get(WEIGHTS, b"")
        )
        self.is_key_new = not path.exists() and (newest is None or new_key)
        self.key = OwnerKey.new() if self.is_key_new else OwnerKey.read(path)
        self.record = self.key.record(self._parcel.number, folder.image)

    def commit(self) -> None:
        """Repair the store, and add the release to it. Raises OSError."""
        self._store.repair(self._files.values())
        if self._is_new:
            self._store.add(self._parcel.number, self._files, self._parent)

    def lines(self, partition_bytes: int, had_boards: bool, needs_program: bool) -> Iterator[str]:
        """Say how the release reaches boards, unless it is a fleet's first."""
        number, room = self._parcel.number, partition_bytes // 2 - HEAD_BYTES
        if (size := len(self._parcel.content)) > room:
            yield f"release {number} needs the cable: it has {size:,} bytes, and at most {room:,} can be sent"
        elif self.is_key_new and had_boards:
            yield "boards flashed earlier need the cable once (program, identity and image) before they take releases"
        elif needs_program:
            yield f"release {number} needs a new program, which `gossamer fleet flash` builds and writes by cable"
        elif self._is_new and self._parent is not None:
            yield f"this is release {number}; `gossamer fleet update {self._folder.path}` sends it to running boards"
