"""What networks, queues and other clients do to a connection: every frame comes once, in order."""

from __future__ import annotations

import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from gossamer.errors import RunError
from gossamer.link import broker, mqtt_end
from gossamer.link.mqtt import Client, End
from gossamer.util.broker import Address
from tests.link.test_mqtt import MOSQUITTO, PROBE, ends, mosquitto, needs_mosquitto, receive, until
from tests.link_fakes import KEY

paho = pytest.importorskip("paho.mqtt.client", reason="paho-mqtt is missing: pip install -e '.[emu]'")
pytestmark = [pytest.mark.long, needs_mosquitto]

BURST = [number.to_bytes(2, "little") * 50 for number in range(400)]


def frames(end: End, count: int, others: Sequence[End] = ()) -> list[bytes]:
    return [frame for _, frame in receive(end, count, others)]


class Cable:
    """Lead connections to a broker, until it is cut; then the next ones."""

    def __init__(self, address: Address) -> None:
        self._to = address.host, address.port
        self._ends: list[socket.socket] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = Address("127.0.0.1", self._listener.getsockname()[1])
        threading.Thread(target=self._lead, daemon=True).start()

    def _lead(self) -> None:
        with suppress(OSError):
            while True:
                pair = self._listener.accept()[0], socket.create_connection(self._to)
                self._ends += pair
                for source, sink in (pair, pair[::-1]):
                    threading.Thread(target=self._carry, args=(source, sink), daemon=True).start()

    @staticmethod
    def _carry(source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(1000):
                sink.sendall(data)

    def cut(self) -> None:
        ends, self._ends = self._ends, []
        for end in ends:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
            end.close()

    def close(self) -> None:
        self._listener.close()
        self.cut()


@contextmanager
def cable_to(address: Address) -> Iterator[Cable]:
    cable = Cable(address)
    try:
        yield cable
    finally:
        cable.close()


def test_a_link_that_is_cut_in_a_burst(tmp_path: Path) -> None:
    """What was not acknowledged is sent again, so the broker gives some of it twice."""
    with mosquitto(tmp_path, "allow_anonymous true") as address, cable_to(address) as cable:
        with ends(address, cable.address) as (coordinator, gateway):
            came: list[bytes] = []
            for at in range(0, len(BURST), 100):
                coordinator.send(0, BURST[at : at + 100])
                came += frames(gateway, 10, [coordinator])
                cable.cut()
            came += frames(gateway, len(BURST) - len(came), [coordinator])
            assert came == BURST
            assert coordinator.client.connections > 1


def test_a_queue_that_is_full_and_drops_silently(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(mqtt_end, "_QUIET_S", 0.2)
    limits = ("max_inflight_messages 1", "max_queued_messages 50")
    with mosquitto(tmp_path, "allow_anonymous true", *limits) as address, ends(address) as (coordinator, gateway):
        coordinator.send(0, BURST)
        assert frames(gateway, len(BURST), [coordinator]) == BURST


def test_a_client_that_takes_our_name(tmp_path: Path) -> None:
    """A broker hangs up on the older of two with one id; ours are drawn, so two ends of one name do not meet."""
    with mosquitto(tmp_path, "allow_anonymous true") as address, ends(address) as (coordinator, gateway):
        twin = Client(address, "b", "coordinator", probe_bytes=PROBE)
        assert coordinator.client.connections == twin.connections == 1
        twin.close()
        thief = paho.Client(paho.CallbackAPIVersion.VERSION2, client_id=coordinator.client._mqtt._client_id.decode())
        thief.connect(address.host, address.port)
        thief.loop_start()
        until(lambda: coordinator.client.connections >= 2)  # it was thrown out, and is back
        thief.loop_stop()
        coordinator.send(0, BURST[:50])
        assert frames(gateway, 50, [coordinator]) == BURST[:50]


def test_an_end_that_was_stopped_for_longer_than_the_broker_waits(tmp_path: Path) -> None:
    code = (
        "import sys; from gossamer.link import mqtt; from gossamer.util.broker import Address\n"
        "from gossamer.link import mqtt_client; mqtt_client._KEEPALIVE_S = 1\n"
        "client = mqtt.Client(Address('127.0.0.1', int(sys.argv[1])), 'a', 'gateway', probe_bytes=9)\n"
        f"end = mqtt.End(client, 'out', 1, {KEY!r})\n"
        "end.send(0, [b'here'])\n"
        "while True:\n"
        "    for node, frame in end.receive(0.1): end.send(node, [frame])"
    )
    log = tmp_path / "mosquitto.log"
    with mosquitto(tmp_path, "allow_anonymous true", "log_type notice") as address:
        coordinator = End(Client(address, "a", "coordinator", probe_bytes=PROBE), "in", 1, KEY)
        with subprocess.Popen([sys.executable, "-c", code, str(address.port)]) as other:
            try:
                assert frames(coordinator, 1) == [b"here"]
                other.send_signal(signal.SIGSTOP)
                coordinator.send(0, BURST[:100])
                until(lambda: "exceeded timeout" in log.read_text())
                other.send_signal(signal.SIGCONT)
                assert frames(coordinator, 100) == BURST[:100]
            finally:
                other.kill()
                coordinator.client.close()


def test_a_broker_for_its_own_machine_alone(tmp_path: Path) -> None:
    """Mosquitto 2 without a file listens at 127.0.0.1; who comes from elsewhere is refused, here at 127.0.0.2."""
    assert MOSQUITTO is not None
    port = broker.free_port()
    with subprocess.Popen([MOSQUITTO, "-p", str(port)], stderr=subprocess.DEVNULL) as process:
        try:
            end_s = time.monotonic() + 10
            while time.monotonic() < end_s:
                with suppress(RunError):
                    Client(Address("127.0.0.1", port), "a", "b", probe_bytes=PROBE).close()
                    break
            with pytest.raises(RunError, match="refused.*local clients"):
                Client(Address("127.0.0.2", port), "a", "b", probe_bytes=PROBE)
        finally:
            process.kill()
