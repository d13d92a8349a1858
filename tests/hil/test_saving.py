"""`gossamer board monitor` shows and saves what a sketch prints."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from gossamer.cli import board_save, main
from gossamer.cli.board_save import as_table
from gossamer.cli.board_text import TextVoice
from gossamer.hil import Port
from gossamer.hil.usb import UsbBench
from tests.hil.test_bench import hello

SKETCH = Path(__file__).parents[2] / "examples/Record/Record.ino"
# The registers from 0x3B on hold 1, -0.5 and 2 g, a temperature, and 10, -10 and 0 degrees per second.
WIRE = """
#include <stdint.h>
#include <stdio.h>
#include <string.h>
const uint8_t SDA = 8, SCL = 9;
unsigned long now = 7;
unsigned long millis() { return now; }
void delay(unsigned long ms) { now += ms; }
struct {
  void begin(int) {}
  void println(const char *text) { ::printf("%s\\r\\n", text); }
  template <class... T> void printf(T... values) { ::printf(values...); }
} Serial;
struct {
  uint8_t set[256], at;
  void begin(int, int) {}
  void beginTransmission(uint8_t) {}
  void write(uint8_t first) { at = first; }
  void write(const uint8_t *bytes, size_t) { set[bytes[0]] = bytes[1]; }
  int endTransmission(bool = true) { return ++now < 30; }
  size_t requestFrom(uint8_t, size_t len) { return at == 59 && set[27] == 24 && set[28] == 24 ? len : 0; }
  size_t readBytes(uint8_t *out, size_t len) {
    memcpy(out, "\\x08\\0\\xfc\\0\\x10\\0TT\\0\\xa4\\xff\\x5c\\0", len);
    return len;
  }
} Wire;
void setup(), loop();
int main() { for (setup(); now < 60;) loop(); }
"""


class Sketch:
    """A port that returns or raises the given things in turn, and is then silent."""

    def __init__(self, *says):
        self.says = iter(says)

    def recv(self, most):
        if isinstance(said := next(self.says, BlockingIOError), bytes):
            return said
        raise said

    def close(self):
        pass


@pytest.fixture
def monitor(tmp_path, monkeypatch):
    def run(sketch, *options, boards=1):
        monkeypatch.setattr(UsbBench, "ports", lambda _: [Port(f"port{number}") for number in range(boards)])
        monkeypatch.setattr(UsbBench, "open", lambda *_, reset: sketch)
        return main(["board", "monitor", *options])

    monkeypatch.chdir(tmp_path)
    return run


@pytest.mark.parametrize(
    ("printed", "header", "rows"),
    [
        ("ms:0,x:-1.5|ms:20,x|x:3,ms:1|ms:40,x:2e-3", "ms,x", ["0,-1.5", "40,2e-3"]),
        ("X: 1  Y: 2|X = 3\tY = .4", "X,Y", ["1,2", "3,.4"]),
        ("rst:0x1|aX,aY|sensor ready|1,2|3||4;5|-,-|6 7", "aX,aY", ["1,2", "", "4,5", "", "6,7"]),
        ("ready|1,2|3,nan|5,6", "", ["1,2", "5,6"]),
    ],
)
def test_lines_become_a_table(printed, header, rows):
    assert as_table(printed.split("|")) == (header, rows)


@pytest.mark.parametrize("end", [KeyboardInterrupt, ConnectionError, b"", BlockingIOError])
def test_whole_lines_are_saved_however_it_ends(monitor, capsys, end):
    sketch = Sketch(b"0,5\r\n20,", b"6\r\n\xff7\r\n40,7\r\n60,8", end)
    assert monitor(sketch, "--save", "new/a.csv", "--seconds", "0.3") == 0
    printed = capsys.readouterr().out
    assert "2 readings" in printed and "1 other line" in printed
    assert ("is gone" in printed) == (end in (ConnectionError, b""))
    assert monitor(Sketch(b"\n1,2\n", b""), "--save", "new/a.csv") == 2
    assert Path("new/a.csv").read_bytes() == b"20,6\n40,7\n"


def test_a_failure_leaves_no_file(monitor, capsys):
    assert monitor(Sketch(b"no sensor\n" * 3, b""), "--save", "a.csv") == 2
    assert "no sensor" in capsys.readouterr().err
    for options, boards in (["a.csv"], 0), (["a.csv"], 2), (["a"], 1), (["a.csv", "fleet.toml"], 1):
        assert monitor(Sketch(b"\n1,2\n", b""), "--save", *options, boards=boards) == 2
    assert not list(Path().glob("a*"))


def test_plain_lines_are_shown_at_once(monitor, capsys):
    assert monitor(Sketch(b"\0\xff\x01\n1,2\r\n3\t4\r\n5,"), "--seconds", "0.3") == 0
    assert capsys.readouterr().out == "port0: 1,2\nport0: 3\t4\n"


def test_a_frame_between_lines_is_still_heard():
    voice = TextVoice(Port("a"))
    for byte in b"boot\n" + hello(10):  # The node's number is the code of a line feed.
        voice.hear(bytes([byte]), None)
    assert (voice.words, voice.node) == ("boot\n", 10)


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("g++"), reason="g++ is not installed")
def test_the_example_sketch_is_saved_with_its_names(monitor):
    Path("Wire.h").write_text(WIRE)
    subprocess.run(["g++", "-Wall", "-Werror", "-I.", "-x", "c++", SKETCH, "-o", "sketch"], check=True)
    printed = subprocess.check_output(["./sketch"])
    assert b"check its wires" in printed and monitor(Sketch(printed, b""), "--save", "a.csv") == 0
    reading = "1.000,-0.500,2.000,10.000,-10.000,0.000"
    assert Path("a.csv").read_text().split() == ["ms,ax,ay,az,gx,gy,gz", f"40,{reading}", f"60,{reading}"]


@pytest.mark.parametrize(("line", "notes"), [(b"check its wires\n", 1), (b"ms:20,ax:0.1\n", 0)])
def test_a_sketch_without_readings_is_quoted_before_the_recording_ends(monkeypatch, capsys, line, notes):
    monkeypatch.setattr(board_save, "_FIRST_LOOK_S", 0)
    board_save._listen(Mock(recv=Mock(side_effect=[line] * 5 + [KeyboardInterrupt])), None)
    assert capsys.readouterr().out.count(line.decode().strip()) == notes
