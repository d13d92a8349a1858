"""The gateway between scripted nodes and a stand-in for its connection to the broker."""

import errno
import socket
from contextlib import ExitStack, nullcontext
from unittest.mock import Mock

import pytest

from gossamer.errors import RunError
from gossamer.twin_emu.clusters import gateway
from tests.emu.stand_ins import replace_in
from tests.emu.test_cluster import hello
from tests.link.encrypted import data_of, record
from tests.link_fakes import KEY, small_job

WELCOME = b"\5\2"  # the version and the type, with which a frame begins


class Served:
    """Run a gateway of four nodes. A script takes a step whenever it would wait for the broker."""

    def __init__(self, monkeypatch, folder, stack):
        self.ends, self.told, self.is_outdated = [], [], False
        self._folder, self._stack = folder, stack
        monkeypatch.setattr(gateway, "open_gateway", self._open)
        monkeypatch.setattr(gateway, "allow_files", Mock())

    def _open(self, broker, run, key, carrier, *_, **__):
        self.carrier = carrier
        self.ends.append(Mock(is_over=False, is_finished=False, has_heard_frames=False))
        return nullcontext(Mock(end=self.ends[-1], pump=self._step))

    def _step(self, timeout_s):
        self.has_ended = next(self._script, "end") == "end"

    def run(self, script, **options):
        self._script, self.has_ended = script, False
        given = ("127.0.0.1", 0), "broker", "run", KEY, small_job(self._folder).plan, 300, False, self._folder
        gateway.serve(*given, lambda: self.has_ended, self.told.append, is_outdated=lambda: self.is_outdated, **options)

    def connect(self, node):
        """Introduce a node, and wait until the door has rung."""
        port = int(self.told[0].partition(";")[0].rpartition(":")[2])
        line = self._stack.enter_context(socket.create_connection(("127.0.0.1", port), 60))
        line.sendall(record(hello(node)))
        self.carrier.receive(60)
        return line


@pytest.fixture
def served(monkeypatch, tmp_path):
    with ExitStack() as stack:
        yield Served(monkeypatch, tmp_path, stack)


def heard(line):
    """Return all that comes until the gateway hangs up."""
    with line.makefile("rb") as coming:
        return data_of(coming.read())


def test_nodes_are_let_in_and_hung_up_on_when_their_coordinator_leaves(served):
    def script():
        served.ends[0].is_finished = True  # Without `once`, it serves the next run.
        line = served.connect(3)
        yield
        node, (frame,) = served.ends[0].send.call_args.args
        assert node == 3 and b"hello" in frame
        served.carrier.send(3, [WELCOME])
        line.sendall(record(b"\0\2\7\0"))
        assert served.carrier.receive(60) == [(3, b"\7")]
        served.ends[0].is_over = True
        yield
        assert len(served.ends) == 2 and heard(line) == b"\0\3" + WELCOME + b"\0"

    served.run(script())
    assert served.has_ended
    gateway.allow_files.assert_called_once_with(4 + 256)


def test_a_gateway_for_one_run_sends_nodes_away_when_it_has_finished(served):
    def script():
        early = served.connect(0)
        yield
        served.ends[0].is_finished = True
        late = served.connect(1)
        yield
        assert (heard(early), heard(late)) == (b"", b"\0\xffthe run has finished\0")

    served.run(script(), once=True)
    assert served.has_ended and [call.args[0] for call in served.ends[0].send.call_args_list] == [0]


def test_an_edited_experiment_ends_the_gateway_only_between_runs(served):
    def script():
        served.is_outdated = served.ends[0].has_heard_frames = True
        yield
        served.ends[0].is_over = True
        yield

    served.run(script())
    assert len(served.ends) == 2 and not served.has_ended


@pytest.mark.parametrize(
    ("host", "error", "said"),
    [
        ("::", OSError(errno.EACCES, "while binding"), r"\[::\]:7: .*Permission denied"),
        ("::1", socket.gaierror(-2, "Name not known"), r"\[::1\]:7: .*Name not known"),
    ],
)
def test_an_address_that_cannot_be_used_is_named(monkeypatch, host, error, said):
    create = Mock(side_effect=error)
    replace_in(monkeypatch, gateway, "socket", create_server=create, has_dualstack_ipv6=lambda: True)
    with pytest.raises(RunError, match=said):
        gateway.Door(host, 7, 300, 4, KEY, Mock())
    assert create.call_args.kwargs["dualstack_ipv6"] == (host == "::")
