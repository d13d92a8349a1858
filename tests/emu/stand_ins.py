"""What quick tests use in place of a linked program, the clock and QEMU."""

import json
import os
import re
import socket
import struct
import threading
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

from gossamer.toolchain import Image


def image(elf=Path("node.elf"), **addresses):
    """Make a program with 10,000 bytes of code, 2,000 of constants, 300 of data, 40 of zeros and 5 of stack."""
    return Image(elf, 10_000, 2000, 300, 40, 5, {name: (at, 4) for name, at in addresses.items()})


SLOTS_AT, SLOT_BYTES = (0x20000, 0x38000), 0x18000
NODE = image(
    gs_ethernet=0x10,
    gs_meter_is_on=0x20,
    gs_rounds_committed=0x30,
    gs_identity=0x100,
    gs_experiment=0x1000,
    gs_checkpoints=0x20000,
    gs_checkpoints_end=0x50000,
)


def replace_in(monkeypatch, module, name, **members):
    """Replace members of a module that `module` imports as `name`, for it alone."""
    monkeypatch.setattr(module, name, SimpleNamespace(**vars(getattr(module, name)) | members))


class Clock:
    """Give a module a time that passes only while it sleeps."""

    def __init__(self, monkeypatch, module):
        self.passed_s = 0.0
        replace_in(monkeypatch, module, "time", monotonic=lambda: 5000 + self.passed_s, sleep=self.sleep)

    def sleep(self, duration_s):
        self.passed_s += duration_s


def packet(data=b"", credits=0):
    """Lay out a packet as gs_ethernet.c does, behind QEMU's length."""
    return struct.pack(">I", 8 + len(data)) + struct.pack("<II", len(data), credits) + data


def slot(rounds):
    """Lay out a slot: its length, and a checkpoint that begins with its own length, a magic number and the rounds."""
    return struct.pack("<II4sI", 12, 12, b"GSCP", rounds)


class Qemu:
    """Be a `subprocess.Popen` that loads the files of QEMU's command into `memory`, and answers QMP in a thread.

    Source: the QEMU manual, "Generic Loader" and "QMP Reference Manual".
    """

    pid = 0

    def __init__(self, command, **_):
        self.command, self.returncode, self.status = " ".join(command), None, "running"
        self.memory = bytearray(0x50000)
        for file, at in re.findall(r"loader,file=(.*?),addr=(\w+),force-raw=on", self.command):
            self.store(int(at, 16), Path(file.replace(",,", ",")).read_bytes())
        for at in re.findall(r"loader,addr=(\w+),data=1,data-len=4", self.command):
            self.store(int(at, 16), b"\1\0\0\0")
        self.line, self._control = self._socket("line"), self._socket("control")
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def store(self, at, data):
        self.memory[at : at + len(data)] = data

    def slots(self):
        return [bytes(self.memory[at : at + 16]) for at in SLOTS_AT]

    def shut_down(self):
        """End the program, and wait as under `-action shutdown=pause`."""
        self.status = "shutdown"
        self._say(event="SHUTDOWN")

    def poll(self):
        return self.returncode

    def wait(self, timeout=None):
        return self.returncode

    def kill(self, status=-9):
        if self.returncode is None:
            self.returncode = status
            for end in self.line, self._control:
                end.shutdown(socket.SHUT_RDWR)
            self._thread.join()
            self.line.close()
            self._control.close()

    terminate = kill

    def send_signal(self, number):
        """Go on answering, so that a test sees if a stopped emulator is asked."""

    def _socket(self, name):
        found = re.search(rf"id={name},fd=(\d+)|fd=(\d+),id={name}", self.command)
        return socket.socket(fileno=os.dup(int(found[found.lastindex])))

    def _say(self, **message):
        self._control.sendall(json.dumps(message).encode() + b"\r\n")

    def _serve(self):
        with suppress(OSError):
            self._say(QMP={"capabilities": []})
            is_greeted, lent = False, {}
            while (came := socket.recv_fds(self._control, 4096, 1))[0]:
                request, result = json.loads(came[0]), {}
                given = request["arguments"]
                match request["execute"], is_greeted:
                    case "qmp_capabilities", False:
                        is_greeted = True
                    case "query-status", True:
                        result = {"status": self.status}
                    case "add-fd", True:
                        (lent[7],) = came[1]
                        result = {"fdset-id": 7, "fd": lent[7]}
                    case "remove-fd", True:
                        os.close(lent.pop(given["fdset-id"]))
                    case "pmemsave", True if given["val"] + given["size"] <= len(self.memory):
                        Path(given["filename"]).write_bytes(self.memory[given["val"] :][: given["size"]])
                    case _:
                        self._say(error={"class": "GenericError", "desc": "it is not possible"})
                        continue
                self._say(**{"return": result})


def use_qemus(monkeypatch, module, on_start=lambda qemu: None):
    """Let a module start stand-ins instead of processes. Return the list that they are added to."""
    started = []

    def start(command, **_):
        started.append(qemu := Qemu(command))
        on_start(qemu)
        return qemu

    replace_in(monkeypatch, module, "subprocess", Popen=start)
    return started
