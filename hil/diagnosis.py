"""Say what is wrong with a board that cannot be flashed, from what esptool and the board said."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from gossamer.errors import RunError
from gossamer.hil.bench import VENDORS, Port
from gossamer.hil.devices import usb_ids
from gossamer.hil.stream import in_use, user_of
from gossamer.toolchain import EsptoolError
from gossamer.toolchain.esptool_process import CRASH_HINT, CRASHED
from gossamer.util.installing import install_extra


class _Sign(NamedTuple):
    """Hold how to know a trouble by what was said, what it means, and what to try."""

    pattern: str
    what: str
    mend: str


class LoaderError(RunError):
    """A request has failed after the board's bootloader had answered, so the port surely has a board."""


SILENT: Final = "nothing answers"
_GONE: Final = _Sign(
    "(?i)no such file|disconnected|input/output error|device not configured|not there",
    "the port went away",
    "plug the board in again; if it happens again, use another cable or hub",
)
# The first that fits tells; esptool's words stand ahead of the board's, which are those of the chip's ROM.
# Boot codes: ESP32-S3 Technical Reference Manual, "Chip Boot Control".
_SIGNS: Final = (
    _Sign(CRASHED, "{error}", CRASH_HINT),
    _Sign("not installed", "{error}", "{install}"),
    _Sign("it is an ", "{error}", "that chip is not supported; use an ESP32-S3"),
    _Sign("has taken its place", "{error}", "leave the cables as they are"),
    _Sign(
        "(?i)permission denied|no permission to open",
        "you have no permission to open it",
        "join the group that owns it (often dialout), or check its udev rule",
    ),
    _Sign("Inappropriate ioctl", "it is not a serial port", "list the boards with: gossamer board list"),
    _GONE,
    _Sign("(?i)busy|exclusively lock|another program", "another program has it open", "find it with: fuser {path}"),
    _Sign(
        "invalid header: 0xffffffff",
        "its flash is empty and it keeps restarting; it did not enter the loader",
        "hold BOOT (IO0), press RESET, release RESET, then release BOOT; flash again",
    ),
    _Sign(
        r"boot:0x[0-9a-f]*[89a-f]\b|boot:0x13|Wrong boot mode",
        "it starts its program (boot mode {boot}) instead of the loader: DTR and RTS do not reach IO0 and EN",
        "hold BOOT (IO0), press RESET, release both; flash again",
    ),
    _Sign(
        "waiting for download",
        "it is in the loader, but its answers do not arrive",
        "use another cable, or a powered hub",
    ),
    _Sign(
        "(?i)invalid head of packet|serial noise|corrupt|checksum|invalid (?:slip|response)|transfer stopped"
        "|no more data to read|digest mismatch|expected digest|response doesn't match",
        "the received data is garbled",
        "use another cable, or a powered hub",
    ),
    _Sign("took more than", "{error}", "press RESET; use another cable or hub"),
    _Sign(
        "does not match data in flash|written flash region is empty",  # esptool also reports each good verification
        "the data read back differs from what was written",
        "flash again; the board's flash may be worn, or its power weak",
    ),
    _Sign(
        "(?i)no serial data received|failed to connect|timed? ?out",
        SILENT,
        "is it an ESP32-S3 board, powered, with a cable that carries data? Hold BOOT, press RESET, flash again",
    ),
)
_BOOT: Final = re.compile(r"boot(?::| mode detected \()(0x[0-9a-f]+)")
_SEEN_MAX: Final = 160  # characters of what was seen, in the error
# Repeating a request changes none of these. A request that was ended on purpose also "took more than" its time.
_FINAL: Final = re.compile(
    "(?i)not installed|has taken its place|permission|inappropriate ioctl|busy|exclusively lock|took more than"
    f"|{CRASHED}"
)
_REFUSAL: Final = re.compile("(?i)it is an |force argument|will not fit|secure download mode")
# ESP-IDF's TinyUSB component sets one of the low six bits for each class of device. A serial port alone is 0x4001.
_TINYUSB_PRODUCTS: Final = range(0x4000, 0x4040)


def is_gone(error: EsptoolError) -> bool:
    """Tell whether the port went away."""
    return re.search(_GONE.pattern, f"{error.what}\n{error.said}") is not None


def is_final(error: EsptoolError) -> bool:
    """Tell whether a repetition would fail in the same way."""
    return _FINAL.search(error.what) is not None and not is_gone(error)  # A missing port "is busy or doesn't exist".


def is_refusal(error: EsptoolError) -> bool:
    """Tell whether the chip is unsuitable, according to answers that the line may have changed."""
    return _REFUSAL.search(error.what) is not None


def is_unconnected(error: EsptoolError) -> bool:
    """Tell whether esptool has reached no bootloader, after several resets of its own."""
    return "Failed to connect" in error.what


def is_silent(error: EsptoolError) -> bool:
    """Tell whether esptool has received nothing."""
    return "No serial data received" in error.what


def tinyusb_error(port: Port) -> RunError | None:
    """Return the error for a port that a program with TinyUSB provides, as on many new boards."""
    product = usb_ids(port.path)[1] if port.vendor == VENDORS[0] else None
    if product is None or product not in _TINYUSB_PRODUCTS:
        return None
    what = f"it runs a program with TinyUSB ({port.vendor:04x}:{product:04x}), which hides the bootloader"
    return RunError(what, str(port), "hold BOOT (IO0), press RESET, release both, and repeat the command")


def is_board_fault(error: RunError) -> bool:
    """Tell whether a board has failed, rather than being busy, forbidden or another chip."""
    return not re.match(r"in use by|another program|you have no permission|no permission|it is an |esptool", error.what)


def explain(port: Port, error: EsptoolError, heard: bytes) -> RunError:
    """Return an error that names the port and the board, what was seen, and what to try."""
    board = heard.decode("latin-1")
    everything = "\n".join([error.what, error.said, board])
    boot = _BOOT.search(everything)
    if user := user_of(port.path):
        return in_use(str(port), user)
    sign = next(
        (sign for sign in _SIGNS if re.search(sign.pattern, everything)), _Sign("", "{error}", "press RESET, try again")
    )
    facts = {"error": " ".join(error.what.split()), "path": port.path, "boot": boot[1] if boot else "of its program"}
    facts["install"] = install_extra("hil")
    what, seen = sign.what.format(**facts), readable(board)
    if not seen and sign.what != "{error}":
        seen = readable(error.what) or "nothing"
    return RunError(f"{what}; seen: {seen}" if seen else what, str(port), sign.mend.format(**facts))


def readable(text: str) -> str:
    """Return what people can read of it, in one line; noise as a count."""
    lines = " / ".join(line.strip() for line in re.findall(r"[\x20-\x7e]{4,}", text))
    noise = len(re.findall(r"[^\x09\x0a\x0d\x20-\x7e]", text))
    words = lines if len(lines) <= _SEEN_MAX else lines[:_SEEN_MAX] + " ..."
    return ", ".join(part for part in (words, f"{noise} bytes of noise" if noise else "") if part)
