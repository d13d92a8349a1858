"""A small experiment, and what tests do to its boards."""

import json
import os
import struct

from tests.hil.usb_desk.programs import Text

EXPERIMENT = """
[experiment]
nodes = 2
rounds = 5
[data]
set = "digits"
[model]
layers = [64, 10]
[train]
batch = 4
local_steps = 1
lr = 0.1
[policy]
name = "dpsgd"
[topology]
kind = "full"
"""
RUN = ("run", "small.toml", "--on", "hil")


def in_round(number, action):
    """Return an `on_round` that calls `action(board)` in one round."""
    return lambda board, now: action(board) if now == number else None


def upload_sketch(board):
    """Write a bootloader and the partition table of an Arduino sketch; return the flash's first 64 KiB."""
    board.flash[:0x4000] = b"\xe9\x03\x02\x2f" + struct.pack("<I", 0x403C98AC) + os.urandom(0x4000 - 8)
    partitions = (1, 2, 0x9000, 0x5000, b"nvs"), (0, 16, 0x10000, 0x140000, b"app0")
    table = b"".join(struct.pack("<2sBBII16s4x", b"\xaa\x50", *partition) for partition in partitions)
    board.flash[0x8000:0x9000] = table.ljust(0x1000, b"\xff")
    return board.flash[:0x10000]


def boot_loop(board):
    return Text(board, b"Invalid image block, can't boot.\r\nrst:0x7 (TG0WDT_SYS_RST),boot:0x8\r\n", every_s=0.1)


def json_of(output):
    return json.loads(output.splitlines()[-1])
