"""Do `gossamer new` and `gossamer experiment examples`."""

from __future__ import annotations

import shlex
import shutil
from pathlib import Path

import gossamer
from gossamer.native import FIRMWARE
from gossamer.starts import STARTS, begin

_KINDS = ("examples", "studies")  # as they lie beside each other: a study names its experiment


def new(folder: Path, kind: str) -> None:
    """Write the folder and print what to do next."""
    commands = begin(folder, kind)
    for path in sorted(folder.iterdir()):
        print(path)
    if STARTS[kind].board:
        print(f"{folder / 'README.md'} says how to flash and teach boards.")
    if (folder / "CMakeLists.txt").exists():
        print("to build for real boards, ESP-IDF needs:")
        print(f"  export GOSSAMER={shlex.quote(str(FIRMWARE.parent))}")
    print("next:", *(f"  {command}" for command in commands), sep="\n")


def copy_examples(out: Path) -> None:
    """Copy the examples that come with gossamer; a file that is there already stays."""
    package = Path(gossamer.__file__).parent
    for kind in _KINDS:
        files = [
            path
            for path in sorted((package / kind).rglob("*"))
            if path.is_file() and not {"results", "__pycache__"} & set(path.parts)
        ]
        new = [path for path in files if not (out / path.relative_to(package)).exists()]
        for path in new:
            target = out / path.relative_to(package)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, target)
        kept = f", {len(files) - len(new)} were there" if len(new) < len(files) else ""
        print(f"{out / kind}: {len(new)} files{kept}")
