"""Stand-ins for `gossamer fleet flash`: an ESP-IDF that links at once, and boards behind simulated bootloaders."""

from __future__ import annotations

import csv
import inspect
import json
import os
import struct
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from gossamer.hil import Port
from gossamer.hil.stream import SerialStream
from gossamer.hil.usb import UsbBench
from gossamer.toolchain import pack_identity
from tests.hil.rom import Rom

# From partitions.fleet-4mb.csv.
NVS, SAMPLES, IDENTITY, IMAGE, APP, CHECKPOINTS = 0x9000, 0x40000, 0xF0000, 0x100000, 0x200000, 0x380000
# The bare-metal node by its places in the flash: a program with its entry point over the table, and an identity.
BARE_NODE = {
    0: (b"\xe9\x03\x02\x2f" + struct.pack("<I", 0x40374000)).ljust(0x10000, b"\x01"),
    IDENTITY: pack_identity(5, 100, bytes(32)).ljust(0x1000, b"\xff"),
}
PSRAM_CAP, SPI_W0 = 0x60007054, 0x60002058  # as in tests/hil/test_modules.py
PROGRAM = bytes(range(1, 256)) * 40
_MAP = """
.iram0.vectors  0x40374000      0x404
.iram0.text     0x40374404    0x15000
 .iram1.0       0x40374404       0x20 esp-idf/a.a(b.c.obj)
.dram0.dummy    0x3fc88000    0x11500
.dram0.data     0x3fc99500     0x4c00
.dram0.bss      0x3fc9e100    {bss:#x}
.flash.text     0x42000020    0x90000
"""
STATIC_BYTES = 0x404 + 0x15000 + 0x4C00 + 0x6000


def table_bytes(rows: list[tuple[str, int, int]]) -> bytes:
    """Pack partitions as ESP-IDF's "Partition Tables" guide describes."""
    packed = (struct.pack("<HBBII16sI", 0x50AA, 1, 0, at, size, name.encode(), 0) for name, at, size in rows)
    return b"".join(packed).ljust(0xC00, b"\xff")


def idf_py() -> None:
    """Write what `idf.py -B FOLDER -DGOSSAMER_OUT=OUT ... build` leaves, from the table that fleet.cmake would take."""
    folder, defined = Path(sys.argv[2]), dict(word[2:].split("=") for word in sys.argv if word.startswith("-D"))
    if failure := os.environ.get("IDF_SAYS"):
        sys.exit(f"[1/9] Building\n{failure}")
    if (folder / "bootloader/stale").exists():
        sys.exit((folder / "bootloader/stale").read_text())
    module = f".{defined['GOSSAMER_MODULE']}" if "GOSSAMER_MODULE" in defined else ""
    # The project of an experiment's node has none of these variables.
    variable = next((name for name in ("GOSSAMER_OUT", "GOSSAMER_EMULATOR", "GOSSAMER_HIL") if name in defined), "")
    out = defined.get(variable)
    table = Path(out, f"partitions{module}.csv") if out else next(Path().glob("partitions.*.csv"))
    lines = table.read_text().splitlines()
    rows = [(row[0], int(row[3], 0), int(row[4], 0)) for row in csv.reader(lines) if row[0][0] != "#"]
    app_at = next(hex(at) for name, at, _ in rows if name == "factory")
    files = {"0x0": "boot.bin", "0x8000": "table.bin", app_at: "app.bin"}
    folder.mkdir(exist_ok=True)
    program = (
        defined["GOSSAMER_BOARD"].encode().ljust(64, b"\0") + PROGRAM[64:] if "GOSSAMER_BOARD" in defined else PROGRAM
    )
    if not out:  # See tests/hil/idf/desk.py.
        program = json.dumps({path.name: path.read_text() for path in Path().iterdir() if path.is_file()}).encode()
    for name, contents in zip(files.values(), (b"bootloader..", table_bytes(rows), program), strict=True):
        (folder / name).write_bytes(contents)
    (folder / "app.map").write_text(_MAP.format(bss=int(os.environ.get("IDF_BSS", 0x6000))))
    named = {"app": {"offset": app_at, "file": "app.bin"}, "partition-table": {"offset": "0x8000"}}
    (folder / "flasher_args.json").write_text(json.dumps({"flash_files": files, **named}))
    if out and variable != "GOSSAMER_OUT":
        compiler = Path(os.environ["IDF_PATH"], "xtensa-esp32s3-elf-gcc")
        described = {"build_components": [variable.lower()], "c_compiler": str(compiler), "app_elf": "app.elf"}
        (folder / "project_description.json").write_text(json.dumps(described))
        if not (folder / "sdkconfig").exists():
            defaults = Path("sdkconfig.defaults").read_text() if Path("sdkconfig.defaults").exists() else ""
            (folder / "sdkconfig").write_text(f'CONFIG_ESPTOOLPY_FLASHSIZE="4MB"\n{defaults}')


def install_idf(path: Path, version: str = "5.5.4") -> Path:
    """Lay out an installation whose export.sh names a Python environment of its own."""
    (path / "tools/cmake").mkdir(parents=True)
    parts = zip(("MAJOR", "MINOR", "PATCH"), version.split("."), strict=True)
    (path / "tools/cmake/version.cmake").write_text("".join(f"set(IDF_VERSION_{name} {n})\n" for name, n in parts))
    (path / "export.sh").write_text(f'[ $# = 0 ] && export IDF_PYTHON_ENV_PATH="{path}/env"\n')
    (path / "env/bin").mkdir(parents=True)
    (path / "env/bin/python").symlink_to(Path(sys.executable).resolve())
    source = [inspect.getsource(function) for function in (table_bytes, idf_py)]
    head = f"import csv, json, os, struct, sys\nfrom pathlib import Path\nPROGRAM, _MAP = {PROGRAM!r}, {_MAP!r}"
    (path / "tools/idf.py").write_text("\n".join([head, *source, "idf_py()"]))
    return path


class Chip(Rom):
    """Be a board that logs `log` when it is restarted, or else that it runs with the number in its flash."""

    def __init__(self, path: Path, last_byte: int, flash_mb: int = 8, chip_id: int = 9) -> None:
        super().__init__(path, chip_id, bytes([0x34, 0x85, 0x18, 0, 0, last_byte]))
        self.mac = f"34:85:18:00:00:{last_byte:02x}"
        self.registers[SPI_W0] = (19 + flash_mb.bit_length()) << 16 | 0x40C8
        self.log: str | None = None

    @property
    def number(self) -> int | None:
        return self.flash[IDENTITY + 4] if self.flash.startswith(b"GSID", IDENTITY) else None

    def put(self, at: int, contents: bytes) -> None:
        self.flash[at : at + len(contents)] = contents

    def restart(self) -> None:
        log = f"I (20) boot: noise\nI (412) gossamer: board {self.number} runs" if self.log is None else self.log
        self._say(f"{log}\n".replace("\n", "\r\n").encode())


@contextmanager
def plugged(*chips: Chip) -> Iterator[list[str]]:
    """Connect boards, and yield their options --port. A pty has no reset line, so opening one stands in for that."""
    pytest.importorskip("esptool", reason="esptool is not installed")
    by_path, real_open = {str(chip.path): chip for chip in chips}, UsbBench.open

    def open_port(bench: UsbBench, port: Port, *, reset: bool) -> SerialStream:
        stream = real_open(bench, port, reset=reset)
        if reset:
            by_path[port.path].restart()
        return stream

    with pytest.MonkeyPatch.context() as patch, ExitStack() as stack:
        patch.setattr(UsbBench, "open", open_port)
        for chip in chips:
            stack.enter_context(chip)
        yield [f"--port={path}" for path in by_path]
