"""Serve requests to esptool, one per line of standard input, until one fails. `esptool_process` starts this script.

A process of its own, as esptool logs through one logger for all, may hang with its port, and has another licence. Each
line of output is a JSON object: `say`, `done`/`total` (bytes of flash), `chip`/`mac`, `baud` (before it changes),
`about`/`flash`, `flash_mb`/`psram_mb`, `part`, `regions`, and last `ok` or `error`.

The contents of a flash include keys and passwords, so they travel through the pipes in base64. A temporary file would
outlast a process that is killed.
"""

from __future__ import annotations

import base64
import json
import re
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

_BOOT_S: Final = 0.2  # the ROM is ready within this time after a reset
_SYNC_TRIES: Final = 3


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


def read_twice[Value](read: Callable[[], Value]) -> Value:
    """Return a value that two readings agree on. The loader's answers have no checksum."""
    value = read()
    if read() != value:
        raise ValueError("corrupt answer: two readings of a register differ")
    return value


def introduce(board: Any) -> str:
    """Tell what chip it is; return its MAC address."""
    mac = ":".join(f"{byte:02x}" for byte in read_twice(board.read_mac))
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
        if request.get("mac") and request["mac"] != mac:
            raise ValueError(f"another board, {mac}, has taken its place")
        ready = run_stub(board) if request["stub"] else board
        if request["baud"] > 115200:
            tell(baud=request["baud"])
            ready.change_baud(request["baud"])
        attach_flash(ready)
        yield ready
        reset_chip(ready, "hard-reset")
        if request.get("starts") and board.uses_usb_jtag_serial():
            leave_download_mode(board)


def leave_download_mode(board: Any) -> None:
    """Reset the whole chip with its watchdog if its ROM loader still answers.

    A reset over USB-Serial-JTAG does not read the BOOT pin again, so a chip that was started with BOOT held returns to
    its loader. Other chips are left alone, because the watchdog also resets USB, and their ports could swap names.
    """
    from esptool.util import FatalError

    time.sleep(_BOOT_S)
    for _ in range(_SYNC_TRIES):
        with suppress(FatalError, StopIteration, OSError):
            board.flush_input()
            board.sync()
            board.watchdog_reset()
            return


def source_of(part: str | dict[str, str]) -> str | bytes:
    """Return what esptool takes for a part: the name of a file, or the contents."""
    return part if isinstance(part, str) else base64.b64decode(part["base64"])


def flash(request: dict[str, Any]) -> None:
    """Write `parts` (address, source) to a board, but those that it has; with `force`, whatever they contain."""
    from esptool.cmds import write_flash

    with loader(request) as board:
        parts = [(at, source_of(part)) for at, part in request["parts"]]
        write_flash(board, parts, skip_flashed=True, force=request.get("force", False))


def in_order(request: dict[str, Any]) -> None:
    """Write `parts` as `flash` does, but each one completely before the next; they may overlap."""
    from esptool.cmds import write_flash

    with loader(request) as board:
        for number, (at, part) in enumerate(request["parts"]):
            tell(part=number, done=0, total=0)
            write_flash(board, [(at, source_of(part))], skip_flashed=True, force=request.get("force", False))


def tell_chips(board: Any) -> None:
    """Tell the chip's description, and the identifier of its flash."""
    maker, kind, size = board.flash_id().to_bytes(4, "little")[:3]
    tell(about=board.get_chip_description(), flash=f"{maker:02x} {kind:02x}{size:02x}")


def tell_memory(board: Any) -> int | None:
    """Tell the megabytes of a board's flash, and of the PSRAM in its chip's package; return the first, if known."""
    from esptool.cmds import detect_flash_size

    read_twice(lambda: board.flash_id(cache=False))  # With too small a size, a backup would be taken as erased.
    psram = next((feature for feature in read_twice(board.get_chip_features) if "PSRAM" in feature), "0MB")
    sizes = [re.search(r"(\d+)MB", text) for text in (detect_flash_size(board) or "", psram)]
    flash_mb, psram_mb = (int(size[1]) if size else None for size in sizes)
    tell(flash_mb=flash_mb, psram_mb=psram_mb)
    return flash_mb


def memory(request: dict[str, Any]) -> None:
    """Tell the sizes of a board's memories; None where unknown."""
    with loader(request) as board:
        tell_memory(board)


def survey(request: dict[str, Any]) -> None:
    """Do `memory`, and tell the contents of `regions` (address, bytes). Beyond a small flash they read as erased."""
    with loader(request) as board:
        tell_chips(board)
        flash_mb = tell_memory(board)
        if flash_mb:
            board.flash_set_parameters(flash_mb << 20)
        regions = []
        for at, size_bytes in request["regions"]:
            is_beyond = flash_mb and at + size_bytes > flash_mb << 20
            contents = b"\xff" * size_bytes if is_beyond else board.read_flash(at, size_bytes)
            regions.append(base64.b64encode(contents).decode())
        tell(regions=regions)


def chip(request: dict[str, Any]) -> None:
    """Say what chip answers at a port; it starts anew afterwards."""
    from esptool.cmds import detect_chip, reset_chip

    with detect_chip(request["port"]) as board:
        introduce(board)
        reset_chip(board, "hard-reset")


def restart(request: dict[str, Any]) -> None:
    """Reset the whole chip with its watchdog, which also ends a download mode that was entered by hand."""
    from esptool.cmds import detect_chip, reset_chip

    with detect_chip(request["port"]) as board:
        reset_chip(board, "watchdog-reset")


def main() -> int:
    """Serve requests, and return the exit status."""
    try:
        from esptool.logger import TemplateLogger, log
    except ModuleNotFoundError as error:
        if error.name not in ("esptool", "esptool.logger"):
            raise
        tell(error="esptool 5 is not installed")
        return 1

    class Lines(TemplateLogger):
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
    works = {work.__name__: work for work in (image, merge, flash, in_order, memory, survey, chip, restart)}
    for request in map(json.loads, sys.stdin):
        try:
            works[request["do"]](request)
        except Exception as error:  # esptool's own kinds differ by version
            tell(error=str(error) or type(error).__name__)
            return 1
        tell(ok=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
