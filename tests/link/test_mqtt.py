"""Frames over MQTT: the bits of the simulation through real brokers, and each of their faults with its outcome."""

from __future__ import annotations

import gc
import importlib.util
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.link import Carrier, broker, mqtt, mqtt_client, mqtt_end
from gossamer.link.broker import LocalBroker
from gossamer.link.delayed import DelayedCarrier
from gossamer.link.lines import Lines
from gossamer.link.mqtt import Client, End, MqttCarrier, through_broker
from gossamer.network.shaping import LinkModel
from gossamer.twin_sim.host import HostPlace
from gossamer.util.broker import PASSWORD_FILE_VARIABLE, PASSWORD_VARIABLE, Address
from tests.conformance.test_equal import first_difference, run
from tests.link.encrypted import envelope, frame_of
from tests.link_fakes import KEY, small_job
from tests.paho_client import listening

pytestmark = pytest.mark.long

pytest.importorskip("paho.mqtt", reason="paho-mqtt is missing: pip install -e '.[emu]'")
MOSQUITTO = shutil.which("mosquitto", path=f"{os.environ['PATH']}:/usr/sbin")
needs_mosquitto = pytest.mark.skipif(MOSQUITTO is None, reason="no mosquitto: apt-get install mosquitto")
PROBE = 100


class MqttHost(HostPlace):
    """Host nodes behind a broker, and links that take time."""

    def __init__(self, job: Job, folder: Path, address: str = "auto", **more: Any) -> None:
        super().__init__(job, folder, **more)
        self.address = address
        self.mqtt: MqttCarrier | None = None

    def carry(self, lines: Lines) -> Carrier:
        mtu = int(self._job.config["mtu"])
        shaped = DelayedCarrier(lines, LinkModel(self._job.plan))
        opened = through_broker(
            self.address, self._key, shaped, lines.waker(), self._nodes, mtu, self._folder / "broker.log", self._tell
        )
        self.mqtt = self._closing.enter_context(opened)
        return self.mqtt


def busy_job(folder: Path, **link: Any) -> Job:
    link = {"mtu_bytes": 700, "loss": 0.1, "duplication": 0.2, "delay_ms": 2.0, "jitter_ms": 1.0, **link}
    return small_job(folder, nodes=5, rounds=4, policy={"name": "segmented_gossip", "bits": 8}, link=link)


@contextmanager
def mosquitto(folder: Path, *lines: str, port: int = 0) -> Iterator[Address]:
    """Run a Mosquitto with these lines in its file."""
    assert MOSQUITTO is not None
    port = port or broker.free_port()
    file = folder / "broker.conf"
    file.write_text("\n".join([f"listener {port} 127.0.0.1", "user root", *lines]) + "\n")
    with (folder / "mosquitto.log").open("ab") as log, subprocess.Popen([MOSQUITTO, "-c", file], stderr=log) as process:
        try:
            for _ in range(200):
                try:
                    socket.create_connection(("127.0.0.1", port), 1).close()
                    break
                except OSError:
                    time.sleep(0.02)
            yield Address("127.0.0.1", port)
        finally:
            process.kill()


@contextmanager
def watching(address: Address, topic: str) -> Iterator[tuple[Any, list[tuple[str, bytes]]]]:
    """Be somebody else at the broker: a client of paho's, and what it hears."""
    from paho.mqtt import client as paho
    from paho.mqtt.enums import CallbackAPIVersion

    heard: list[tuple[str, bytes]] = []
    other = paho.Client(CallbackAPIVersion.VERSION2)
    other.on_message = lambda client, userdata, message: heard.append((message.topic, message.payload))
    with listening(other, address.host, address.port, topic):
        yield other, heard


def until(happened: Callable[[], bool], timeout_s: float = 20.0) -> None:
    end_s = time.monotonic() + timeout_s
    while not happened():
        assert time.monotonic() < end_s, "it did not happen"
        time.sleep(0.01)


# --- the same bits ----------------------------------------------------------------------------------------------------


@pytest.fixture(params=["mosquitto", "amqtt"])
def a_broker(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    if request.param == "mosquitto" and MOSQUITTO is None:
        pytest.skip("no mosquitto: apt-get install mosquitto")
    if request.param == "amqtt":
        if importlib.util.find_spec("amqtt") is None:
            pytest.skip("no amqtt: pip install -e '.[emu]'")
        monkeypatch.setattr(broker, "require_broker", lambda: None)
    return str(request.param)


def test_nodes_behind_a_broker_have_the_bits_of_the_simulation(a_broker: str, tmp_path: Path) -> None:
    job = busy_job(tmp_path)
    expected = run(job, "numpy", tmp_path)
    with MqttHost(job, tmp_path) as place:
        place.start(0)
        rows = [place.round(number) for number in range(3)]
        place.restart(2)
        rows.append(place.round(3))
    assert first_difference(expected, rows) is None


def test_a_broker_that_dies_is_started_anew_and_no_bit_changes(a_broker: str, tmp_path: Path) -> None:
    told: list[str] = []
    job = busy_job(tmp_path)
    expected = run(job, "numpy", tmp_path)
    with MqttHost(job, tmp_path, tell=lambda kind, **_: told.append(kind)) as place:
        place.start(0)
        local = revived(place)
        rows = [place.round(0)]
        os.kill(local.pid, signal.SIGKILL)  # between rounds
        rows.append(place.round(1))
        for delay_s in (0.01, 0.05):  # in the middle of rounds
            killer = threading.Timer(delay_s, os.kill, (local.pid, signal.SIGKILL))
            killer.start()
            rows.append(place.round(len(rows)))
            killer.join()
    assert first_difference(expected, rows) is None
    assert "broker lost" in told and "broker returned" in told


def revived(place: MqttHost) -> LocalBroker:
    assert place.mqtt is not None
    return place.mqtt._revive.__self__  # type: ignore[attr-defined, no-any-return]


@needs_mosquitto
def test_a_node_that_ends_is_named_through_the_broker(tmp_path: Path) -> None:
    job = small_job(tmp_path)
    with pytest.raises(RunError, match="node 2: it was ended by SIGKILL"), MqttHost(job, tmp_path) as place:
        place.start(0)
        os.kill(place._lines[2].body.pid, signal.SIGKILL)
        place.round(0)


@needs_mosquitto
def test_anybody_can_watch_the_figures(tmp_path: Path) -> None:
    with mosquitto(tmp_path, "allow_anonymous true") as address, watching(address, "gossamer/+/node/+/metrics") as seen:
        with MqttHost(small_job(tmp_path), tmp_path, str(address)) as place:
            place.start(0)
            assert place.mqtt is not None
            rows = place.round(0)
            place.mqtt.publish_metrics(rows, 0)
            until(lambda: len(seen[1]) == 4)
        found = {int(topic.split("/")[3]): json.loads(payload) for topic, payload in seen[1]}
    assert [found[node]["weights_crc"] for node in range(4)] == [row["weights_crc"] for row in rows]


@needs_mosquitto
def test_a_broker_of_the_run_says_where_it_is(tmp_path: Path) -> None:
    told: list[tuple[str, str]] = []
    with MqttHost(small_job(tmp_path), tmp_path, tell=lambda kind, **more: told.append((kind, more["why"]))) as place:
        place.start(0)
        (said,) = told
        with watching(Address.parse(said[1]), "gossamer/+/node/+/metrics") as (_, heard):
            assert place.mqtt is not None
            place.mqtt.publish_metrics(place.round(0), 0)
            until(lambda: len(heard) == 4)
    assert said[0] == "broker"


@needs_mosquitto
def test_clients_have_names_that_every_broker_takes(tmp_path: Path) -> None:
    with mosquitto(tmp_path, "allow_anonymous true", "log_type all") as address:
        for end in ("coordinator", "gateway", "node-65534"):
            Client(address, "a", end, probe_bytes=PROBE).close()
    names = re.findall(r"New client connected from \S+ as (\S+) ", (tmp_path / "mosquitto.log").read_text())
    assert len(set(names)) == 3
    assert all(re.fullmatch("[0-9a-zA-Z]{1,23}", name) for name in names)  # MQTT 3.1.1, 3.1.3.1


# --- what brokers and others do to messages ---------------------------------------------------------------------------


@needs_mosquitto
def test_what_others_say_there_changes_nothing(tmp_path: Path) -> None:
    job = busy_job(tmp_path)
    expected = run(job, "numpy", tmp_path)
    with mosquitto(tmp_path, "allow_anonymous true") as address, watching(address, "gossamer/#") as (other, heard):
        with MqttHost(job, tmp_path, str(address)) as place:
            place.start(0)
            run_name = next(topic.split("/")[1] for topic, _ in heard if "/node/" in topic)
            frames = [(topic, payload) for topic, payload in heard if topic.endswith(("/in", "/out"))]
            for topic, payload in frames[:50]:
                other.publish(topic, payload, 1)  # again, as a broker may after a reconnection
            for topic in ("node/0/out", "node/1/in", "node/77/out", "node/x/out", "ctl/gateway", "ctl/a"):
                for payload in (b"", b"1234567", b"{}", b'{"have": 5}', b'{"have": {"a": [1]}}', b'{"lost": "x"}'):
                    other.publish(f"gossamer/{run_name}/{topic}", payload, 1)
            other.publish("gossamer/other/node/0/out", b"of another run", 1)
            rows = [place.round(number) for number in range(4)]
            assert place.mqtt is not None and place.mqtt._end.dropped > 0
    assert first_difference(expected, rows) is None


@needs_mosquitto
def test_what_was_retained_before_is_none_of_this_run(tmp_path: Path) -> None:
    with mosquitto(tmp_path, "allow_anonymous true") as address:
        with watching(address, "x") as (other, _):
            other.publish("gossamer/a/node/0/out", envelope(1, 1, b"old"), 1, retain=True).wait_for_publish(10)
        with ends(address) as (coordinator, gateway):
            gateway.send(0, [b"new"])
            assert receive(coordinator, 1) == [(0, b"new")]


@needs_mosquitto
def test_an_end_that_is_slow_to_the_broker_hears_what_is_said_at_once(tmp_path: Path) -> None:
    with mosquitto(tmp_path, "allow_anonymous true") as address, slow_way_to(address, 0.2) as slow:
        with ends(address, slow) as (coordinator, gateway):
            gateway.send(0, [b"x"])
            assert receive(coordinator, 1) == [(0, b"x")]


@contextmanager
def slow_way_to(address: Address, delay_s: float) -> Iterator[Address]:
    """Lead one connection to a broker whose words arrive late there, and its answers at once."""

    def carry(source: socket.socket, sink: socket.socket, late_s: float) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                time.sleep(late_s)
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    def lead() -> None:
        with listener.accept()[0] as near, socket.create_connection((address.host, address.port)) as far:
            back = threading.Thread(target=carry, args=(far, near, 0.0))
            back.start()
            carry(near, far, delay_s)
            back.join()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=lead)
        thread.start()
        yield Address("127.0.0.1", listener.getsockname()[1])
        thread.join()


@contextmanager
def ends(address: Address, of_coordinator: Address | None = None) -> Iterator[tuple[End, End]]:
    places = {"coordinator": of_coordinator or address, "gateway": address}
    clients = [Client(place, "a", name, probe_bytes=PROBE) for name, place in places.items()]
    try:
        coordinator, gateway = End(clients[0], "in", 3, KEY), End(clients[1], "out", 3, KEY)
        gateway.send(2, [b"here"])
        assert receive(coordinator, 1) == [(2, b"here")]
        yield coordinator, gateway
    finally:
        for client in clients:
            client.close()


def receive(end: End, count: int, others: Sequence[End] = ()) -> list[tuple[int, bytes]]:
    came: list[tuple[int, bytes]] = []
    stop_s = time.monotonic() + 20
    while len(came) < count and time.monotonic() < stop_s:
        came += end.receive(0.05)
        for other in others:
            assert other.receive(0.0) == []
    return came


@needs_mosquitto
def test_what_was_lost_too_long_ago_ends_the_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(mqtt_end, "_KEPT", 2)
    with mosquitto(tmp_path, "allow_anonymous true") as address, ends(address) as (coordinator, gateway):
        publish = gateway.client.publish
        monkeypatch.setattr(gateway.client, "publish", lambda topic, payload: None)
        gateway.send(1, [b"1", b"2", b"3"])
        monkeypatch.setattr(gateway.client, "publish", publish)
        gateway.send(1, [b"4"])
        with pytest.raises(RunError, match="2 frames of node 1.*--resume"):
            receive(coordinator, 1, [gateway])


@needs_mosquitto
def test_a_gateway_that_is_gone_is_named_but_not_one_whose_nodes_are_busy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(mqtt_end, "_GATEWAY_PATIENCE_S", 1.5)
    monkeypatch.setattr(mqtt_end, "_QUIET_S", 0.1)
    with (
        mosquitto(tmp_path, "allow_anonymous true") as address,
        mqtt.open_carrier(address, "r", KEY, 1, PROBE) as carrier,
    ):
        carrier.watch_gateway()
        with closing(Client(address, "r", "gateway", probe_bytes=PROBE)) as client:
            gateway = End(client, "out", 1, KEY)
            gateway.send(0, [b"hello"])
            assert carrier.receive(20) == [(0, b"hello")]
            end_s = time.monotonic() + 2.5
            while time.monotonic() < end_s:
                assert not gateway.receive(0.02) and not carrier.receive(0.02)
        with pytest.raises(RunError, match="gateway has not answered"):
            carrier.receive(30)


@needs_mosquitto
def test_a_node_that_is_an_end_speaks_for_itself_and_for_this_life_of_it(tmp_path: Path) -> None:
    with mosquitto(tmp_path, "allow_anonymous true") as address, watching(address, "gossamer/a/node/+/in") as seen:
        other, heard = seen
        client = Client(address, "a", "coordinator", probe_bytes=PROBE)
        coordinator = End(client, "in", 3, KEY)

        def say(topic: str, payload: bytes) -> None:
            other.publish(f"gossamer/a/{topic}", payload, 1).wait_for_publish(10)

        def given(count: int) -> list[tuple[str, bytes]]:
            """Return what came to nodes since the last call: so much at least, and what a moment brings."""
            until(lambda: coordinator.receive(0.05) == [] and len(heard) >= count)
            time.sleep(0.2)
            coordinator.receive(0.05)
            came = [(topic.split("/")[3], frame_of(payload)) for topic, payload in heard]
            heard.clear()
            return came

        say("node/1/out", envelope(5, 1, b"hello"))
        assert receive(coordinator, 1) == [(1, b"hello")]
        coordinator.send(1, [b"first", b"second"])
        coordinator.send(2, [b"another"])
        assert given(3) == [("1", b"first"), ("1", b"second"), ("2", b"another")]
        say("ctl/node-1", b'{"have": {}, "ask": false, "encrypts": true}')
        assert given(2) == [("1", b"first"), ("1", b"second")]  # nothing of node 2
        say("node/1/out", envelope(6, 1, b"hello again"))
        assert receive(coordinator, 1) == [(1, b"hello again")]
        coordinator.send(1, [b"third"])
        assert given(1) == [("1", b"third")]
        say("ctl/node-1", b'{"have": {}, "ask": false, "encrypts": true}')
        assert given(1) == [("1", b"third")]  # the others were for its life before
        say("node/1/out", envelope(5, 1, b"hello"))  # late, of that life
        say("node/1/out", envelope(6, 2, b"done"))
        assert receive(coordinator, 1) == [(1, b"done")]
        say("node/1/out", envelope(7, 1, b"a stranger"))
        say("node/1/out", envelope(6, 3, b"metrics"))
        assert receive(coordinator, 2) == [(1, b"a stranger"), (1, b"metrics")]
        client.close()


class Unprintable:
    def __format__(self, spec: str) -> str:
        raise ZeroDivisionError("unprintable")


@needs_mosquitto
def test_an_exception_in_a_callback_is_told_and_ends_no_thread(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with mosquitto(tmp_path, "allow_anonymous true") as address, ends(address) as (coordinator, gateway):
        monkeypatch.setattr(coordinator.client, "prefix", Unprintable())
        gateway.send(0, [b"x"])
        with pytest.raises(RunError, match="could not be read"):
            receive(coordinator, 1)
        monkeypatch.setattr(coordinator.client, "prefix", "gossamer/a")
        gateway.send(1, [b"y"])
        assert receive(coordinator, 1) == [(1, b"y")]


@needs_mosquitto
def test_a_broker_that_stays_away_ends_the_run_which_can_be_resumed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(mqtt_client, "_BROKER_PATIENCE_S", 0.5)
    job = small_job(tmp_path)
    with ExitStack() as running:
        address = running.enter_context(mosquitto(tmp_path, "allow_anonymous true"))
        with pytest.raises(RunError, match="unreachable.*0.5 s.*--resume"):
            with MqttHost(job, tmp_path, str(address)) as place:
                place.start(0)
                place.round(0)
                running.close()
                place.round(1)
    expected = run(job, "numpy", tmp_path / "sim")
    with HostPlace(job, tmp_path) as place:
        assert place.start(1) == 1
        assert first_difference(expected[1:2], [place.round(1)]) is None


# --- brokers that cannot be used, told before anything begins ---------------------------------------------------------


@needs_mosquitto
@pytest.mark.parametrize("limit", ["message_size_limit 64", "max_packet_size 64"])
def test_a_broker_that_takes_no_frames_of_this_size(limit: str, tmp_path: Path, monkeypatch: Any) -> None:
    monkeypatch.setattr(mqtt_client, "_PROBE_S", 1.0)
    with mosquitto(tmp_path, "allow_anonymous true", limit) as address:
        with pytest.raises(RunError, match="100 bytes.*message_size_limit.*link.mtu"):
            Client(address, "a", "b", probe_bytes=100)


@needs_mosquitto
def test_topics_that_the_broker_does_not_allow(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(mqtt_client, "_PROBE_S", 1.0)
    (tmp_path / "acl").write_text("topic readwrite elsewhere/#\n")
    with mosquitto(tmp_path, "allow_anonymous true", f"acl_file {tmp_path}/acl") as address:
        with pytest.raises(RunError, match="its ACL must allow these topics"):
            Client(address, "a", "b", probe_bytes=100)


@needs_mosquitto
def test_users_and_passwords(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    passwords = tmp_path / "passwords"
    subprocess.run(["mosquitto_passwd", "-b", "-c", passwords, "ann", "secret"], check=True, capture_output=True)
    with mosquitto(tmp_path, "allow_anonymous false", f"password_file {passwords}") as plain:
        address = Address.parse(f"mqtt://ann@127.0.0.1:{plain.port}")
        monkeypatch.setenv(PASSWORD_VARIABLE, "secret")
        Client(address, "a", "b", probe_bytes=PROBE).close()
        monkeypatch.setenv(PASSWORD_VARIABLE, "wrong")
        with pytest.raises(RunError, match="Not authorized.*user") as caught:
            Client(address, "a", "b", probe_bytes=PROBE)
        assert "wrong" not in str(caught.value) and "secret" not in repr(address)
        (tmp_path / "file").write_text("secret\n")
        monkeypatch.setenv(PASSWORD_FILE_VARIABLE, str(tmp_path / "file"))
        Client(address, "a", "b", probe_bytes=PROBE).close()
        monkeypatch.setenv(PASSWORD_FILE_VARIABLE, str(tmp_path / "none"))
        with pytest.raises(RunError, match="the password cannot be read"):
            Client(address, "a", "b", probe_bytes=PROBE)


@needs_mosquitto
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")  # paho leaves a refused socket open
def test_tls_with_a_certificate_of_ones_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    key, certificate = tmp_path / "key.pem", tmp_path / "cert.pem"
    words = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate]
    words += ["-days", "2", "-subj", "/CN=localhost", "-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run(words, check=True, capture_output=True)
    files = (f"certfile {certificate}", f"keyfile {key}")
    with mosquitto(tmp_path, "allow_anonymous true", *files) as plain:
        address = Address.parse(f"mqtts://127.0.0.1:{plain.port}")
        with pytest.raises(RunError, match="certificate is not trusted"):
            Client(address, "a", "b", probe_bytes=PROBE)
        monkeypatch.setenv(mqtt.CA_FILE_VARIABLE, str(certificate))
        Client(address, "a", "b", probe_bytes=PROBE).close()
        monkeypatch.setenv(mqtt.CA_FILE_VARIABLE, str(tmp_path / "none"))
        with pytest.raises(RunError, match="the certificates cannot be read"):
            Client(address, "a", "b", probe_bytes=PROBE)
    gc.collect()


def test_nobody_listens_there(tmp_path: Path) -> None:
    with pytest.raises(RunError, match=r"mqtt://127.0.0.1:\d+.*refused"):
        Client(Address("127.0.0.1", broker.free_port()), "a", "b", probe_bytes=PROBE)


def test_who_listens_there_is_no_broker() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.MonkeyPatch.context() as patch:
        patch.setattr(mqtt_client, "_CONNECT_S", 0.5)
        with pytest.raises(RunError, match="it does not answer"):
            Client(Address("127.0.0.1", silent.getsockname()[1]), "a", "b", probe_bytes=PROBE)


def test_a_broker_starts_for_a_user_without_a_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Containers often run as one."""
    monkeypatch.setattr("os.getuid", lambda: 54321)
    with LocalBroker(tmp_path / "log") as local:
        assert Path(f"/proc/{local.pid}").exists()


@needs_mosquitto
def test_a_port_that_somebody_takes_meanwhile(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    free = broker.free_port
    with socket.create_server(("127.0.0.1", 0)) as taken:
        ports = iter([taken.getsockname()[1], free()])
        monkeypatch.setattr(broker, "free_port", lambda: next(ports))
        with LocalBroker(tmp_path / "log") as local:
            assert local.address.port != taken.getsockname()[1]
            pid = local.pid
    assert not Path(f"/proc/{pid}").exists()


def test_a_broker_is_told_before_a_record_begins(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    example = Path(__file__).parents[2] / "examples" / "digits_gist.toml"
    address = f"mqtt://127.0.0.1:{broker.free_port()}"
    out = tmp_path / "run"
    code = main(["run", str(example), "--on", "emu", "--set", f"emu.broker={address}", "--out", str(out)])
    said = capsys.readouterr().err
    assert code == 2 and ("cannot be reached" in said or "toolchain" in said) and not out.exists()


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("http://a", "not a broker address"),
        ("mqtt://", "not a broker address"),
        ("mqtt://ann:secret@a", PASSWORD_VARIABLE),
        ("mqtt://a/b", "must end after the port"),
        ("mqtt://a:99999", "range"),
        *((f"mqtt://{host}:1", "not a host name") for host in ("127.0.0..1", ".a", "a..b", "a.b..", ".", "a b", "a,b")),
        *(
            (f"mqtt://{host}", "not a host name")
            for host in ("127.0.0.256", "a" * 64, "a." * 126 + "aa", "a\0", "a\udcff")
        ),
        ("mqtt://bro\u200bker", "zero width space"),
        ("mqtt://ann\udcff@a", "user"),
    ],
)
def test_no_address(text: str, says: str) -> None:
    with pytest.raises(ValueError, match=says):
        Address.parse(text)


def test_addresses() -> None:
    assert Address.parse("mqtt://a") == Address("a", 1883)
    for host in ("my_broker-1.local.", "küche.example", "10.0.0.255", "a" * 63, "a." * 126 + "a"):
        assert Address.parse(f"mqtt://{host}").host == host
    assert Address.parse("mqtts://ann@a:99/") == Address("a", 99, True, "ann")
    assert str(Address.parse("mqtts://ann@[::1]")) == "mqtts://ann@[::1]:8883"
