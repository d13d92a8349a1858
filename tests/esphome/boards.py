"""Build ESPHome's programs for the platform `host` without PlatformIO, and run them on loopback."""

from __future__ import annotations

import configparser
import hashlib
import json
import os
import re
import shutil
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from gossamer.native import Inputs
from tests.esphome.conftest import COMPONENTS, KEY, PYTHON, esphome

HERE = Path(__file__).parent
PATIENCE_S = 90
_PASSED = "The time has passed"  # The action run_for of host.yaml logs this.
CXX = ("g++", "-std=gnu++20")


def build(folder: Path, block: dict, python: Path = PYTHON, on_guess: str = "") -> Path:
    """Compile host.yaml with a block `gossamer:` and further actions. Builds in one folder share their objects."""
    config = {
        "substitutions": {"components": str(COMPONENTS), "test_components": str(HERE / "components")},
        "gossamer": {"id": "fleet", "key": KEY, "journal": True, **block},
    }
    heard = "  on_guess:\n    - lambda: id(heard).publish_state(x);\n"
    options = "".join(f"  {name}: {json.dumps(value)}\n" for name, value in config["gossamer"].items())
    text = f"substitutions: {json.dumps(config['substitutions'])}\ngossamer:\n{options}{heard}{on_guess}"
    if "microphone" in block:
        text += f"packages: [!include {json.dumps(str(HERE / 'listening.yaml'))}]\n"
    if "accelerometer" in block:
        text += f"packages: [!include {json.dumps(str(HERE / 'shaken.yaml'))}]\n"
    text += (HERE / "host.yaml").read_text()
    project = folder / ".esphome" / "build" / "board"

    def generate(*options: str) -> subprocess.CompletedProcess:
        """Accept what a board of the folder's previous build would lose."""
        (folder / "board.yaml").write_text(text)
        done = esphome("compile", *options, "board.yaml", cwd=folder, python=python)
        if done.returncode == 0 or not (line := re.search(r"`(accept_loss: \S+)`", done.stdout)):
            return done
        (folder / "board.yaml").write_text(text.replace("\ngossamer:\n", f"\ngossamer:\n  {line[1]}\n"))
        return esphome("compile", *options, "board.yaml", cwd=folder, python=python)

    if python != PYTHON:  # the newest ESPHome compiles for `host` without PlatformIO itself
        done = generate()
        assert done.returncode == 0 and not re.search(r"gossamer\S+ warning:", done.stdout), done.stdout
        (program,) = project.glob(".*/board/program")
        shutil.copy(program, project)
        return project
    done = generate("--only-generate")
    assert done.returncode == 0, done.stdout
    settings = configparser.ConfigParser()
    settings.read(project / "platformio.ini")
    flags = settings["env:board"]["build_flags"].split()
    compiling = [flag for flag in flags if not flag.startswith(("-l", "-std"))] + ["-Isrc"]
    defines = (project / "src/esphome/core/defines.h").read_bytes()

    def make(target: Path, *command: str | Path) -> Path:
        if not target.exists():
            # The boards of other tests may be running in real time.
            done = subprocess.run(["nice", *command, *compiling, "-o", target], cwd=project, capture_output=True)
            assert done.returncode == 0, done.stderr.decode()[:4000]
        return target

    # Reading the common headers takes three quarters of the time of ESPHome's own files, so they are precompiled.
    # Our files and main.cpp are compiled without them, and must include what they use.
    header = folder / f"{hashlib.sha256(defines).hexdigest()[:16]}.h"
    header.write_text('#include "esphome/core/application.h"\n')
    make(header.with_suffix(".h.gch"), *CXX, "-xc++-header", header)

    inputs = Inputs(compiling, [project / "src"])

    def compiled(source: Path) -> Path:
        read = inputs.digest(source).encode() if source.suffix == ".c" else defines + source.read_bytes()
        target = folder / f"{hashlib.sha256(read).hexdigest()[:16]}.o"
        command = ["gcc", "-O1"] if source.suffix == ".c" else [*CXX]
        if "gossamer" in source.parent.name:
            command += ["-Wall", "-Werror"]
        elif source.suffix == ".cpp" and source.name != "main.cpp":
            command += ["-include", str(header)]
        return make(target, *command, "-c", source)

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        objects = list(pool.map(compiled, [*project.glob("src/**/*.c"), *project.glob("src/**/*.cpp")]))
    libraries = [flag for flag in flags if flag.startswith(("-l", "-pthread"))]
    subprocess.run(["g++", *objects, *libraries, "-o", project / "program"], check=True)
    return project


def free_port(kind=socket.SOCK_STREAM) -> int:
    with socket.socket(type=kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Board:
    """A running program, with a client of its native API. `states` has the newest state of each entity."""

    def __init__(self, project: Path, home: Path, udp_port: int, number: int | None):
        self.home, self.states, self.history = home, {}, []
        home.mkdir(exist_ok=True)
        port = str(free_port())
        environment = {"HOME": str(home), "API_PORT": port, "UDP_PORT": str(udp_port)}
        environment |= {} if number is None else {"BOARD": str(number)}
        with (home / "log").open("w") as log:
            command = ["stdbuf", "-oL", project / "program"]
            self._program = subprocess.Popen(command, env=os.environ | environment, stdout=log, stderr=log)
        command = [PYTHON, HERE / "home_assistant.py", port]
        self._client = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self._listener = threading.Thread(target=self._listen)
        self._listener.start()

    def _listen(self):
        for name, value in map(json.loads, self._client.stdout):
            self.history.append((name, value))
            self.states[name] = value

    @property
    def log(self) -> str:
        return (self.home / "log").read_text()

    def values(self, entity: str) -> list:
        return [value for name, value in self.history if name == entity]

    def press(self, button: str):
        print(json.dumps([button]), file=self._client.stdin)

    def call(self, action: str, **data):
        print(json.dumps([action, data]), file=self._client.stdin)

    def wait(self, holds, patience_s=PATIENCE_S):
        end = time.monotonic() + patience_s
        while not holds():
            assert time.monotonic() < end and self._program.poll() is None, f"{self.states}\n{self.log}"
            time.sleep(0.02)

    def wait_for(self, entity: str, value):
        self.wait(lambda: self.states.get(entity) == value)

    def run_for(self, seconds: float):
        """Wait until the board has taken all earlier calls, and has then sensed for so long by its clock."""
        had = self.log.count(_PASSED)
        self.call("run_for", ms=round(1000 * seconds))
        self.wait(lambda: self.log.count(_PASSED) > had)

    def cut_power(self):
        for process in (self._program, self._client):
            process.kill()
            process.wait()
        self._listener.join()
        self._client.stdin.close()
        self._client.stdout.close()
