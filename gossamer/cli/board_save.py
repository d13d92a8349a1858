"""Do `gossamer board monitor --save`: write the readings that a sketch prints into a CSV file."""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.hil.usb import BAUD, UsbBench
from gossamer.link.lines import Stream
from gossamer.util.text import counted

_READ_BYTES: Final = 1 << 12
_POLL_S: Final = 0.01
_FIRST_LOOK_S: Final = 3.0
_NAME: Final = r"[^\W\d][\w()/^\[\]]*"
_CELL: Final = re.compile(rf"(?:({_NAME})[:=])?([-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?)")


def save_readings(paths: Sequence[str], time_s: float | None, file: Path) -> None:
    """Listen to one board until the time is up, Ctrl-C is pressed or the board is gone. Raises RunError, OSError."""
    if file.suffix.lower() != ".csv":
        raise RunError("is not the name of a CSV file", str(file), "name it after its class, such as punch.csv")
    if file.exists() or file.is_symlink():
        raise RunError("already exists", str(file), "remove it, or choose another name")
    with closing(UsbBench(paths)) as bench:
        if len(ports := bench.ports()) != 1:
            fix = "plug one in, and name its port with --port; `gossamer board list` shows the ports"
            raise RunError(f"needs one board, but found {len(ports)}", "--save", fix)
        with closing(bench.open(ports[0], reset=False)) as stream:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.touch()  # A file that cannot be written must fail before the user has made the gestures.
            file.unlink()
            print(f"recording from {ports[0].path}; Ctrl-C ends it", flush=True)
            lines = _listen(stream, time_s)
    header, rows = as_table(lines)
    count = sum(map(bool, rows))
    if not count:
        last = next(filter(None, reversed(lines)), "")
        what = f"printed no readings, but {last[:80]!r}" if last else "printed nothing"
        fix = f"print lines such as ms:20,ax:0.1 at {BAUD} baud; the chip's own USB socket needs USB CDC On Boot"
        raise RunError(what, ports[0].path, fix)
    file.write_text("\n".join([*filter(None, [header]), *rows, ""]), "utf-8", newline="\n")
    print(f"saved {counted(count, 'reading')} of {header or 'unnamed columns'} in {file}")
    if others := sum(bool(line) and ",".join(_cells(line)) != header for line in lines) - count:
        print(f"warning: left out {counted(others, 'other line')}; without --save, the monitor shows all lines")


def _listen(stream: Stream, time_s: float | None) -> list[str]:
    """Return the whole lines that arrive."""
    received = bytearray()
    deadline_s = float("inf") if time_s is None else time.monotonic() + time_s
    look_at_s = time.monotonic() + _FIRST_LOOK_S
    with suppress(KeyboardInterrupt):
        while time.monotonic() < deadline_s:
            if time.monotonic() >= look_at_s and (lines := _whole_lines(received)):
                look_at_s = float("inf")
                if not as_table(lines)[1]:
                    print(f"note: no readings so far; the board prints {lines[-1][:80]!r}", flush=True)
            try:
                data = stream.recv(_READ_BYTES)
            except BlockingIOError:
                time.sleep(_POLL_S)
                continue
            except OSError:
                data = b""
            if not data:
                print("warning: the board is gone, so the recording ends here; check its cable")
                break
            received += data
    return _whole_lines(received)


def _whole_lines(received: bytearray) -> list[str]:
    lines = [line.strip() for line in received.decode(errors="replace").split("\n")[:-1]]
    # The port may have been opened in the middle of a number.
    return lines if lines and _is_header(lines[0]) else lines[1:]


def as_table(lines: Sequence[str]) -> tuple[str, list[str]]:
    """Return a header, which may be empty, and the commonest kind of readings as CSV.

    Other lines without a digit become blank rows, since sketches print them between two gestures.
    """
    readings = [_reading(line) for line in lines]
    kinds = Counter(names for names, _ in readings if names)
    if not kinds:
        return "", []
    usual = kinds.most_common(1)[0][0]
    first = next(place for place, (names, _) in enumerate(readings) if names == usual)
    headers = [_cells(line) for line in lines[:first] if _is_header(line) and len(_cells(line)) == len(usual)]
    header = usual if all(usual) else next(reversed(headers), [])
    rows = [
        row
        for line, (names, row) in zip(lines[first:], readings[first:], strict=True)
        if names == usual or not any(map(str.isdigit, line))
    ]
    return ",".join(header), rows


def _cells(line: str) -> list[str]:
    return re.findall(r"[^\s,;]+", re.sub(r"\s*([:=])\s*", r"\1", line))


def _is_header(line: str) -> bool:
    return all(re.fullmatch(_NAME, cell.strip()) for cell in re.split(r"[,;\t]", line))


def _reading(line: str) -> tuple[tuple[str, ...], str]:
    """Return a name, which may be empty, for each number of a line, and the numbers as CSV. Other lines have none."""
    cells = _cells(line)
    matches = list(filter(None, map(_CELL.fullmatch, cells)))
    if len(matches) < len(cells):
        return (), ""
    return tuple(match[1] or "" for match in matches), ",".join(match[2] for match in matches)
