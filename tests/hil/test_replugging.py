"""Finding a board without a serial number again, while disturbing as few other adapters as possible."""

from contextlib import closing
from types import SimpleNamespace

import pytest

from gossamer.hil import Port, usb
from gossamer.hil.locks import Locks


def mac(number):
    return f"34:85:18:00:00:0{number}"


@pytest.fixture
def hub(monkeypatch, tmp_path):
    """`boards` has the number of the board at each socket, and `asked` the sockets whose boards were reset."""
    hub = SimpleNamespace(boards={}, asked=[])

    def ask_chip(port):
        hub.asked.append(port.location)
        return "ESP32-S3", mac(hub.boards[port.location])

    def list_ports():
        return [SimpleNamespace(device=f"tty{at}", serial_number=None, location=at, vid=0x10C4) for at in hub.boards]

    replaced = {"_asked": {}, "ask_chip": ask_chip, "_list_ports": list_ports, "Locks": lambda: Locks(tmp_path)}
    for name, value in replaced.items():
        monkeypatch.setattr(usb, name, value)
    return hub


def test_a_board_is_sought_at_its_own_socket_first_and_once_at_each_new_one(hub):
    port, asked = Port("ttyc", location="c", mac=mac(1)), set()
    hub.boards = {"a": 2, "c": 1}
    with closing(usb.UsbBench()) as bench:
        bench.take(port)
        hub.boards |= {"b": 3, "c": 4}
        assert bench.locate_unplugged(port, asked) is None
        hub.boards["d"] = 1
        found = bench.locate_unplugged(port, asked)
    assert (found.path, found.mac, hub.asked) == ("ttyd", mac(1), ["c", "b", "d"])
