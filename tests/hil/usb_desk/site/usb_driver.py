"""Do for a desk's pseudo-terminals what the kernel's USB driver does: list them, and carry DTR and RTS.

The machine's real ports are neither listed nor opened.
"""

import errno
import fcntl
import json
import os
import re
import socket
import struct
import termios

from serial.tools import list_ports
from serial.tools.list_ports_common import ListPortInfo

REAL_PORT = re.compile(r"/dev/(tty[A-Z]|cu\.|tty\.|serial/)")
LINE_REQUESTS = {termios.TIOCMGET: "get", termios.TIOCMSET: "set", termios.TIOCMBIS: "on", termios.TIOCMBIC: "off"}


def replacements(address):
    """Return (module, name, function) for each call that must reach the desk at this address."""
    plain_open, plain_ioctl, plain_access = os.open, fcntl.ioctl, os.access

    def call(*request):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(address)
            connection.sendall(json.dumps(request).encode())
            with connection.makefile("rb") as answer:
                return json.load(answer)

    def comports(include_links=False):
        infos = []
        for device in call("list"):
            info = ListPortInfo(device["device"], skip_link_detection=True)
            info.__dict__.update(device)
            infos.append(info)
        return infos

    def open_(path, flags, *args, **options):
        if REAL_PORT.match(os.path.realpath(os.fsdecode(path))):
            raise AssertionError(f"a test must not open {path}")
        file = plain_open(path, flags, *args, **options)
        if os.isatty(file):
            call("open", os.ttyname(file))
        return file

    def ioctl(file, request, *args):
        if request not in LINE_REQUESTS:
            return plain_ioctl(file, request, *args)
        try:
            terminal = os.ttyname(file)
        except OSError:  # The board was unplugged.
            raise OSError(errno.EIO, os.strerror(errno.EIO)) from None
        return struct.pack("I", call(LINE_REQUESTS[request], terminal, *struct.unpack("I", args[0])))

    def access(path, *args, **options):  # Locks then go to the desk's own temporary folder.
        return str(path) != "/run/lock" and plain_access(path, *args, **options)

    return [(list_ports, "comports", comports), (os, "open", open_), (fcntl, "ioctl", ioctl), (os, "access", access)]
