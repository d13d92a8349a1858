"""Espressif's QEMU, as far as it can be had here: a stand-in takes its arguments and its flash, and runs the node."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import pytest

from gossamer import toolchain, twin_sim
from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.place import Place
from gossamer.toolchain import Toolchain, ToolchainError
from gossamer.twin_emu.machines.espressif import EspressifPlace
from gossamer.twin_sim.host import node_program
from tests.link_fakes import small_job
from tests.messages import mentions

pytest.importorskip("esptool", reason="esptool is not installed")

# What to do it reads from the command line and from the flash (docs/hardware/boards.md); then the host's node does it.
STAND_IN = """#!{python}
import os, select, socket, struct, subprocess, sys, tempfile
words = sys.argv[1:]
if words == ["-M", "help"]:
    print("esp32                Espressif ESP32 machine")
    print("esp32s3              Espressif ESP32S3 machine")
    sys.exit()
option = {{words[i]: words[i + 1] for i in range(0, len(words) - 1)}}
assert option["-M"] == "esp32s3" and option["-serial"] == "chardev:line" and "-no-reboot" in words, words
drive = dict(part.split("=", 1) for part in option["-drive"].replace(",,", "\\0").split(","))
assert (drive["if"], drive["format"]) == ("mtd", "raw"), drive
path = drive["file"].replace("\\0", ",")
flash = open(path, "rb").read()
assert len(flash) in (2 << 20, 4 << 20, 8 << 20, 16 << 20) and flash[0] == 0xE9  # the header of an image
magic, node, image_bytes, key = struct.unpack_from("<4sII32s", flash, 0xF0000)
assert magic == b"GSID"
state = path + ".state"
os.makedirs(state, exist_ok=True)
image = os.path.join(state, "image")
open(image, "wb").write(flash[0x100000 : 0x100000 + image_bytes])
line = socket.socket(fileno=int(option["-chardev"].split("fd=")[1]))
ours, theirs = socket.socketpair()
process = subprocess.Popen([{program!r}, str(node), image, str(theirs.fileno()), state], pass_fds=[theirs.fileno()])
theirs.close()
ours.sendall(key)
while True:
    for end in select.select([line, ours], [], [])[0]:
        data = end.recv(65536)
        if not data:
            process.wait()
            sys.exit()
        (ours if end is line else line).sendall(data)
"""


@pytest.fixture
def espressif(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, chain: Toolchain) -> Path:
    folder = tmp_path / "bin, of Espressif"
    folder.mkdir()
    path = folder / "qemu-system-xtensa"
    path.write_text(STAND_IN.format(python=sys.executable, program=str(node_program())))
    path.chmod(0o755)
    monkeypatch.setenv("PATH", str(folder), prepend=":")
    monkeypatch.setattr("tempfile.tempdir", str(folder))
    return path


def rows(place: Place, first: int, rounds: int, committed: int = 0) -> list[tuple[Any, ...]]:
    with place:
        assert place.start(committed) == committed
        found = [row for number in range(first, rounds) for row in place.round(number)]
        place.save()
    return [(row["node"], row["weights_crc"], row["train_loss"], row["bytes_received"]) for row in found]


@pytest.mark.long
def test_the_nodes_are_started_as_their_boards_would_be(tmp_path: Path, espressif: Path) -> None:
    job = small_job(tmp_path, emu={"machine": "esp32s3"})
    assert toolchain.find_espressif_emulator() == str(espressif)
    place = EspressifPlace(job, tmp_path / "emu")
    assert rows(place, 0, 3) == rows(twin_sim.open_place(job, "sim", "numpy", tmp_path / "sim"), 0, 3)
    assert not list(espressif.parent.glob("g*-*"))
    files = [path for path in (tmp_path / "emu").rglob("*") if path.is_file()]
    assert len(files) > 4 and not [path for path in files if place._key in path.read_bytes()]
    (checkpoints,) = {path.stat().st_size for path in (tmp_path / "emu/state/checkpoints").iterdir()}
    assert checkpoints == 1 << 20


@pytest.mark.long
def test_what_was_saved_is_in_the_flash_of_a_later_run(tmp_path: Path, espressif: Path) -> None:
    job = small_job(tmp_path, emu={"machine": "esp32s3"})
    with EspressifPlace(job, tmp_path / "emu") as place:
        place.start(0)
        place.flash(2).write_bytes(place.flash(2).read_bytes()[:-4] + b"kept")
        place.save()
    with EspressifPlace(job, tmp_path / "emu") as again:
        again.fill()
        assert again.flash(2).read_bytes()[-4:] == b"kept" and again.flash(1).read_bytes()[-4:] == b"\xff" * 4


def test_without_it_the_run_says_how_to_get_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    (tmp_path / "qemu-system-xtensa").write_text("#!/bin/sh\necho esp32  of another kind\n")
    (tmp_path / "qemu-system-xtensa").chmod(0o755)
    with pytest.raises(ToolchainError, match="no qemu-system-xtensa.*machine esp32s3"):
        toolchain.find_espressif_emulator()
    assert main(["toolchain", "status"]) == 0
    assert mentions(capsys.readouterr().out, "none: ", "esp-emu", "optional")


def test_containers_have_no_such_machine(tmp_path: Path) -> None:
    with pytest.raises(ExperimentError, match="emu.machine.*'esp32s3'.*'docker'"):
        small_job(tmp_path, emu={"machine": "esp32s3", "backend": "docker"})
