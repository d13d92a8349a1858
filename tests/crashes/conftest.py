"""A program for the Xtensa with a null pointer, laid out as ESP-IDF lays out an application."""

import hashlib
import json
import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from gossamer import toolchain
from tests.emu.conftest import chain as chain

SOURCE = """\
struct sensor { int number, gain, offset; };
struct sensor *volatile sensor;
static inline int offset_of(const volatile struct sensor *of)
{
    return of->offset;
}
__attribute__((noinline)) int read_sensor(int raw)
{
    raw *= raw;
    return raw - offset_of(sensor);
}
int app_main(int raw)
{
    return read_sensor(raw) + 1;
}
"""
SCRIPT = "ENTRY(app_main) SECTIONS { .text 0x42000020 : { *(.literal* .text*) } .bss 0x3fc90000 : { *(.bss*) } }"
CALLS = r"in offset_of at \S*app.c:5, called from read_sensor at \S*app.c:10, called from app_main at \S*app.c:14"


@dataclass
class Application:
    elf: Path
    pc: int  # of the load through the null pointer
    call: int  # of the call of read_sensor

    @property
    def build(self):
        return hashlib.sha256(self.elf.read_bytes()).hexdigest()[:9]

    @property
    def a0(self):
        """The return address of a windowed call8, which has 2 in its highest bits."""
        return (self.call + 3) & 0x3FFFFFFF | 2 << 30

    def panic(self, build=None):
        """Return ESP-IDF 5's report, whose backtrace has every address 3 bytes before the register's."""
        lines = [
            "Guru Meditation Error: Core  1 panic'ed (LoadProhibited). Exception was unhandled.\n",
            "Core  1 register dump:",
            f"PC      : {self.pc:#010x}  PS      : 0x00060830  A0      : {self.a0:#010x}  A1      : 0x3fcebdf0  ",
            "A14     : 0x00ff0000  A15     : 0xff000000  SAR     : 0x00000015  EXCCAUSE: 0x0000001c  ",
            "EXCVADDR: 0x00000008  LBEG    : 0x400570e8  LEND    : 0x400570f3  LCOUNT  : 0x00000000  \n\n",
            f"Backtrace: {self.pc - 3:#010x}:0x3fcebdf0 {self.call:#010x}:0x3fcebe10 0x40007c31:0x3fcebe30\n\n\n\n",
            f"ELF file SHA256: {build or self.build}\n",
            "Rebooting...",
            "ESP-ROM:esp32s3-20210327",
            "rst:0xc (RTC_SW_CPU_RST),boot:0x8 (SPI_FAST_FLASH_BOOT)\n",
        ]
        return "\n".join(lines).replace("\n", "\r\n")


@pytest.fixture(scope="session")
def application(chain, tmp_path_factory):
    if not shutil.which("addr2line"):
        pytest.skip("addr2line is missing")
    folder = tmp_path_factory.mktemp("project") / "build"
    folder.mkdir()
    (folder / "app.c").write_text(SOURCE)
    (folder / "app.ld").write_text(SCRIPT)
    elf = toolchain.build_image(chain, [folder / "app.c"], folder / "app.ld", folder / "app.elf", flags=["-g1"]).elf
    # As after a build in Docker, this compiler is not on the machine.
    described = {"c_compiler": "/opt/esp/tools/bin/xtensa-esp32s3-elf-gcc"}
    (folder / "project_description.json").write_text(json.dumps(described))
    code = subprocess.check_output([chain.tool("objdump"), "-d", elf], text=True)
    (pc,) = re.findall(r"^(\w+):.*\tl32i\S*\ta\d+, a(?!1,)\d+, 8$", code, re.MULTILINE)
    (call,) = re.findall(r"^(\w+):.*\tcallx?0\t", code, re.MULTILINE)
    return Application(elf, int(pc, 16), int(call, 16))


@pytest.fixture
def symbols_folder(tmp_path, monkeypatch):
    """Begin with no kept symbols, and leave the rest of the cache in place."""
    monkeypatch.setattr("gossamer.crashes.symbols.cache_folder", lambda: tmp_path / "cache")
    return tmp_path / "cache/symbols"
