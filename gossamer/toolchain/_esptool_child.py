"""Do with esptool what the request on standard input says: `python -m gossamer.toolchain._esptool_child`.

A process of its own, as esptool logs through one logger for all, may hang with its port, and has another licence. Each
line of output is a JSON object: `say`, `done`/`total` (bytes of flash), `chip`/`mac`, `about`/`flash`,
`flash_mb`/`psram_mb`, `part`, and last `ok` or `error`.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any


def tell(**facts: Any) -> None:
    """Write a line for the parent."""
    print(json.dumps(facts), flush=True)


def image(request: dict[str, Any]) -> None:
    """Make what the ROM loads from an ELF."""
    from esptool.cmds import elf2image

    elf2image(request["elf"], request["chip"], output=request["loaded"], **request["flash"])


def merge(request: dict[str, Any]) -> None:
    """Make a whole flash of `parts`: address, file."""
    from esptool.cmds import merge_bin

    merge_bin(list(map(tuple, request["parts"])), request["chip"], output=request["whole"])


def introduce(board: Any) -> str:
    """Tell what chip it is; return its MAC address."""
    mac = ":".join(f"{byte:02x}" for byte in board.read_mac())
    tell(chip=board.CHIP_NAME, mac=mac)
    return mac


@contextmanager
def loader(request: dict[str, Any]) -> Iterator[Any]:
    """Start the loader of the chip that is wanted, with its flash; let the board start anew behind it."""
    from esptool.cmds import attach_flash, detect_chip, reset_chip, run_stub

    with detect_chip(request["port"]) as board:
        mac = introduce(board)
        if board.CHIP_NAME != request["chip"]:
            raise ValueError(f"it is an {board.CHIP_NAME}, not an {request['chip']}")
        if request.get("mac", mac) != mac:
            raise ValueError(f"another board, {mac}, has taken its place")
        ready = run_stub(board) if request["stub"] else board
        if request["baud"] > 115200:
            ready.change_baud(request["baud"])
        attach_flash(ready)
        yield ready
        reset_chip(ready, "hard-reset")


def flash(request: dict[str, Any]) -> None:
    """Write `parts` (address, file) to a board, but those that it has; with `force`, whatever they contain."""
    from esptool.cmds import write_flash

    with loader(request) as board:
        parts = [(at, file) for at, file in request["parts"]]
        write_flash(board, parts, skip_flashed=True, force=request.get("force", False))


def in_order(request: dict[str, Any]) -> None:
    """Write `parts` as `flash` does, but each one completely before the next; they may overlap."""
    from esptool.cmds import write_flash

    with loader(request) as board:
        for number, (at, file) in enumerate(request["parts"]):
            tell(part=number, done=0, total=0)
            write_flash(board, [(at, file)], skip_flashed=True)


def read(request: dict[str, Any]) -> None:
    """Write `parts` of a board's flash (address, bytes, file) to files; tell what chip and flash it has."""
    from esptool.cmds import read_flash

    with loader(request) as board:
        maker, kind, size = board.flash_id().to_bytes(4, "little")[:3]
        tell(about=board.get_chip_description(), flash=f"{maker:02x} {kind:02x}{size:02x}")
        for at, size_bytes, file in request["parts"]:
            read_flash(board, at, size_bytes, file)


def tell_memory(board: Any) -> int | None:
    """Tell the megabytes of a board's flash, and of the PSRAM in its chip's package; return the first, if known."""
    from esptool.cmds import detect_flash_size

    psram = next((feature for feature in board.get_chip_features() if "PSRAM" in feature), "0MB")
    sizes = [re.search(r"(\d+)MB", text) for text in (detect_flash_size(board) or "", psram)]
    flash_mb, psram_mb = (int(size[1]) if size else None for size in sizes)
    tell(flash_mb=flash_mb, psram_mb=psram_mb)
    return flash_mb


def memory(request: dict[str, Any]) -> None:
    """Tell the sizes of a board's memories; None where unknown."""
    with loader(request) as board:
        tell_memory(board)


def survey(request: dict[str, Any]) -> None:
    """Do `memory` and `read` at once. What lies beyond a small flash reads as erased."""
    from esptool.cmds import read_flash

    with loader(request) as board:
        tell(about=board.get_chip_description())
        flash_mb = tell_memory(board)
        for at, size_bytes, file in request["parts"]:
            if flash_mb and at + size_bytes > flash_mb << 20:
                Path(file).write_bytes(b"\xff" * size_bytes)
            else:
                read_flash(board, at, size_bytes, file)


def chip(request: dict[str, Any]) -> None:
    """Say what chip answers at a port; it starts anew afterwards."""
    from esptool.cmds import detect_chip, reset_chip

    with detect_chip(request["port"]) as board:
        introduce(board)
        reset_chip(board, "hard-reset")


def main() -> int:
    """Do one request; return the exit status."""
    request = json.load(sys.stdin)
    try:
        from esptool.logger import TemplateLogger, log
    except ImportError:
        tell(error="esptool 5 is not installed")
        return 1

    class Lines(TemplateLogger):  # type: ignore[misc]
        """Turn esptool's words into lines."""

        def print(self, *words: Any, **options: Any) -> None:
            text = "".join(map(str, words)).strip()
            if text:
                tell(say=text)

        def note(self, message: str) -> None:
            tell(say=message)

        warning = error = note

        def stage(self, finish: bool = False) -> None: ...

        def progress_bar(
            self, cur_iter: int, total_iters: int, prefix: str = "", suffix: str = "", bar_length: int = 30
        ) -> None:
            tell(done=cur_iter, total=total_iters)

        def set_verbosity(self, verbosity: str) -> None: ...

    log.set_logger(Lines())
    try:
        works = {work.__name__: work for work in (image, merge, flash, in_order, read, memory, survey, chip)}
        works[request["do"]](request)
    except Exception as error:  # esptool's own kinds differ by version
        tell(error=str(error) or type(error).__name__)
        return 1
    tell(ok=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
