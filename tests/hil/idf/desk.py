"""Boards for `run --on hil`: simulated bootloaders, behind which the ESP-IDF port starts from what was flashed.

The stand-in for idf.py puts the project's files into the application's image. A board compiles the port for this
machine as those files say.
"""

from __future__ import annotations

import json
import re
import socket
import struct
import subprocess
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path
from tempfile import mkdtemp
from types import SimpleNamespace
from typing import Any

import pytest

from gossamer.hil import usb
from gossamer.link.broker import LocalBroker
from gossamer.native import core_sources, executable, rules_file
from tests.fleet.flashing import NVS, PSRAM_CAP, Chip, install_idf, plugged
from tests.hil.idf.nodes import RESTARTED
from tests.hil.idf.project import SERIAL, STUBS, cipher_flags, command, sources

HOST = "192.168.1.10"  # The address of this machine in the simulated network; it leads to the test's own broker.
WIFI = "home"
PASSWORD = "correct horse"
_BUILDING = threading.Lock()


@cache
def _program(project: str, folder: Path) -> Path:
    files = json.loads(project)
    options = dict(re.findall(r"^CONFIG_(\w+)=(.*)", files["sdkconfig.defaults"], re.MULTILINE))
    variables = dict(re.findall(r"^set\((\w+) (.*)\)", files["CMakeLists.txt"], re.MULTILINE))
    changes = {name: value for name, value in options.items() if name.startswith("GOSSAMER_")}
    if "GOSSAMER_WAY_UART" in changes:
        changes |= SERIAL
    flags = ["-O0", "-ffp-contract=off", "-fno-math-errno", f"-DGS_LAYERS_ROOM={variables['GOSSAMER_LAYERS']}u"]
    paths = [*core_sources(), *sources(), *sorted(STUBS.glob("*.c"))]
    configured = Path(mkdtemp(dir=folder))
    _, *words = command(configured, changes, "cc", *flags, warnings=("-std=c11",))
    with (configured / "sdkconfig.h").open("a") as header:  # Flags would make the core compile again.
        if "SPIRAM" in options:
            header.write("#define CONFIG_SPIRAM 1\n")
        if "GOSSAMER_RULES" in variables:
            header.write("#define GS_HAS_RULES\n")
            paths.append(rules_file(files[variables["GOSSAMER_RULES"]]))
    return executable("desk-node", paths, [*words, "-pthread", "-lm", *cipher_flags(changes)])


class NodeChip(Chip):
    """A board that runs its program when it is reset, and keeps running without its cable."""

    def __init__(self, folder: Path, name: int, *, psram_mb: int = 0, has_bridge: bool = True) -> None:
        super().__init__(folder / f"port{name}", name)
        self.registers[PSRAM_CAP] = {0: 0, 8: 1, 2: 2}[psram_mb] << 3
        self.serial = f"bridge{name}" if has_bridge else self.mac.upper()
        self.said = ""
        self._has_bridge = has_bridge
        self._psram_mb = psram_mb
        self._folder = Path(mkdtemp(dir=folder))
        self._process: subprocess.Popen[bytes] | None = None
        self._has_power = False
        self._switch = threading.Lock()
        self._supply: threading.Thread | None = None

    @property
    def settings(self) -> dict[str, str]:
        """Read the strings on the first page of NVS, as ESP-IDF's "Non-Volatile Storage Library" describes it."""
        found = {}
        at = NVS + 64
        while self.flash[at] != 0xFF:
            kind, span, key, size = struct.unpack_from("<xBB5x16sH", self.flash, at)
            if kind == 0x21:
                found[key.rstrip(b"\0").decode()] = self.flash[at + 32 : at + 31 + size].decode()
            at += 32 * span
        return found

    def restart(self) -> None:
        self.switch_off()
        entries = struct.iter_unpack("<4xII16s4x", self.flash[0x8000:0x8C00].partition(b"\xff" * 32)[0])
        table = {name.rstrip(b"\0").decode(): (at, size) for at, size, name in entries}
        project = self.flash[table["factory"][0] :].partition(b"\xff")[0].decode()
        with _BUILDING:
            program = _program(project, self._folder.parent)
        environment = self._hardware(table)
        lines = []
        if "CONFIG_GOSSAMER_WAY_UART=y" in project:
            assert ("CONFIG_GOSSAMER_LINE_USB=y" in project) != self._has_bridge, "no cable leads to the node's line"
            self._ended.set()  # The bootloader leaves the line to the program.
            self.join()
            lines = [self.master]
            environment["STUB_LINE"] = str(self.master)

        self._has_power = True
        self._supply = threading.Thread(target=self._keep_running, args=(program, environment, lines))
        self._supply.start()

    def _keep_running(self, program: Path, environment: dict[str, str], lines: list[int]) -> None:
        while True:
            with self._switch:
                if not self._has_power:
                    return
                self._process = subprocess.Popen([program], env=environment, stderr=subprocess.PIPE, pass_fds=lines)
            with self._process as process:
                for line in process.stderr or ():
                    self._log(line)
            if process.returncode != RESTARTED or lines:
                return

    def switch_off(self) -> None:
        with self._switch:
            if self._process is not None:
                self._process.kill()
            self._has_power = False
        if self._supply is not None:
            self._supply.join()

    def _log(self, line: bytes) -> None:
        self.said += line.decode()
        if not self._ended.is_set():
            self._say(line.replace(b"(gossamer)", b"(0) gossamer:"))  # The stubs' log lacks ESP-IDF's timestamp.

    def _hardware(self, table: dict[str, tuple[int, int]]) -> dict[str, str]:
        """Write the flash in the forms that the stubs read, and return their environment."""
        settings = self.settings
        if "broker_uri" in settings:
            host, port = settings["broker_uri"].removeprefix("mqtt://").split(":")
            settings["broker_uri"] = "mqtt://{}:{}".format(*socket.getaddrinfo(host, int(port))[0][4])
        files = {
            "STUB_FLASH": bytes(self.flash),
            "STUB_NVS": "".join(f"{key},data,string,{value}\n" for key, value in settings.items()).encode(),
            "STUB_PARTITIONS": "".join(
                f"{name}, 0x40, 0x00, {at:#x}, {size:#x},\n" for name, (at, size) in table.items()
            ).encode(),
        }
        for name, contents in files.items():
            (self._folder / name).write_bytes(contents)
        around = {"STUB_PSRAM": str(self._psram_mb << 20), "STUB_SSID": WIFI, "STUB_WIFI_PASSWORD": PASSWORD}
        return around | {name: str(self._folder / name) for name in files}


class Desk:
    """A folder with an ESP-IDF, a broker at HOST, and USB ports that have only the test's boards."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder = folder
        self._stack = stack
        self._ports: list[SimpleNamespace] = []
        self.broker_port = stack.enter_context(LocalBroker(folder / "broker.log")).address.port
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        patch.chdir(folder)
        patch.setenv("IDF_PATH", str(install_idf(folder / "idf")))
        patch.setenv("XDG_STATE_HOME", str(folder / "state"))
        patch.setenv("GOSSAMER_WIFI_PASSWORD", PASSWORD)
        for name in "IDF_PYTHON_ENV_PATH", "GOSSAMER_KEY_FILE", "SDKCONFIG_DEFAULTS":
            patch.delenv(name, raising=False)
        patch.setattr("gossamer.hil.locks._shared_folder", lambda: folder / "locks")
        patch.setattr("gossamer.hil.idf.node_program.make_cache_folder", lambda error: folder / "cache")
        for module in "hil.idf.console", "fleet.hardware.console", "fleet.hardware.cable":
            patch.setattr(f"gossamer.{module}.START_S", 240.0)  # A board compiles its program first.
        patch.setattr(usb, "_list_ports", lambda: self._ports)
        patch.setattr(socket, "getaddrinfo", self._look_up)

    def _look_up(self, host: str, port: int, *more: object) -> list[Any]:
        if (host, port) != (HOST, 1883):
            raise socket.gaierror("not in the simulated network")
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", self.broker_port))]

    def chip(self, name: int, *, psram_mb: int = 0, has_bridge: bool = True) -> NodeChip:
        chip = NodeChip(self._folder, name, psram_mb=psram_mb, has_bridge=has_bridge)
        self._stack.callback(chip.switch_off)
        return chip

    @contextmanager
    def plugged(self, *chips: NodeChip) -> Iterator[None]:
        self._ports = [
            SimpleNamespace(device=str(chip.path), serial_number=chip.serial, location="", vid=0x303A) for chip in chips
        ]
        with plugged(*chips):
            yield
        self._ports = []


@pytest.fixture
def desk(tmp_path: Path) -> Iterator[Desk]:
    pytest.importorskip("paho.mqtt", reason="paho-mqtt is missing: pip install -e '.[emu]'")
    with ExitStack() as stack:
        yield Desk(tmp_path, stack)
