"""A stand-in for Espressif's QEMU with a fleet's program in it. A board of the PC does the computing.

It takes the identity and the image from the chip's flash, and speaks the line of gs_host.h. The JSON in MOCK_QEMU names
that board's `program`, and what goes wrong on board 1 from the time `at_ms` on.
"""

import json
import os
import shutil
import struct
import subprocess
import sys
import time
from pathlib import Path

HEAD = struct.Struct("<cI")
IDENTITY, IMAGE = 0xF0000, 0x100000  # These are from partitions.fleet-4mb.csv.
BOOT = "ESP-ROM:esp32s3-20210327\nrst:0x1 (POWERON)\nI (0) boot: noise\nThe application starts.\n"


def read(stream):
    head = stream.read(HEAD.size)
    if not head:
        sys.exit(0)
    kind, length = HEAD.unpack(head)
    return kind, stream.read(length)


def write(stream, kind, data):
    stream.write(HEAD.pack(kind, len(data)) + data)
    stream.flush()


def log(text):
    with open("console.log", "a", newline="\r\n") as console:
        console.write(text)


def start_board(program, start, ms):
    flash = Path("chip-flash.bin").read_bytes()
    own = Path("mock")
    own.mkdir(exist_ok=True)
    (own / "identity.bin").write_bytes(flash[IDENTITY : IDENTITY + Path("identity.bin").stat().st_size])
    (own / "experiment.bin").write_bytes(flash[IMAGE : IMAGE + Path("experiment.bin").stat().st_size])
    for trace in Path().glob("trace*.bin"):
        shutil.copy(trace, own)
    return subprocess.Popen([program, own, str(start), str(ms)], stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def go_wrong(plan):
    log(plan.get("prints", ""))
    if "fault" in plan:
        write(sys.stdout.buffer, b"J", plan["fault"].encode())
    if "crash" in plan:
        sys.exit(plan["crash"])
    if "prints" in plan:
        time.sleep(60)


def run_step(board, plan, booted_ms):
    while (message := read(board.stdout))[0] != b"P":
        kind, data = message
        if kind == b"T":
            level, text = data[4:].decode().split(" ", 1)
            level = "W" if text.startswith("gossamer: ") else level
            log(f"\x1b[0;32m{level} ({int.from_bytes(data[:4], 'little') - booted_ms}) {text}\x1b[0m\n")
        elif kind.decode() == plan.get("changes"):
            write(sys.stdout.buffer, kind, data[:5] + bytes([data[5] ^ 1]) + data[6:])
        else:
            write(sys.stdout.buffer, kind, data)


def main():
    if "--version" in sys.argv:
        print("QEMU emulator version", json.loads(os.environ["MOCK_QEMU"]).get("version", "9.2.2"))
        return
    if "help" in sys.argv:
        print("Supported machines are:\nesp32                Espressif ESP32 machine\nesp32s3              Espressif")
        return
    Path("arguments.json").write_text(json.dumps(sys.argv[1:]))
    given = json.loads(os.environ["MOCK_QEMU"])
    start, ms = struct.unpack("<II", read(sys.stdin.buffer)[1])
    board = start_board(given["program"], start, ms)
    log(BOOT)
    for task, free_bytes in (b"", 90_000), (b"main", 2000), (b"main", 1800 - (start >> 16)), (b"", 81_234):
        write(sys.stdout.buffer, b"M", struct.pack("<I", free_bytes) + task)
    with open("frames.bin", "rb") as frames:
        while True:
            kind, data = read(sys.stdin.buffer)
            while length := frames.read(4):
                write(board.stdin, b"F", frames.read(int.from_bytes(length, "little")))
            if kind == b"Y":
                shutil.copy(data.decode(), "mock")
            write(board.stdin, kind, data)
            if kind == b"G":
                is_due = start & 0xFFFF == 1 and int.from_bytes(data, "little") >= given.get("at_ms", 0)
                plan = given if is_due else {}
                go_wrong(plan)
                run_step(board, plan, ms)
                write(sys.stdout.buffer, b"P", b"")


main()
