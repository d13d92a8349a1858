"""A broker that refuses a client is reported as such, also when the client only connects again."""

import gc
import ssl
import subprocess
import time

import pytest

from gossamer.errors import RunError
from gossamer.link.mqtt import Client
from gossamer.link.mqtt_client import _tls_refusal
from gossamer.util.broker import CA_FILE_VARIABLE, PASSWORD_VARIABLE, Address
from tests.link.test_mqtt import mosquitto, needs_mosquitto

pytest.importorskip("paho.mqtt.client", reason="paho-mqtt is missing: pip install -e '.[emu]'")
pytestmark = [
    pytest.mark.long,
    needs_mosquitto,
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),  # paho leaves refused sockets open.
]


def settings(folder, name, password="secret"):
    """Return the lines of a broker with a certificate of its own, and with one user."""
    key, certificate, passwords = (folder / f"{name}.{kind}" for kind in ("key", "pem", "passwords"))
    words = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"]
    words += ["-keyout", key, "-out", certificate, "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run(words, check=True, capture_output=True)
    subprocess.run(["mosquitto_passwd", "-b", "-c", passwords, "ann", password], check=True, capture_output=True)
    return [f"certfile {certificate}", f"keyfile {key}", f"password_file {passwords}"]


@pytest.mark.parametrize(
    ("change", "words", "standing"),
    [
        ("password", "Not authorized.*password", False),
        ("certificate", "certificate is not trusted", True),
        ("client certificate", "requires a client certificate", False),
    ],
)
def test_a_broker_that_returns_with_other_settings(tmp_path, monkeypatch, change, words, standing):
    first, other = settings(tmp_path, "first"), settings(tmp_path, "other", "changed")
    second = {
        "password": [*first[:2], other[2]],
        "certificate": [*other[:2], first[2]],
        "client certificate": [*first, f"cafile {tmp_path / 'first.pem'}", "require_certificate true"],
    }[change]
    monkeypatch.setenv(PASSWORD_VARIABLE, "secret")
    monkeypatch.setenv(CA_FILE_VARIABLE, str(tmp_path / "first.pem"))
    with mosquitto(tmp_path, *first) as plain:
        address = Address.parse(f"mqtts://ann@127.0.0.1:{plain.port}")
        client = Client(address, "a", "b", probe_bytes=None, standing=standing)
    with mosquitto(tmp_path, *second, port=plain.port):
        deadline_s = time.monotonic() + 60  # Half of the wait for a broker that is away.
        with pytest.raises(RunError, match=words):
            while time.monotonic() < deadline_s:
                client.take(0.1)
        client.close()
        monkeypatch.setattr("gossamer.link.mqtt_client._CONNECT_S", 60.0)
        began_s = time.monotonic()
        with pytest.raises(RunError, match=words):
            Client(address, "a", "b", probe_bytes=None)
        assert time.monotonic() - began_s < 60  # It has not waited for an answer.
    del client
    gc.collect()


def test_a_connection_that_breaks_during_tls_is_no_refusal():
    assert _tls_refusal(ssl.SSLEOFError(), "a broker") is None
