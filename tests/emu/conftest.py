from __future__ import annotations

import gc
import os
import shutil
import subprocess
import time
import warnings
from collections.abc import Iterator
from pathlib import Path

import pytest

from gossamer import toolchain
from gossamer.errors import RunError
from gossamer.native import FIRMWARE
from gossamer.toolchain import Toolchain, ToolchainError
from gossamer.twin_emu.clusters.manifest_image import CODE, write_code
from gossamer.twin_emu.containers import docker
from gossamer.twin_emu.firmware import RUN_TIME
from tests.emu import on_chip

__all__ = ["BARE", "PORT", "RUN_TIME"]

PORT = FIRMWARE / "port" / "xtensa_qemu"
START_S = 60.0  # of a Docker daemon
BARE = FIRMWARE / "port" / "bare"


@pytest.fixture(scope="session")
def chain() -> Toolchain:
    """Return the compiler; installs it, and the emulator, where that is possible."""
    try:
        toolchain.install()
        return toolchain.find()
    except ToolchainError as missing:
        pytest.skip(str(missing))


@pytest.fixture(autouse=True)
def sweeps_on_the_cycle_model(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run the `slow` cases of a sweep on the cycle model, which is many times faster. Its first case runs on QEMU."""
    monkeypatch.setattr(on_chip, "MODELLED", request.node.get_closest_marker("slow") is not None)


@pytest.fixture(scope="package", autouse=True)
def code_packed_once(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Pack the code once for all clusters, since that takes a second and the code does not change."""
    packed = tmp_path_factory.mktemp("packed") / CODE

    def copy_code(path: Path) -> None:
        if not packed.exists():
            write_code(packed)
        shutil.copyfile(packed, path)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("gossamer.twin_emu.clusters.manifest.write_code", copy_code)
        yield


def _fault() -> str:
    """Say why Docker does not answer; nothing if it does."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", ResourceWarning)  # its library leaves sockets open where nobody answers
        try:
            docker.connect().close()
        except RunError as error:
            return str(error)
        finally:
            gc.collect()
    return ""


@pytest.fixture(scope="package")
def daemon(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Use the Docker daemon that there is, or start one for as long as the tests take."""
    missing = _fault()
    if not missing:
        yield
        return
    if os.getuid() or shutil.which("dockerd") is None:
        pytest.skip(missing)
    folder = tmp_path_factory.mktemp("dockerd")
    address = f"unix://{folder}/docker.sock"
    options = [f"--{kind}-root={folder / kind}" for kind in ("data", "exec")]
    options += [f"--pidfile={folder}/pid", "--iptables=false", "--bridge=none"]
    with pytest.MonkeyPatch.context() as patch, (folder / "log").open("wb") as log:
        patch.setenv("DOCKER_HOST", address)
        # In a network of its own: this machine's firewall may drop what passes between containers.
        process = subprocess.Popen(["unshare", "--net", "dockerd", "-H", address, *options], stdout=log, stderr=log)
        try:
            end_s = time.monotonic() + START_S
            while time.monotonic() < end_s and process.poll() is None:
                if not _fault():
                    break
                time.sleep(0.2)
            else:
                pytest.skip(f"dockerd does not start here: {(folder / 'log').read_text('utf-8', 'replace')[-300:]}")
            yield
        finally:
            process.terminate()
            process.wait()
