"""A null pointer in a rule, on the emulated processor and on emulated boards."""

import re
import shutil
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

from gossamer import rules, toolchain
from gossamer.cli import main
from gossamer.cli.board_text import TextVoice
from gossamer.crashes.symbols import Symbols
from gossamer.hil import Port
from gossamer.native import FIRMWARE
from gossamer.toolchain import build
from tests.hil.usb_desk.runs import EXPERIMENT
from tests.messages import mentions

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

RULE = """\
from gossamer.rules import Rules


class Mine(Rules):
    def share(self):
        self.pack(1.0)
        for peer in range(self.peers):
            # Python and C have different line numbers.
            if self.round == 1:
                self.send(peer + 7777)
"""
NULL = "(uintptr_t)(12u * node->round)"
CAUSE = "a load or store through a null pointer (LoadStoreTLBMultiHit at address 0x0000000c)"


@pytest.fixture
def plant(tmp_path, monkeypatch, symbols_folder):
    """Rules cannot have a pointer, so the returned function puts an expression into their C in place of a number."""
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(RULE)
    Path("small.toml").write_text(EXPERIMENT.replace('"dpsgd"', '"mine.py:Mine"'))
    monkeypatch.setattr("gossamer.link.line_place.REVIVALS_MAX", 1)
    translate = rules.c_source

    def replace(expression):
        def c_source(*programs, **options):
            return f"#include <string.h>\n{translate(*programs, **options)}".replace("7777u", expression)

        monkeypatch.setattr(rules, "c_source", c_source)

    return replace


@pytest.mark.parametrize(
    ("place", "expression", "calls"),
    [
        # The load of a float is one of the instructions that the assembler knows only as a macro.
        (("emu", "--set", "emu.on_loss=stop"), f"(*(volatile float *){NULL} > 0.5f)", ""),
        (
            ("hil", "--virtual", "2"),
            f"!memcpy(node, (void *){NULL}, 4)",
            r"(\w+ at firmware/port/bare/gs_libc.c:\d+, called from )+",
        ),
    ],
    ids=["emu", "hil"],
)
def test_a_null_pointer_is_named_by_its_line_of_python(plant, symbols_folder, capsys, place, expression, calls):
    plant(expression)
    crash = re.compile(rf"{re.escape(CAUSE)} in {calls}policy_share at mine.py:10(?!\d|,)")
    assert main(["run", "small.toml", "--on", *place, "-o", "out", "--junit", "junit.xml"]) == 2
    assert len(crash.findall(capsys.readouterr().err.splitlines()[-1])) == 1
    assert crash.search(ElementTree.parse("junit.xml").find("testcase/error").get("message"))

    report = re.search(r"cause 25, .*", "".join(path.read_text() for path in Path("out/nodes").iterdir()))[0]
    assert crash.search(monitored(report)[1])
    other = monitored(re.sub(r"build \w+", "build 0badc0de", report))[1]
    assert mentions(other, "a null pointer", "0badc0de") and "policy_share" not in other

    shutil.rmtree(symbols_folder)
    assert main(["logs", "out"]) == 0
    assert re.search(rf"node \d +crash: {crash.pattern}", capsys.readouterr().out)


def monitored(line):
    voice = TextVoice(Port("a"))
    voice.hear(b"\0\xff" + line.encode() + b"\0", None)
    return voice.take_lines()


def test_line_tables_change_no_byte_of_a_program(chain, tmp_path, monkeypatch):
    def loaded(name):
        sources = [FIRMWARE / "node/base/gs_math.c", toolchain.BARE / "gs_libc.c"]
        (script := tmp_path / "all.ld").write_text("SECTIONS { .text 0x1000 : { KEEP(*(.lit* .text* .rodata*)) } }")
        elf = toolchain.build_image(chain, sources, script, tmp_path / name, target=toolchain.Target.ESP32S3).elf
        subprocess.run([chain.tool("objcopy"), "-O", "binary", elf, tmp_path / "bin"], check=True)
        return b".debug_line" in elf.read_bytes(), (tmp_path / "bin").read_bytes()

    has_tables, program = loaded("with.elf")
    monkeypatch.setattr(build, "_LINE_TABLES", ())
    assert has_tables and len(program) > 1000 and loaded("without.elf") == (False, program)


def test_a_line_begins_at_its_first_instruction_even_if_that_is_a_macro(chain, tmp_path):
    (source := tmp_path / "rules.c").write_text("float f(volatile float *p)\n{\n    p[1] = 0;\n    return *p * 3;\n}\n")
    (script := tmp_path / "a.ld").write_text("ENTRY(f) SECTIONS { .text 0x1000 : { *(.literal* .text*) } }")
    elf = toolchain.build_image(chain, [source], script, tmp_path / "a.elf").elf
    subprocess.run([chain.tool("objcopy"), "-O", "binary", elf, tmp_path / "bin"], check=True)
    load = re.search(rb"[\x03\x13\x23]\x02\x00", (tmp_path / "bin").read_bytes())  # lsi fN, a2, 0
    assert Symbols(elf).decode([hex(0x1000 + load.start())]) == [[("f", "rules.c:4")]]
