"""A run finds its nodes on cables and at a broker, and waits for those that are away, on a scripted clock."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest
from pytest import approx

from gossamer.errors import NodeLostError, RunError
from gossamer.hil import Port, listen, place, roll_call
from gossamer.hil.idf import console
from gossamer.hil.place import HilPlace
from gossamer.link.dialogue import NoHelloError
from gossamer.link.lines import NodeLog
from gossamer.spec.wire import cobs_encode
from tests.hil.streams import Stream
from tests.link.clock import Clock
from tests.link_fakes import KEY, FakeNode, small_job

A, B, C, D = (Port(f"port-{at}", f"34:85:18:00:00:0{at}") for at in range(4))
BRIDGE = Port("bridge", "SN1")


@pytest.fixture(scope="module")
def job(tmp_path_factory):
    return small_job(tmp_path_factory.mktemp("job"), nodes=2, hil={"return_s": 8})


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    return Clock(monkeypatch, place, listen, roll_call, console)


def hello(job, number):
    (node := FakeNode(number, job, None)).start()
    return node.out[0]


def bench_of(job, says):
    """At each opening of its port, a board says the next of its words, or a node's HELLO."""

    def open_port(port, reset):
        if isinstance(said := says[port].pop(0), Exception):
            raise said
        return Stream(b"\0" + (said if isinstance(said, bytes) else cobs_encode(hello(job, said))) + b"\0")

    cabled = {name: Mock() for name in ("locate_unplugged", "give_back", "restart_chip")}
    return Mock(ports=lambda: list(says), open=open_port, **cabled)


def hil_place(job, tmp_path, bench, wanted=None, **options):
    hil = HilPlace(job, tmp_path, bench, wanted, **options)
    hil._key = KEY
    return hil


def test_wanted_boards_are_heard_first_and_no_more_than_needed(job, tmp_path):
    bench = bench_of(job, {A: [2], B: [b"", 0], C: [], D: [1]})
    assert hil_place(job, tmp_path, bench, {1: D.serial, 2: C.serial})._heard() == {0: B, 1: D}
    bench.restart_chip.assert_called_once_with(B)
    bench.give_back.assert_called_once_with(A)


def test_only_a_board_that_may_be_in_download_mode_has_its_chip_reset(job, tmp_path):
    says = {A: [b"an app"], B: [b"boot:0x0 (DOWNLOAD)", b""], C: [OSError(5, "broken")], BRIDGE: [b""], D: [1]}
    bench = bench_of(job, says)
    with pytest.raises(RunError, match=r"as node 0; found: port-0 \S+ no HELLO .* port-2 \S+ broken, bridge"):
        hil_place(job, tmp_path, bench)._heard()
    bench.restart_chip.assert_called_once_with(B)


@pytest.mark.parametrize(("has_switch", "cycles_s", "after_s"), [(False, [], 8), (True, [4], 12)])
def test_a_missing_board_is_awaited_and_switched_once(job, tmp_path, clock, has_switch, cycles_s, after_s):
    cycled_s = []
    switch = Mock(cycle=lambda *_: cycled_s.append(clock.passed_s))
    hil = hil_place(job, tmp_path, bench_of(job, {B: []}), switches={1: switch} if has_switch else {})
    hil._ports[1], hil._losses[1] = A, NodeLostError([1], "it vanished")
    with pytest.raises(NodeLostError, match="was found, for 8 s; before that, it vanished"):
        hil.open_line(1, NodeLog(tmp_path / "log"))
    assert (cycled_s, clock.passed_s) == (approx(cycles_s, abs=0.25), approx(after_s, abs=0.45))


@pytest.mark.parametrize("has_switch", [False, True])
def test_a_board_is_given_up_after_two_failed_starts_in_a_row(job, tmp_path, has_switch):
    bench, switch = bench_of(job, {}), Mock()
    hil = hil_place(job, tmp_path, bench, switches={1: switch} if has_switch else {})
    hil._ports[1], hil._coordinator = A, Mock(returned={1})

    def lose(kind):
        hil._on_lost(error := kind([1], "it is silent"))
        return hil._revive(1, error, 1)

    assert all(map(lose, [NoHelloError, NodeLostError, NoHelloError]))
    with pytest.raises(NodeLostError, match="failed to start twice"):
        lose(NoHelloError)
    assert (switch.cycle.call_count, bench.restart_chip.call_count) == ((2, 0) if has_switch else (0, 2))


@pytest.mark.parametrize(("nodes", "absent", "calls_s", "end_s"), [([0, 1], [], [0, 3], 4), ([1], [0], [0, 3, 6], 7)])
def test_boards_at_a_broker_are_called_every_three_seconds(job, clock, monkeypatch, nodes, absent, calls_s, end_s):
    came, called_s = [], []
    clock.after(4, lambda: came.extend([(0, b"noise"), *((node, hello(job, node)) for node in nodes)]))

    def receive(timeout_s):
        return [came.pop()] if clock.wait(lambda: came, timeout_s) else []

    carrier = Mock(receive=receive, restart_boards=lambda: called_s.append(clock.passed_s))
    monkeypatch.setattr(roll_call, "open_carrier", lambda *_: nullcontext(carrier))
    assert roll_call.absent_nodes(job, None, "run", KEY, 7) == absent
    assert (called_s, clock.passed_s) == (calls_s, end_s)


@pytest.mark.parametrize(("failures", "after_s", "restarts"), [(6, 0, 0), (5, 50, 0), (6, 0, 1), (5, 50, 1)])
def test_a_board_that_cannot_join_is_awaited_for_six_attempts(clock, monkeypatch, failures, after_s, restarts):
    monkeypatch.setattr(console, "restart_chip", restart := Mock())
    log = b"W (1) gossamer: Wi-Fi: not joined, reason 201; again\n" * failures
    streams = [Stream(b"waiting for download\n")] * restarts + [Stream(log)]
    with pytest.raises(RunError, match=r"reason 201\).*2.4 GHz"):
        console.await_broker(Mock(open=Mock(side_effect=streams)), A, "node 0")
    assert (clock.passed_s, restart.call_count) == (approx(after_s, abs=0.1), restarts)
