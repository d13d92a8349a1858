"""Neither a cluster's broker nor the connections to its gateway show samples, weights or secrets (SPEC.md 9.7)."""

import os
import socket
import threading
from contextlib import ExitStack, closing, contextmanager, suppress

import pytest

from gossamer.errors import RunError
from gossamer.link.cipher import LinkCipher
from gossamer.link.ports import free_port
from gossamer.link.remote_place import RemotePlace
from gossamer.spec.wire import CobsStream
from gossamer.twin_emu.clusters.encrypted_line import EncryptedLine
from gossamer.twin_emu.clusters.gateway import Door, _let_in, _RemoteLines
from gossamer.util.keys import KEY_FILE_VARIABLE
from tests.emu.test_cluster import hello, part
from tests.link.eavesdropping import ROUNDS, assert_only_the_key_reveals, exposed, known_job, sent_in
from tests.link.encrypted import data_of, record
from tests.link.test_encryption import OTHER_KEY, overheard
from tests.link.test_mqtt import needs_mosquitto, until
from tests.link.test_mqtt_batches import connect
from tests.link_fakes import KEY
from tests.messages import mentions


def frames_in(streams):
    return [frame for stream in streams for frame in CobsStream(1024).feed(bytes(stream))]


@contextmanager
def tapped(port):
    """Forward connections to a local port. Yield the port that leads there, and the bytes of each direction."""
    traffic = []

    def carry(source, sink):
        traffic.append(copy := bytearray())
        with suppress(OSError):
            while data := source.recv(1 << 16):
                copy += data
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    def accept():
        with suppress(OSError):
            while True:
                near = sockets.enter_context(listener.accept()[0])
                far = sockets.enter_context(socket.create_connection(("127.0.0.1", port)))
                for pair in (near, far), (far, near):
                    threading.Thread(target=carry, args=pair, daemon=True).start()

    with ExitStack() as sockets, socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield listener.getsockname()[1], traffic
        listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.long
@needs_mosquitto
@pytest.mark.usefixtures("chain")
@pytest.mark.parametrize(("kind", "batches"), [("private", True), ("free", True), ("untagged", False)])
def test_listeners_in_a_cluster_need_the_key(kind, batches, tmp_path, monkeypatch):
    (tmp_path / "run.key").write_text(KEY.hex())
    monkeypatch.setenv(KEY_FILE_VARIABLE, str(tmp_path / "run.key"))
    file, port = str(tmp_path / "small.toml"), free_port()
    with overheard(tmp_path) as (address, heard), tapped(port) as (tap, lines), ExitStack() as parts:
        job = known_job(tmp_path, kind, emu={"backend": "remote", "broker": str(address), "run": "r"})
        options = [f"--listen=127.0.0.1:{port}", f"--logs={tmp_path / 'logs'}", *(["--batch"] if batches else [])]
        parts.enter_context(part(tmp_path, "gateway", "gateway", file, *options))
        until(lambda: "nodes connect" in (tmp_path / "gateway.log").read_text(), 120)
        parts.enter_context(part(tmp_path, "node", "node", file, "--node=0-2", f"--gateway=127.0.0.1:{tap}"))
        with RemotePlace(job, tmp_path, job.experiment.emu, KEY) as place:
            for number in range(place.start(0), ROUNDS):
                place.round(number)
    assert_only_the_key_reveals(job, kind, heard)
    assert any(topic.endswith("all/in") for topic, _ in heard) == batches
    assert exposed(job, [*lines, *frames_in(lines)]) == set()
    assert exposed(job, frames_in(data_of(bytes(line)) for line in lines)) == sent_in(kind)


def test_a_line_carries_more_than_its_socket_holds():
    ours, theirs = socket.socketpair()
    data, records = os.urandom(1_000_003), b""
    unsent, waits = bytearray(data), 0
    with closing(EncryptedLine(ours, LinkCipher(KEY))) as line, theirs:
        ours.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 5000)
        line.setblocking(False)
        while unsent:
            try:
                del unsent[: line.send(unsent)]
            except BlockingIOError:
                waits += 1
                records += theirs.recv(1 << 16)
        ours.shutdown(socket.SHUT_WR)
        while rest := theirs.recv(1 << 16):
            records += rest
    assert data_of(records) == data and waits > 10


@pytest.mark.parametrize("bad", [record(b"three", OTHER_KEY), b"\x80" + record(b"three")[1:]], ids=["key", "mark"])
def test_a_line_gives_whole_records_and_ends_at_a_false_one(bad):
    ours, theirs = socket.socketpair()
    with closing(EncryptedLine(ours, LinkCipher(KEY))) as line, theirs:
        records = record(b"one") + record(b"two")
        for byte in records[:33]:
            theirs.sendall(bytes([byte]))
            with pytest.raises(BlockingIOError):
                line.recv(100)
        theirs.sendall(records[33:])
        assert line.recv(100) == b"onetwo"
        theirs.sendall(bad)
        with pytest.raises(ConnectionError):
            line.recv(100)


def test_nodes_that_do_not_encrypt_or_have_another_key_are_named(tmp_path):
    carrier, _, end = connect(True)
    told, lines = [], _RemoteLines()
    with closing(Door("127.0.0.1", 0, 300, 4, KEY, lambda: None, told.append)) as door:
        for count, words in enumerate((record(hello(1), OTHER_KEY), record(hello(1), OTHER_KEY), hello(2)), 1):
            with socket.create_connection(("127.0.0.1", door.port)) as line:
                line.sendall(words)
                assert line.recv(1) == b"" and door.refused == count
        _let_in(door, lines, type("Gateway", (), {"end": end}), 300, tmp_path, told.append)
    other_key, unencrypted = told
    assert mentions(other_key, "different run key") and mentions(unencrypted, "node 2", "does not encrypt")
    with pytest.raises(RunError, match="node 2 runs .* does not encrypt"):
        carrier.receive(1)
    assert not list(lines)
