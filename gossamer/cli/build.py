"""Do `gossamer board build`."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from gossamer.cli._check import prepare, print_groups
from gossamer.codegen.output import is_generated
from gossamer.native import rules_text
from gossamer.runs.bench import bare_metal_node, check_ram, ram_parts
from gossamer.runs.profiles import write_module_files
from gossamer.spec.constants import LAYERS_MAX
from gossamer.toolchain.built_files import is_built
from gossamer.toolchain.modules import module_file_names
from gossamer.util.files import write_together
from gossamer.util.outputs import check_outputs


def build_firmware(experiment: Path, overrides: Sequence[str], out: Path | None, measure: bool) -> dict[str, Any]:
    """Build the firmware for the emulator and print what it and a node of the experiment take of the board.

    Returns: the same for programs, as the next two do: bytes by part, and the files that were written.
    """
    from gossamer.twin_emu.checks.sizes import sizes

    if out is not None:
        check_outputs([out / "gossamer-node.elf"], is_built)
    job = prepare(experiment, overrides)
    found = sizes(job, measure=measure)
    image = found.image
    rows = [
        ("text", image.text_bytes, "code"),
        ("constants", image.constant_bytes, "constants"),
        ("experiment image", found.experiment, "experiment"),
        ("data", image.data_bytes, ""),
        ("bss", image.bss_bytes, ""),
        ("stack", image.stack_bytes, ""),
        ("line", found.line, ""),
        ("arena", found.arena, ""),
        ("data memory in all", found.ram, "data"),
    ]
    if job.placements:  # the table of the groups tells where the arena and the image lie
        rows = [row for row in rows if row[0] not in ("experiment image", "arena", "data memory in all")]
    for name, size_bytes, memory in rows:
        of = f"of {found.limit(memory):>9,}" if memory else ""
        if name == "stack" and found.stack_used is not None:
            of = f"   {found.stack_used:>9,} used at most in a round"
        print(f"{name:<20} {size_bytes:>9,} {of}".rstrip())
    if job.placements:
        print_groups(job)
    files = []
    if out is not None:
        out.mkdir(parents=True, exist_ok=True)
        files.append(shutil.copy2(image.elf, out / "gossamer-node.elf"))
        print(files[0])
    return {"bytes": {name: size_bytes for name, size_bytes, _ in rows}, "stack_used": found.stack_used, "files": files}


def build_board(experiment: Path, overrides: Sequence[str], out: Path) -> dict[str, Any]:
    """Build the firmware for the ESP32-S3; write the program, its image and one of the flash, and print sizes."""
    from gossamer.toolchain import esp32s3

    check_outputs([out / f"gossamer-s3{end}" for end in (".elf", ".bin", "-flash.bin")], is_built)
    job = prepare(experiment, overrides)
    image = bare_metal_node(job)
    parts = ram_parts(job, image)
    rows: list[tuple[str, int, str | None]] = [
        ("text", image.text_bytes, "code"),
        *((name, size_bytes, None) for name, size_bytes in parts.items()),
        ("data memory in all", sum(parts.values()), "data"),
        ("experiment image, in flash", len(job.image), "experiment"),
    ]
    for name, size_bytes, memory in rows:
        of = "" if memory is None else f" of {image.symbols[f'gs_{memory}_bytes'][0]:>9,}"
        print(f"{name:<28} {size_bytes:>9,}{of}")
    check_ram(job, image, parts)
    out.mkdir(parents=True, exist_ok=True)
    files = [shutil.copy2(image.elf, out / "gossamer-s3.elf"), *esp32s3.write_images(image, job.image, out)]
    print(*files, "flash, from address:", sep="\n")
    layout = esp32s3.layout(image)
    for name, offset in layout.items():
        print(f"  {offset:#08x}  {name}")
    return {"bytes": {name: size_bytes for name, size_bytes, _ in rows}, "flash": layout, "files": files}


def build_partitions(experiment: Path, overrides: Sequence[str], out: Path) -> dict[str, Any]:
    """Write what the partitions of ESP-IDF boards hold: the experiment, and who each node is, with the run key.

    The key is that of GOSSAMER_KEY_FILE, as for nodes behind a broker; else a new one, kept for boards behind lines.
    """
    from gossamer.toolchain import pack_identity
    from gossamer.util.keys import given_key, guarding, is_key_given, new_key

    job = prepare(experiment, overrides)
    nodes = range(job.experiment.experiment.nodes)
    rules = rules_text(job)
    names = ["experiment.bin", *(f"identity-{node}.bin" for node in nodes)]
    names += [name for placement in job.placements.values() for name in module_file_names(placement.profile)]
    check_outputs([out / name for name in dict.fromkeys(names)], is_built)
    if rules is not None:
        check_outputs([out / "rules.c"], is_generated)
    key = given_key() if is_key_given() else new_key(job.image)
    out.mkdir(parents=True, exist_ok=True)
    path = out / "experiment.bin"
    path.write_bytes(job.image)
    files = [path]
    print(path)
    if rules is not None:
        path = out / "rules.c"
        path.write_text(rules, "utf-8", newline="\n")
        files.append(path)
        print(f"{path}   (build the firmware with it: idf.py -DGOSSAMER_RULES={path.resolve()} build)")
    if (room := job.experiment.network.layers_room) > LAYERS_MAX:
        print(f"the model has more than {LAYERS_MAX} layers, so build with: idf.py -DGOSSAMER_LAYERS={room} build")
    for written in write_module_files(job, out):
        print(written)
        files += [written] if isinstance(written, Path) else []
    identities = {f"identity-{node}.bin": pack_identity(node, len(job.image), key) for node in nodes}
    with guarding(out, ["identity-*.bin"]):
        write_together(out, identities, private=identities)
    for name in identities:
        print(out / name)
        files.append(out / name)
    return {"bytes": {"experiment image": len(job.image)}, "files": files}
