"""The place of emulated nodes, with scripted nodes in stand-ins for QEMU: their programs, flash, ticks and sizes."""

import os
import shutil
import struct
import threading
from contextlib import suppress
from pathlib import Path
from unittest.mock import Mock

import pytest

from gossamer.link import processes as link_processes
from gossamer.spec.wire import CobsStream, cobs_encode
from gossamer.twin_emu import firmware, place
from gossamer.twin_emu.checks import sizes
from gossamer.twin_emu.checks.counting import count_phases
from gossamer.twin_emu.machines import processes
from gossamer.twin_emu.place import EmuPlace
from tests.emu.stand_ins import NODE, SLOTS_AT, packet, replace_in, slot, use_qemus
from tests.link_fakes import KEY, FakeNode, small_job


def act_as_node(qemu, job):
    """Answer on the emulator's line. The checkpoint after r rounds goes into slot r % 2."""
    number = qemu.memory[0x104]
    held = sorted((data[12] for data in qemu.slots()), reverse=True)
    node, frames, has_ethernet = FakeNode(number, job, lambda *_: [], tuple(held)), CobsStream(1024), qemu.memory[0x10]
    node.start()
    words = b"\0\xffstack: %d of 8192 bytes used\n" % (700 + number)
    with suppress(OSError, struct.error), qemu.line.dup() as line, line.makefile("rb") as coming:
        while not node.stopped:
            words += b"".join(b"\0" + cobs_encode(frame) + b"\0" for frame in node.out)
            line.sendall(packet(words, 1) if has_ethernet else words)
            words, node.out = b"", []
            came = coming.read(*struct.unpack(">I", coming.read(4)))[8:] if has_ethernet else coming.read1()
            if not came and not has_ethernet:
                return
            for frame in frames.feed(came):
                node.take(frame)
            for done in node.committed[-1:]:
                qemu.store(SLOTS_AT[(done + 1) % 2], slot(done + 1))


@pytest.fixture
def prepared(tmp_path, monkeypatch):
    """Return what prepares a job of two nodes, and gives it with the list of their emulators."""
    for module in place, sizes:
        monkeypatch.setattr(module, "node_image", Mock(return_value=NODE))
    monkeypatch.setattr(processes, "find_emulator", lambda: "qemu")
    monkeypatch.setattr(EmuPlace, "new_key", lambda _: KEY)
    monkeypatch.setattr(EmuPlace, "last_words_s", 0.0)
    threads = []

    def prepare(**emu):
        def on_start(qemu):
            threads.append(threading.Thread(target=act_as_node, args=(qemu, job), daemon=True))
            threads[-1].start()

        job = small_job(tmp_path, nodes=2, rounds=4, emu=emu)
        return job, use_qemus(monkeypatch, link_processes, on_start)

    yield prepare
    for thread in threads:
        thread.join()


def saved(folder):
    return {path.name: [file.read_bytes() for file in sorted(path.iterdir())] for path in folder.glob("state/flash-*")}


def test_nodes_that_can_be_revived_are_saved_each_round_and_resume_from_the_newest(prepared, tmp_path):
    job, qemus = prepared(on_loss="revive")
    with EmuPlace(job, tmp_path) as first:
        first.start(0)
        first.round(0)
        shutil.copytree(tmp_path / "state/flash-1", tmp_path / "older")
        first.round(1)
        assert saved(tmp_path) == {"flash-2": [slot(2), slot(1)] * 2}
        expected = {"firmware_bytes": 12_300, "static_bytes": 340, "ticks_unit": "25 ns of emulator time"}
        assert first.facts.items() >= expected.items()
    os.utime((tmp_path / "older").rename(tmp_path / "state/flash-1"), (0, 0))
    with EmuPlace(job, tmp_path) as second:
        assert second.start(2) == 2 and qemus[-1].slots() == [slot(2), slot(1)]
    with EmuPlace(job, tmp_path) as anew:
        assert anew.start(0) == 0 and qemus[-1].slots() == [bytes(16)] * 2 and not saved(tmp_path)


def test_a_node_keeps_its_flash_when_it_is_restarted_paused_or_cut(prepared, tmp_path):
    job, qemus = prepared()
    with EmuPlace(job, tmp_path) as running:
        running.start(0)
        running.round(0)
        assert not saved(tmp_path)
        running.save()
        running.round(1)
        running.restart(1)
        assert qemus[2].slots() == [slot(2), slot(1)]
        running.round(2)
        running.pause(0)
        qemus[0].store(SLOTS_AT[0], slot(99))  # A stopped emulator could not answer, so nobody may read this.
        running.save()
        assert saved(tmp_path) == {"flash-3": [slot(2), slot(3)] * 2}
        running.cut(0)
        running.save()
        assert saved(tmp_path) == {"flash-3": [slot(2), slot(3)] * 2}


def test_counted_nodes_use_the_uart_and_report_instructions(prepared, monkeypatch):
    """A cycle of 25 ns is 25/32 of an instruction."""
    job, qemus = prepared()
    inner = place.RoutedPlace.round
    monkeypatch.setattr(place.RoutedPlace, "round", lambda *given: [{"ticks": [64, 320]} for _ in inner(*given)])
    assert count_phases(job, 1).tolist() == [[[50, 250]] * 2]
    assert "-icount" in qemus[0].command and "-serial" in qemus[0].command
    place.node_image.assert_called_once_with((), wide_loads=False, counted=True)


def test_sizes_have_the_deepest_stack_and_all_that_is_in_ram(prepared):
    """A frame of 1,024 bytes is at most 1,030 with COBS and its delimiter. Each buffer is a multiple of 8."""
    found = sizes.sizes(prepared()[0], measure=True)
    assert (found.stack_used, found.line, found.arena) == (701, 1024 + 1032, 5001)
    assert found.ram == 345 + 2056 + 5001
    assert [sizes.line_bytes(mtu) for mtu in (70, 71, 73)] == [72 + 72, 72 + 80, 80 + 80]


@pytest.mark.parametrize(
    ("has_rules", "options", "code_kib"),
    [(False, {}, 160), (True, {}, 192), (True, {"counted": True}, 160), (True, {"wide_loads": True}, 160)],
)
def test_only_rules_beside_the_tuned_loops_get_more_room(monkeypatch, has_rules, options, code_kib):
    replace_in(monkeypatch, firmware, "toolchain", find=Mock(), build_cached=(build := Mock()))
    firmware.node_image.__wrapped__((Path("rules.c"),) * has_rules, **options)
    names = {path.name for path in build.call_args.args[1]}
    assert build.call_args.kwargs["symbols"]["GS_CODE_BYTES"] == code_kib * 1024
    assert "gs_flash.c" not in names and {path.name for path in firmware.BARE_RUN_TIME} <= names
