"""The end of the tutorial on algorithms works as printed, in Docker and on simulated boards at a real broker."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.link.mqtt import Client
from gossamer.link.ports import free_port
from gossamer.util.broker import PASSWORD_VARIABLE, Address
from tests.docs.tutorials import AS_FLEET, BLOCK, ON_HARDWARE, TUTORIALS, check_output
from tests.hil.idf.desk import HOST, Desk, desk  # noqa: F401
from tests.link.test_mqtt import MOSQUITTO, needs_mosquitto


@contextmanager
def printed_broker(page: str, port: int) -> Iterator[None]:
    """Run the script that the page gives to the broker's container, on this machine and for local clients only."""
    (script,) = re.findall(r"eclipse-mosquitto:2 sh -c '(.*?)'", page, re.DOTALL)
    script = script.replace("listener 1883", rf"listener {port} 127.0.0.1\nuser root")
    path = f"{os.environ['PATH']}:{Path(str(MOSQUITTO)).parent}"
    with subprocess.Popen(["sh", "-c", script], env=os.environ | {"PATH": path}) as broker:
        try:
            Client(Address(HOST, 1883, user="gossamer"), "a", "b", probe_bytes=None, wait_s=20).close()
            with pytest.raises(RunError, match="Not authorized"):
                Client(Address(HOST, 1883), "a", "b", probe_bytes=None)
            yield
        finally:
            broker.kill()


@pytest.mark.long
@needs_mosquitto
@pytest.mark.usefixtures("chain", "daemon")
def test_one_file_from_simulation_to_boards(
    desk: Desk,  # noqa: F811
    capfd: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv(PASSWORD_VARIABLE, "0123456789abcdef" * 2)
    desk.broker_port = free_port()
    page = (TUTORIALS / "test-an-algorithm.md").read_text("utf-8")
    for _, name, _, text in BLOCK.findall(page):
        if name:
            Path(name).write_text(text)
    on_hardware = page.partition(ON_HARDWARE)[2].partition(AS_FLEET)[0]
    blocks = [text for _, _, language, text in BLOCK.findall(on_hardware) if language == "console"]
    with printed_broker(page, desk.broker_port), desk.plugged(desk.chip(1), desk.chip(2), desk.chip(3)):
        for step in re.split(r"^\$ gossamer ", "".join(blocks), flags=re.MULTILINE)[1:]:
            command, *shown = step.splitlines()
            status = main(shlex.split(command))
            output = "".join(capfd.readouterr())
            assert status == 0, output
            check_output(command, shown, output)
    assert {path.name for path in Path("runs").iterdir()} >= {"sim", "docker", "boards"}
