"""Keep a new library from silently cutting off the boards that run the previous one."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.firmware.arduino.sources import DEFINITION, KEY_HEADER
from gossamer.fleet.firmware.build import write_partitions
from gossamer.fleet.folder.fingerprints import fingerprints_by_folder
from gossamer.fleet.folder.folder import KEY, FleetFolder, is_fleet_folder
from gossamer.fleet.image.image import fleet_words, scaling_of
from gossamer.fleet.weights.starting import image_of
from gossamer.spec.errors import MalformedError
from gossamer.util.files import write_whole
from gossamer.util.keys import fingerprint_of, guarding

_BOARDS: Final = 2  # These two are what a first build writes for ESP-IDF, and mean nothing to a sketch.
_FLASH_MB: Final = 4
_ANEW: Final = "to start a new fleet, add --new-key and upload to every board again"


def check_key(fleet: Fleet, built: Path, sources: Path, *, replace: bool) -> Iterator[str]:
    """Refuse to replace a library whose key the fleet's folder `built` does not know. Raises RunError, OSError.

    With `replace`, a folder that was lost is restored from the library's `sources` instead.
    """
    key = _array_in(sources / KEY_HEADER)
    if not key or any(fingerprint_of(key) in known for known in fingerprints_by_folder(built)):
        return
    library = str(sources.parents[1])
    if is_fleet_folder(built) or (built / KEY).exists():
        fix = f"give this fleet another name in {fleet.path.name}, or restore the library's own {built}; {_ANEW}"
        raise RunError(f"has another key than {built}, so its boards would not hear the new ones", library, fix)
    image = _array_in(sources / DEFINITION)
    what = f"holds the key of a fleet, but {built} is missing, so a new library would cut its boards off"
    if not _is_image_of(fleet, image):
        fix = f"restore {built}, or the {fleet.path.name} that the library was built from; {_ANEW}"
        raise RunError(what, library, fix)
    if not replace:
        raise RunError(what, library, f"add --replace to take the key and the scaling back from the library; {_ANEW}")
    built.mkdir(parents=True, exist_ok=True)
    with guarding(built, [KEY]):
        write_whole(built / KEY, f"{key.hex()}\n", private=True)
    for _ in write_partitions(fleet, image, _BOARDS, built, _FLASH_MB):
        pass  # Its advice is about flashing with ESP-IDF.
    yield f"restored {built} with the key and the scaling of {library}"


def check_class_numbers(fleet: Fleet, built: Path, *, replace: bool) -> Iterator[str]:
    """Refuse to change the numbers by which sketches know classes, unless `replace` is set. Raises RunError."""
    if not is_fleet_folder(built):
        return
    before, now = (_numbers(one.own.classes) for one in (FleetFolder.read(built).fleet, fleet))
    if _are_numbers(list(before)) == _are_numbers(list(now)):
        return  # Either the names are the numbers, or the comparison of the images reports a new order.
    if moved := [name for name in before if now.get(name, before[name]) != before[name]]:
        what = (
            f"classes get other numbers in sketches, such as {now[moved[0]]} instead of {before[moved[0]]} for "
            f"{moved[0]!r}, because names count as numbers only if all classes have such names"
        )
        if not replace:
            fix = "name all classes by numbers, or pass names in quotes in the sketch and add --replace"
            raise RunError(what, str(fleet.path), fix)
        yield f"warning: {what}"


def _are_numbers(classes: Sequence[str]) -> bool:
    return all(re.fullmatch(r"[+-]?[0-9]+", name) for name in classes)


def _numbers(classes: Sequence[str]) -> dict[str, int]:
    """Number the classes as GossamerClass.cpp does."""
    are_numbers = _are_numbers(classes)
    return {name: int(name) if are_numbers else place for place, name in enumerate(classes)}


def _array_in(file: Path) -> bytes:
    """Return the array of bytes in a generated source, or nothing if the file is missing or damaged."""
    try:
        found = re.search(r"const uint8_t \w+\[\] = \{([\d,\s]+)\}", file.read_text("utf-8"))
        return bytes(map(int, found[1].split(","))) if found else b""
    except OSError, ValueError:
        return b""


def _is_image_of(fleet: Fleet, image: bytes) -> bool:
    """Tell whether boards with an image would keep all they have if the fleet were built with its scaling."""
    try:
        scaling = None if fleet.own.ranges else scaling_of(image)
        if scaling is not None and scaling.shape[1] != fleet.own.front.features:
            return False
        return fleet_words(image_of(fleet, {}, scaling, lambda note: None))["model"] == fleet_words(image)["model"]
    except MalformedError:
        return False
