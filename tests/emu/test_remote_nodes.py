"""When `gossamer emu node` starts, saves and ends its nodes, with stand-ins for QEMU, the gateway and the clock.

Each test is a script that runs whenever the nodes' process waits: it makes something happen, or yields QUIET.
"""

import select
import signal
import socket
from contextlib import ExitStack
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from gossamer.twin_emu.clusters import remote_nodes
from tests.emu.stand_ins import NODE, SLOTS_AT, Clock, packet, replace_in, slot, use_qemus
from tests.link.encrypted import data_of, record
from tests.link_fakes import KEY, small_job

QUIET = "nothing happens until the wait is over"


class Machine:
    def __init__(self, monkeypatch, folder, stack):
        self.folder, self.lines, self.report_failure = folder, [], Mock()
        self._monkeypatch, self._stack = monkeypatch, stack
        self._gateway = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.clock = Clock(monkeypatch, remote_nodes)
        self.qemus = use_qemus(monkeypatch, remote_nodes, self._accept)
        monkeypatch.setattr(remote_nodes, "node_image", Mock(return_value=NODE))
        monkeypatch.setattr(remote_nodes, "find_emulator", lambda: "qemu")
        monkeypatch.setattr(remote_nodes, "allow_files", Mock())
        monkeypatch.setattr(remote_nodes, "report_failure", self.report_failure)
        monkeypatch.setattr(remote_nodes, "_END_S", 60)

    def _accept(self, _):
        self.lines.append(self._stack.enter_context(self._gateway.accept()[0]))
        self.lines[-1].settimeout(60)

    def run(self, script, nodes, is_outdated=lambda: False, **sections):
        """Run some nodes of a job of three rounds, and check that the script was played to its end."""

        def new_poll():
            def wait(timeout_ms):
                if next(script) is not QUIET:
                    return poll.poll(60_000)
                self.clock.sleep(timeout_ms / 1000)
                return poll.poll(0)

            poll = select.poll()
            return SimpleNamespace(register=poll.register, poll=wait)

        replace_in(self._monkeypatch, remote_nodes, "select", poll=new_poll)
        job, address = small_job(self.folder, **sections), self._gateway.getsockname()
        status = remote_nodes.run_nodes(job, nodes, *address, KEY, self.folder / "kept", is_outdated)
        assert not list(script)
        return status

    def stop(self, saved, committed):
        """End the newest emulator's program, as STOP does."""
        self.qemus[-1].store(SLOTS_AT[saved % 2], slot(saved))
        self.qemus[-1].store(0x30, bytes([committed]))
        self.qemus[-1].shut_down()


@pytest.fixture
def machine(monkeypatch, tmp_path):
    with ExitStack() as stack:
        yield Machine(monkeypatch, tmp_path, stack)


def test_a_node_starts_again_from_its_checkpoints_until_it_is_stopped_after_its_last_round(machine):
    def script():
        (first,) = machine.qemus
        assert first.command.startswith("qemu -kernel node.elf -action shutdown=pause")
        assert first.memory[0x100:0x105] == b"GSID\2" and (first.memory[0x10], first.memory[0x20]) == (1, 0)
        first.line.sendall(packet(b"hello"))
        assert data_of(machine.lines[0].recv(36, socket.MSG_WAITALL)) == b"hello"
        yield machine.stop(saved=1, committed=2)
        assert len(machine.qemus) == 1, "it connects once a second"
        yield QUIET
        assert machine.qemus[1].slots() == [bytes(16), slot(1)]
        assert machine.qemus[1].memory[0x1000:0x1100] == first.memory[0x1000:0x1100] != bytes(256)
        yield QUIET
        machine.qemus[1].store(SLOTS_AT[0], slot(3))
        yield machine.lines[1].shutdown(socket.SHUT_WR)  # Without STOP, the last round may not be recorded.
        assert machine.qemus[2].slots() == [slot(3), slot(1)]
        yield machine.qemus[2].shut_down()

    assert machine.run(script(), [2]) == 0


@pytest.mark.parametrize(
    ("sections", "last"),
    [
        ({"emu": {"clock": "counted"}}, 3),
        ({"away": [(1, 2, 3)]}, 2),
        ({"experiment": {"pace": "free"}}, 0),
        *(
            ({"experiment": {"pace": "free"}, "emu": {"clock": "counted"}, "churn": {"absent": [absence]}}, last)
            for absence, last in [({"node": 1, "leaves_s": 1}, 0), ({"node": 0, "leaves_s": 1}, 3)]
        ),
    ],
    ids=["all rounds", "absent in the last", "real time", "virtual time, it leaves", "virtual time, another leaves"],
)
def test_the_last_round_of_a_node(machine, sections, last):
    def script():
        if last:
            yield machine.stop(saved=0, committed=last - 1)
            yield QUIET
        yield machine.stop(saved=0, committed=last)

    assert machine.run(script(), [1], **sections) == 0
    is_counted = "churn" in sections
    remote_nodes.node_image.assert_called_once_with((), counted=is_counted)
    assert machine.qemus[0].memory[0x20] == is_counted


def test_checkpoints_are_copied_once_a_minute(machine):
    def script():
        path = machine.folder / "kept/node-00001.1"
        for rounds, before in (1, None), (2, slot(1)):
            machine.qemus[0].store(SLOTS_AT[1], slot(rounds))
            for _ in range(60):
                assert (path.read_bytes() if path.exists() else None) == before
                yield QUIET
            assert path.read_bytes() == slot(rounds)
        yield machine.stop(saved=3, committed=3)

    assert machine.run(script(), [1]) == 0


def test_a_killed_emulator_starts_again_and_one_that_fails_is_reported(machine):
    def script():
        yield machine.qemus[0].kill(-signal.SIGKILL)
        yield QUIET
        yield machine.qemus[1].kill(3)
        machine.lines[2].sendall(record(b"\0\xffthe run has finished\0"))
        yield machine.lines[2].shutdown(socket.SHUT_WR)

    assert machine.run(script(), [0, 3]) == 3
    ((nodes, *_, why),) = (call.args for call in machine.report_failure.call_args_list)
    assert nodes == [3] and "status 3" in why
    remote_nodes.allow_files.assert_called_once_with(4)


def test_an_edited_experiment_is_noticed_only_when_a_node_would_start(machine):
    def script():
        yield QUIET
        yield machine.stop(saved=1, committed=1)

    assert machine.run(script(), [0], is_outdated=lambda: bool(machine.qemus)) is None
