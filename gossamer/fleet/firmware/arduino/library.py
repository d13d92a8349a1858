"""Build a fleet, and install it as an Arduino library."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from gossamer.codegen.package.folder import write_package, written_before
from gossamer.codegen.package.kinds import Package, check_package_names, title_of
from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.firmware.arduino.continuity import check_class_numbers, check_key
from gossamer.fleet.firmware.arduino.sketchbook import sketchbooks
from gossamer.fleet.firmware.arduino.sources import DEFINITION, KEY_HEADER, PORT, key_header, source_files
from gossamer.fleet.firmware.arduino.texts import EXAMPLE, PLATFORM, library_texts
from gossamer.fleet.firmware.build import build_folder
from gossamer.fleet.firmware.chip_memory import ChipMemory
from gossamer.fleet.firmware.receivers import receiver_warnings
from gossamer.fleet.folder.built_rules import with_built_rules
from gossamer.fleet.folder.default_folder import folder_for_library
from gossamer.fleet.folder.folder import FleetFolder, is_fleet_folder, read_fleet_key
from gossamer.fleet.folder.sample_privacy import ignore_samples, samples_block_of, tracking_warning
from gossamer.fleet.image.memory import check_backbone, check_fit
from gossamer.fleet.protocol.numbers import needs_numbers
from gossamer.spec.constants import BURST_TEACHERS_MAX
from gossamer.system import quoted
from gossamer.util.files import write_whole
from gossamer.util.keys import guarding

_SOURCES: Final = "src/gossamer"
_PLATFORMIO: Final = "platformio.ini"
_NAME_LENGTH_MAX: Final = 56
_SPARE_PROGRAM_BYTES: Final = 100_000  # The default scheme leaves at least this much for a backbone and given weights.
_SPARE_SAMPLES_BYTES: Final = 10_000  # This is cautious, since no sketch has been linked for a C6 or with core 4.0.


def write_fleet_library(
    fleet: Fleet, out: Path | None, *, replace: bool, rescale: bool, new_key: bool
) -> Iterator[str]:
    """Write the library into `out`, or where the user's tools look for it; yield the report.

    The fleet's own folder, beside its file, keeps the key and the scaling from one build to the next.
    Raises GossamerError, OSError.
    """
    if fleet.own.front.picture is not None:
        fix = "build a fleet with a camera with `gossamer fleet flash`"
        raise RunError("an Arduino library learns rows and signals, but not pictures", str(fleet.path), fix)
    name = re.sub(r"\W", "_", fleet.name, flags=re.ASCII)[:_NAME_LENGTH_MAX] + "_fleet"
    folder, *others = [out] if out else [parent / name for parent in _libraries_folders(fleet.path.parent)]
    title = title_of(Package.ARDUINO, name)
    check_package_names(Package.ARDUINO, "fleet", folder)
    written_before(folder, title)

    built = folder_for_library(fleet.path)
    if folder.resolve() == built.resolve():
        raise RunError("is the fleet's own folder", str(folder), f"name another for the library, such as lib/{name}")
    if is_fleet_folder(built) and not new_key:
        fix = "restore it and owner.key, which git ignores, or add --new-key and upload to every board again"
        read_fleet_key(built, fix)
    if not new_key:
        yield from check_key(fleet, built, folder / _SOURCES, replace=replace)
    yield from check_class_numbers(fleet, built, replace=replace)
    yield from build_folder(fleet, built, None, None, replace=replace, rescale=rescale, new_key=new_key, quiet=True)
    written = FleetFolder.read(built)
    fleet, image = with_built_rules(fleet, written), written.image
    files = {path: text.encode() for path, text in library_texts(fleet, name).items()}
    files |= {f"{_SOURCES}/{file}": text for file, text in source_files(fleet, image).items()}
    files["extras/partitions.csv"] = (PORT / "partitions.csv").read_bytes()
    notes: list[str] = []

    def add_secrets(draft: Path) -> None:
        """Write the key, and hide it and the samples from git. An existing `.gitignore` is extended in its place."""
        definition = folder / _SOURCES / DEFINITION
        top = folder if (folder / ".gitignore").exists() else draft
        if ignore_samples(top, [image], f"/{_SOURCES}/*{DEFINITION}") and definition.exists():
            notes.append(tracking_warning(definition))
        with guarding((folder if (folder / _SOURCES).is_dir() else draft) / _SOURCES, [KEY_HEADER]):
            write_whole(draft / _SOURCES / KEY_HEADER, key_header(read_fleet_key(built)), private=True)

    write_package(folder, title, files, notes.append, add_secrets)

    yield from notes
    yield from _warnings(fleet, image)
    yield f"wrote the library {folder}"
    for other in others:
        yield f"another of your Arduino tools has its own sketchbook; for that one, add -o {quoted(other)}"
    if (settings := folder.parent.parent / _PLATFORMIO).is_file():
        if "pioarduino" not in settings.read_text("utf-8", "replace"):
            yield f"warning: {PLATFORM}"
        yield f"copy its examples/{EXAMPLE}/{EXAMPLE}.ino into src, and upload that to every board"
    else:
        yield "if the Arduino IDE is open, restart it so that it finds a new library"
        yield f"in the Arduino IDE, open File > Examples > {name} > {EXAMPLE}, and upload it to every board"


def _warnings(fleet: Fleet, image: bytes) -> Iterator[str]:
    yield from (str(finding) for finding in check_fit(fleet, image).findings if finding.warns)
    yield from ChipMemory.of(fleet, image).notes()
    yield from receiver_warnings(fleet, BURST_TEACHERS_MAX)  # A library does not know the size of its fleet.
    if needs_numbers(fleet):
        yield "warning: the fleet file names boards by number, so each board's sketch must call Gossamer.setNumber()"
    constant_bytes = len(image) + check_backbone(fleet)[1]
    if (samples_bytes := len(samples_block_of(image))) > _SPARE_SAMPLES_BYTES:
        yield (
            f"warning: the models take {constant_bytes:,} bytes of flash, of which {samples_bytes:,} are samples, so "
            "the sketch may outgrow its partition, above all on a C6; if it does, choose Tools > Partition Scheme > "
            "Huge APP, or remove model.samples"
        )
    elif constant_bytes > _SPARE_PROGRAM_BYTES:
        yield (
            f"warning: the models take {constant_bytes:,} bytes of flash; if the sketch is too big, choose "
            "Tools > Partition Scheme > Huge APP"
        )


def _libraries_folders(project: Path) -> list[Path]:
    """Return `lib` of the PlatformIO project that holds the fleet file or is the working folder, or else Arduino's."""
    for folder in project, Path():
        if (folder / _PLATFORMIO).is_file():
            return [folder / "lib"]
    return [folder / "libraries" for folder in sketchbooks()]
