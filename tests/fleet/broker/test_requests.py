"""A request from the live page reaches the broker at once or never, and the page and the log say which."""

import os
import socket
import threading
import time
from contextlib import closing, suppress
from types import SimpleNamespace

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.broker import watch
from gossamer.fleet.broker.at_broker import FleetBroker
from gossamer.fleet.broker.status import requests_of
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.protocol.owner import Here
from gossamer.link.mqtt import Client
from gossamer.link.mqtt_client import Delivery
from gossamer.live import LiveRun
from gossamer.record import RunReader, read_events
from tests.fleet.sensors import KEY, write_fleet
from tests.link.test_mqtt import mosquitto, needs_mosquitto, until, watching
from tests.link.test_mqtt_faults import Cable
from tests.messages import mentions
from tests.paho_client import listening

pytestmark = [pytest.mark.long, pytest.mark.realtime]


class StallingCable(Cable):
    """A connection that falls silent without closing, from the first bytes that contain `stalls_at`.

    Like a kernel, it delivers the waiting bytes later, unless their sender has reset the connection.
    """

    def __init__(self, address):
        self.stalls_at = None
        self.is_open = threading.Event()
        self.is_open.set()
        super().__init__(address)

    def _carry(self, source, sink):
        with suppress(OSError):
            while data := source.recv(1000):
                if self.stalls_at is not None and self.stalls_at in data:
                    self.is_open.clear()
                if not self.is_open.is_set():
                    self.is_open.wait()
                    if source.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                        return
                sink.sendall(data)

    def mend(self):
        self.stalls_at = None
        self.is_open.set()


@pytest.fixture(scope="module")
def built(tmp_path_factory):
    folder = tmp_path_factory.mktemp("requests")
    file = write_fleet(folder / "fleet", 12, ())
    assert main(["fleet", "build", str(file), "--set", "fleet.home=teach", "-o", str(folder / "out")]) == 0
    return FleetFolder.read(folder / "out")


@pytest.fixture
def watcher(built, tmp_path):
    with watch.watching(built, KEY, tmp_path / "watch", "watch") as watcher:
        watcher.statuses.offers = requests_of(built.fleet)
        for board in (0, 1):
            watcher.there[board] = Here(1, 0, 0, 0, 0, 0, b"")
            watcher._heard_ms[board] = round(1000 * time.time())
        watcher.statuses.take(0, watch.Status(), "")
        watcher.statuses.write(at_once=True)
        yield watcher


@pytest.fixture
def desk(watcher, tmp_path):
    """Watch through a cable. `heard` has what a board's subscription gets."""
    with (
        mosquitto(tmp_path, "allow_anonymous true") as address,
        watching(address, "gossamer/f/label/+") as (_, heard),
        closing(StallingCable(address)) as cable,
        closing(FleetBroker(str(cable.address), "f")) as broker,
    ):

        def watch_until(is_done):
            end_s = time.monotonic() + 30
            broker.watch(watcher, lambda: is_done() or time.monotonic() > end_s, lambda _: None)
            assert is_done()

        yield SimpleNamespace(cable=cable, heard=heard, watch_until=watch_until, client=broker._client)
        cable.mend()


def page(watcher):
    return LiveRun(RunReader(watcher.recorder.folder))


def logged(watcher):
    return [str(event) for event in read_events(watcher.recorder.folder) if "request" in str(event.values())]


def assert_only_a_new_request_arrives(desk, watcher):
    count = len(logged(watcher))
    assert page(watcher).request(1, "undo")
    desk.watch_until(lambda: len(logged(watcher)) > count)
    until(lambda: desk.heard)
    assert desk.heard == [("gossamer/f/label/1", b"undo")]
    assert mentions(logged(watcher)[-1], "board 1", "Undo", "reached the broker")


@needs_mosquitto
@pytest.mark.parametrize(
    ("stalls_at", "words"),
    [(b"MQTT", "dropped, because the broker is unreachable"), (b"label/0", "dropped, unless")],
    ids=["before the press", "while it is sent"],
)
def test_a_connection_that_falls_silent_delivers_nothing_later(desk, watcher, monkeypatch, stalls_at, words):
    desk.cable.stalls_at = stalls_at

    def press_once_and_wait():
        if not presses:
            presses.append(page(watcher).request(0, "undo"))
        return logged(watcher)

    presses, body = [], page(watcher).body()
    with monkeypatch.context() as patch:
        patch.setattr(watch, "_SEND_WITHIN_S", 1.5)
        desk.watch_until(press_once_and_wait)
    (line,) = logged(watcher)
    assert mentions(line, "board 0", "Undo", words) and words not in body
    assert mentions(page(watcher).body(), 'class="note request"', "board 0", words, "</p>")
    desk.cable.mend()
    assert_only_a_new_request_arrives(desk, watcher)


@needs_mosquitto
def test_the_page_refuses_a_press_while_the_broker_is_away(desk, watcher):
    def cut_once_and_wait():
        if desk.cable.stalls_at is None:
            desk.cable.stalls_at = b"MQTT"
            desk.cable.cut()
        return watcher.statuses.is_broker_away

    desk.watch_until(cut_once_and_wait)
    watcher.statuses.write(at_once=True)
    with pytest.raises(RunError, match=r"unreachable.*dropped"):
        page(watcher).request(0, "undo")
    desk.cable.mend()
    until(lambda: desk.client.away_since_s is None)  # The watcher finds the request when it could send it.
    desk.watch_until(lambda: logged(watcher))
    assert mentions(logged(watcher), "board 0", "dropped", "unreachable")
    assert_only_a_new_request_arrives(desk, watcher)


@pytest.mark.parametrize(
    ("case", "words"),
    [("old", "within 8 s"), ("future", "within 8 s"), ("gone", "offline"), ("doubted", "offline")],
)
def test_a_stale_request_or_one_for_an_absent_board_is_dropped(watcher, case, words):
    assert page(watcher).request(0, "undo")
    (path,) = (watcher.recorder.folder / "requests").iterdir()
    pressed_s = time.time() + {"old": -9, "future": 600}.get(case, 0)
    os.utime(path, (pressed_s, pressed_s))
    if case == "gone":
        watcher.lose(0)
    elif case == "doubted":
        watcher.doubt(0, 0)
    watcher.forward_requests(lambda *_: pytest.fail("it was sent"))
    assert mentions(logged(watcher), "dropped", words)


def test_the_deadline_counts_from_the_press(watcher):
    assert page(watcher).request(1, "undo")
    (path,) = (watcher.recorder.folder / "requests").iterdir()
    pressed_s, sent = round(time.time()) - 2, []
    os.utime(path, (pressed_s, pressed_s))
    watcher.forward_requests(lambda *message: sent.append(message) or Delivery.ACCEPTED)
    assert sent == [("label/1", b"undo", pressed_s + 8)]


@needs_mosquitto
def test_the_broker_queues_nothing_for_an_absent_subscriber(tmp_path):
    from paho.mqtt import client as paho

    heard = []

    def board():
        client = paho.Client(paho.CallbackAPIVersion.VERSION2, "board", clean_session=False)
        client.on_message = lambda client, userdata, message: heard.append(message.payload)
        return client

    with (
        mosquitto(tmp_path, "allow_anonymous true") as address,
        closing(Client(address, "f", "owner", probe_bytes=None)) as owner,
    ):
        with listening(board(), address.host, address.port, "gossamer/f/label/0"):
            pass
        assert owner.publish_by("label/0", b"missed", time.time() + 20) is Delivery.ACCEPTED
        with listening(board(), address.host, address.port, "gossamer/f/label/0"):
            assert owner.publish_by("label/0", b"too late", time.time() - 1) is Delivery.DROPPED
            assert owner.publish_by("label/0", b"now", time.time() + 20) is Delivery.ACCEPTED
            until(lambda: heard)
    assert heard == [b"now"]
    assert owner.publish_by("label/0", b"no broker", time.time() + 20) is Delivery.DROPPED
    with mosquitto(tmp_path, "allow_anonymous false", port=address.port):
        assert owner.publish_by("label/0", b"no login", time.time() + 20) is Delivery.DROPPED
