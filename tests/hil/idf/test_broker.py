"""The broker of examples/broker: TLS, passwords and topics hold, and no secret is left anywhere."""

from __future__ import annotations

import shutil
import ssl
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.link.mqtt import Client
from gossamer.link.ports import free_port
from gossamer.util.broker import CA_FILE_VARIABLE, PASSWORD_FILE_VARIABLE, Address
from gossamer.util.keys import KEY_FILE_VARIABLE
from tests.hil.idf.nodes import boards
from tests.link.test_mqtt import MOSQUITTO, until
from tests.link_fakes import small_job
from tests.paho_client import listening

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(
        MOSQUITTO is None or not shutil.which("mosquitto_passwd") or not shutil.which("openssl"),
        reason="no mosquitto or openssl: apt-get install mosquitto openssl",
    ),
]
EXAMPLE = Path(__file__).parents[3] / "examples" / "broker"
NODES = 3


class Broker:
    """The example's broker: over TLS, and for clients that have none, over a second port with the same rules."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder / "broker"
        self.port, self.plain_port = free_port(), free_port()
        self.pid = 0  # once it runs
        self.log = folder / "mosquitto.log"
        subprocess.run([EXAMPLE / "prepare", self.folder, "127.0.0.1", str(NODES)], check=True, timeout=60)
        path = self.folder / "mosquitto.conf"
        lines = path.read_text().replace("listener 8883", f"listener {self.port} 127.0.0.1")
        path.write_text(f"{lines}\nlistener {self.plain_port} 127.0.0.1\nuser root\n")

    def secret(self, user: str) -> str:
        return (self.folder / "secrets" / user).read_text().strip()

    @property
    def secrets(self) -> list[str]:
        return [self.secret(user) for user in ("coordinator", "watcher", "homeassistant", *map(str, range(NODES)))]

    @contextmanager
    def client(
        self, user: str, password: str | None = None, topic: str = "gossamer/#"
    ) -> Iterator[tuple[Any, list[str]]]:
        from paho.mqtt import client as paho
        from paho.mqtt.enums import CallbackAPIVersion

        heard: list[str] = []
        client = paho.Client(CallbackAPIVersion.VERSION2)
        client.username_pw_set(user, password or self.secret(user))
        client.tls_set(ca_certs=str(self.folder / "ca.crt"), cert_reqs=ssl.CERT_REQUIRED)
        client.on_message = lambda client, userdata, message: heard.append(message.payload.decode())
        with listening(client, "127.0.0.1", self.port, topic):
            yield client, heard


@pytest.fixture
def broker(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Broker]:
    made = Broker(tmp_path)
    monkeypatch.setenv(CA_FILE_VARIABLE, str(made.folder / "ca.crt"))
    monkeypatch.setenv(PASSWORD_FILE_VARIABLE, str(made.folder / "secrets" / "coordinator"))
    command = [MOSQUITTO, "-c", made.folder / "mosquitto.conf"]
    with made.log.open("ab") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:  # type: ignore[list-item]
        try:
            made.pid = process.pid
            until(lambda: "running" in made.log.read_text())
            yield made
        finally:
            process.kill()


def test_patterns_are_such_as_mosquitto_2_1_takes() -> None:
    """Since 2.1 it refuses a pattern whose %u or %c shares a level with anything else."""
    lines = (EXAMPLE / "acl").read_text().splitlines()
    levels = [level for line in lines if line.startswith("pattern") for level in line.split()[2].split("/")]
    assert "%u" in levels and all(level in ("%u", "%c") for level in levels if "%" in level)


def test_everybody_may_what_the_list_says(broker: Broker) -> None:
    said = [
        ("coordinator", "gossamer/a/node/1/in"),
        ("1", "gossamer/a/node/1/out"),
        ("1", "gossamer/a/node/2/out"),
        ("1", "gossamer/a/node/1/in"),
        ("1", "gossamer/a/ctl/node-1"),
        ("1", "gossamer/a/ctl/coordinator"),
        ("watcher", "gossamer/a/node/1/out"),
        ("coordinator", "gossamer/a/node/2/metrics"),
        ("coordinator", "gossamer/a/ctl/coordinator"),
    ]
    with ExitStack() as stack:
        heard = {user: stack.enter_context(broker.client(user))[1] for user in ("coordinator", "watcher", "1")}
        for user, topic in said:
            with broker.client(user) as (client, _), suppress(RuntimeError):  # a broker may hang up on who may not
                client.publish(topic, f"{user} {topic}", 1).wait_for_publish(2)
        until(lambda: len(heard["coordinator"]) >= 5 and len(heard["1"]) >= 2)
        time.sleep(0.2)  # for what must not come
    assert heard["coordinator"] == [f"{said[at][0]} {said[at][1]}" for at in (0, 1, 4, 7, 8)]
    assert heard["watcher"] == ["coordinator gossamer/a/node/2/metrics", "coordinator gossamer/a/ctl/coordinator"]
    assert heard["1"] == ["coordinator gossamer/a/node/1/in", "coordinator gossamer/a/ctl/coordinator"]


def test_in_a_fleet_only_home_assistant_teaches_and_no_board_speaks_for_another(broker: Broker) -> None:
    refused = [("2", "here/1"), ("2", "tell/1"), ("2", "state/1"), ("2", "to/1/from/0"), ("2", "label/1")]
    refused += [("2", "do/1"), ("watcher", "label/1"), ("homeassistant", "here/1"), ("homeassistant", "do/1")]
    allowed = [("2", "to/1/from/2"), ("2", "to/0/from/2"), ("2", "tell/2"), ("2", "state/2")]
    refused.append(("2", "to/all/from/0"))
    allowed += [("homeassistant", "label/1"), ("coordinator", "do/1"), ("2", "to/all/from/2"), ("2", "here/2")]
    with ExitStack() as stack:
        users = ("coordinator", "watcher", "homeassistant", "1", "2")
        clients = {user: stack.enter_context(broker.client(user)) for user in users}
        for user, topic in (*refused, *allowed):
            with broker.client(user) as (client, _), suppress(RuntimeError):  # a broker may hang up on who may not
                client.publish(f"gossamer/a/{topic}", topic, 1).wait_for_publish(2)
        until(lambda: all("here/2" in heard for _, heard in clients.values()))
    assert clients["coordinator"][1] == [topic for _, topic in allowed]
    assert clients["1"][1] == ["to/1/from/2", "label/1", "do/1", "to/all/from/2", "here/2"]
    for_all = ["to/all/from/2", "here/2"]
    assert (clients["homeassistant"][1], clients["watcher"][1]) == (["state/2", *for_all], for_all)


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")  # paho leaves a refused socket open
def test_who_has_no_password_or_another_authority(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    address = Address.parse(f"mqtts://coordinator@127.0.0.1:{broker.port}")
    Client(address, "a", "b", probe_bytes=100).close()
    monkeypatch.setenv(PASSWORD_FILE_VARIABLE, str(broker.folder / "secrets" / "watcher"))
    with pytest.raises(RunError, match="refuses the connection: Not authorized"):
        Client(address, "a", "b", probe_bytes=100)
    monkeypatch.delenv(CA_FILE_VARIABLE)
    with pytest.raises(RunError, match=f"certificate is not trusted: .*set {CA_FILE_VARIABLE}"):
        Client(address, "a", "b", probe_bytes=100)
    with pytest.raises(RunError, match="expects TLS.*mqtts://"):
        Client(Address.parse(f"mqtt://127.0.0.1:{broker.port}"), "a", "b", probe_bytes=100)


def test_a_run_leaves_no_secret_behind(
    broker: Broker, mqtt_node: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    job = small_job(tmp_path, nodes=NODES)
    key = bytes(range(100, 132))
    (tmp_path / "run.key").write_text(key.hex())
    monkeypatch.setenv(KEY_FILE_VARIABLE, str(tmp_path / "run.key"))
    address = f"mqtts://coordinator@127.0.0.1:{broker.port}"
    options = {"hil.backend": "remote", "hil.broker": address, "hil.run": "secret-test"}
    words = [word for name, value in options.items() for word in ("--set", f"{name}={value}")]
    experiment = str(tmp_path / "small.toml")
    nodes = boards(tmp_path, mqtt_node, job, bytes(32))
    try:
        for board in nodes:
            user = str(board.node)
            uri = f"mqtt://127.0.0.1:{broker.plain_port}"
            board.tell(
                **{"wifi_ssid": "a network", "wifi_pass": "the word of the network", "broker_uri": uri},
                **{"mqtt_user": user, "mqtt_pass": broker.secret(user), "run": "secret-test", "run_key": key.hex()},
            )
            board.start()
        assert main(["run", experiment, "--on", "hil", "--out", str(tmp_path / "run"), *words]) == 0
        for board in nodes:
            assert board.process is not None and board.process.wait(20) == 42
    finally:
        for board in nodes:
            board.cut()
    assert main(["run", experiment, "--on", "sim", "--out", str(tmp_path / "sim")]) == 0
    assert main(["compare", str(tmp_path / "sim"), str(tmp_path / "run")]) == 0
    out, err = capfd.readouterr()
    texts = {"what was said": (out + err).encode(), "the broker's log": broker.log.read_bytes()}
    texts |= {f"board {board.node}": board.log.read_bytes() for board in nodes}
    texts |= {str(path): path.read_bytes() for path in (tmp_path / "run").rglob("*") if path.is_file()}
    assert len(texts) > 8 and all(
        b"password goes to the broker in the clear" in texts[f"board {n}"] for n in range(NODES)
    )
    for secret in (*broker.secrets, key.hex(), "the word of the network"):
        assert [name for name, text in texts.items() if secret.encode() in text] == []
    assert [name for name, text in texts.items() if key in text] == []
