"""QEMU's arguments, its monitor, the copies of its flash, and virtual boards, against a stand-in."""

import select
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from gossamer.errors import RunError
from gossamer.hil.bench import Contents
from gossamer.link import processes as link_processes
from gossamer.link.lines import NodeLog
from gossamer.twin_emu.machines import processes, virtual
from gossamer.twin_emu.machines.boot import Boot, arguments
from gossamer.twin_emu.machines.flash import is_saved_slot, save_slots
from tests.emu.stand_ins import NODE, SLOT_BYTES, SLOTS_AT, slot, use_qemus
from tests.link_fakes import KEY

BOOT = Boot(Path("node.elf"), [], (b"secret", 0x100), 300, counted=False)


@pytest.fixture
def qemus(monkeypatch):
    monkeypatch.setattr(processes, "find_emulator", lambda: "qemu")
    return use_qemus(monkeypatch, link_processes)


@pytest.fixture
def started(qemus, tmp_path):
    line, monitor = processes.ProcessEmulators().start(3, BOOT, NodeLog(tmp_path / "log"))
    with closing(line.stream), closing(monitor):
        yield qemus[0], monitor
        qemus[0].kill()


def test_the_arguments_for_a_uart_and_for_ethernet():
    machine = "-M kc705-nommu -cpu de233_fpu -nodefaults -display none -no-reboot"
    assert " ".join(arguments(replace(BOOT, counted=True), [("a,b", 0x1000)], "fd=5")) == (
        f"{machine} -icount shift=5,sleep=on -chardev socket,id=line,fd=5 -serial chardev:line"
        " -device loader,file=a,,b,addr=0x1000,force-raw=on"
    )
    assert " ".join(arguments(replace(BOOT, ethernet_at=16, meter_at=32), [], "path=/l", "path=/c")) == (
        f"{machine} -netdev stream,server=off,addr.type=unix,addr.path=/l,id=line -net nic,netdev=line"
        " -device loader,addr=0x10,data=1,data-len=4 -device loader,addr=0x20,data=1,data-len=4"
        " -chardev socket,id=control,path=/c -mon chardev=control,mode=control"
    )


def test_the_monitor_passes_over_events_and_reports_errors(started, tmp_path):
    qemu, monitor = started
    assert qemu.command.startswith("qemu -kernel node.elf -M") and monitor.status() == "running"
    qemu.shut_down()
    assert monitor.status() == "shutdown"
    monitor.save_memory(0x101, 4, tmp_path / "read")
    assert (tmp_path / "read").read_bytes() == b"ecre"
    with pytest.raises(RunError, match="node 3: pmemsave: it is not possible"):
        monitor.save_memory(1 << 30, 4, tmp_path / "read")
    qemu.kill()
    with pytest.raises(RunError, match="node 3: query-status"):
        monitor.status()


@pytest.mark.parametrize(("length", "saved_bytes"), [(0, 4), (70_000, 70_004), (0xFFFFFFFF, SLOT_BYTES)])
def test_a_slot_is_saved_as_long_as_it_says_and_no_longer_than_it_is(started, tmp_path, length, saved_bytes):
    qemu, monitor = started
    second = length.to_bytes(4, "little") + b"\7" * (SLOT_BYTES - 4)
    qemu.store(SLOTS_AT[0], slot(2) + b"older")
    qemu.store(SLOTS_AT[1], second)
    save_slots(monitor, NODE, paths := [tmp_path / "0", tmp_path / "1"])
    assert [path.read_bytes() for path in paths] == [slot(2), second[:saved_bytes]]
    paths[0].write_bytes(slot(2) + b"!")
    assert [is_saved_slot(path, NODE) for path in paths] == [False, True]


def test_a_virtual_board_speaks_at_its_port_and_keeps_its_flash_without_power(qemus, tmp_path, monkeypatch):
    pytest.importorskip("serial")
    monkeypatch.setattr(virtual, "node_image", lambda *_: NODE)
    with closing(virtual.VirtualBench(2, tmp_path)) as bench:
        first, second = bench.ports()
        bench.flash({first: Contents(0, b"other", KEY), second: Contents(7, b"image", KEY)})
        with closing(bench.open(second, reset=True)) as port:
            (qemu,) = qemus
            assert qemu.memory[0x100:0x12C] == b"GSID\7\0\0\0\5\0\0\0" + KEY
            port.send(bytearray(b"?"))
            qemu.line.settimeout(60)
            assert qemu.line.recv(1) == b"?"
            qemu.line.sendall(b"!")
            assert select.select([port], [], [], 60)[0] and port.recv(10) == b"!"
        qemu.store(SLOTS_AT[1], slot(4))
        bench.unplug(1)
        assert bench.ports() == [first] and qemu.returncode is not None
        bench.plug(1)
        assert qemus[1].slots() == [bytes(16), slot(4)] and qemus[1].memory[0x1000:0x1005] == b"image"
