"""The files for Docker, with a real daemon: what is sent to its builder, and the Compose file's containers.

Nothing is pulled: the containers' image has no file of its own, and is lent this machine's programs, read-only.
"""

from __future__ import annotations

import io
import os
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.record import read_run
from gossamer.results.comparison import compare
from gossamer.toolchain.installing import cache_folder
from gossamer.twin_emu.clusters import manifest
from gossamer.twin_emu.containers import docker as docker_module
from tests.conformance.random_experiments import RULES
from tests.emu.test_cluster import EXAMPLE, SETS, SMALL
from tests.link.test_mqtt import MOSQUITTO, needs_mosquitto

docker = pytest.importorskip("docker", reason="Docker's Python package is missing: pip install -e '.[emu]'")
pytestmark = [
    pytest.mark.long,
    pytest.mark.usefixtures("daemon"),
    # Docker's package leaves a socket open where no daemon answers.
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
]
OWN_RULES = [f"--set=policy.name={RULES}/one_peer.py:OnePeer", f"--set=schedule.policy={RULES}/patient.py:Patient"]
VIRTUAL = [
    f"--set={text}"
    for text in (
        "experiment.pace=free",
        "experiment.rounds=4",
        "emu.clock=modelled",
        "link.loss=0.1",
        "link.delay_ms=50",
        "radio.kind=wifi",
        "time.checkpoint_every=3",
    )
]
COMPOSE = shutil.which("docker-compose")
HOLLOW = "gossamer-test/hollow:1"
PROJECT = Path(__file__).parents[2]


@pytest.fixture
def client() -> Iterator[Any]:
    found = docker_module.connect()
    yield found
    found.close()


@pytest.mark.parametrize("kind", ["compose", "kubernetes"])
def test_no_key_is_in_what_the_image_is_built_from(tmp_path: Path, client: Any, kind: str) -> None:
    manifest.write(load_experiment(EXAMPLE, SMALL), kind, tmp_path / "cluster", "a")
    key = (tmp_path / "cluster" / "run.key").read_text().strip()
    (tmp_path / "Dockerfile").write_text("FROM scratch\nCOPY . /\n")  # all that the builder is given
    folder = str(tmp_path / "cluster")
    image, _ = client.images.build(path=folder, dockerfile=str(tmp_path / "Dockerfile"), rm=True)
    try:
        container = client.containers.create(image.id, ["none"])
        everything = io.BytesIO(b"".join(container.export()))
        container.remove()
    finally:
        client.images.remove(image.id)
    with tarfile.open(fileobj=everything) as archive:
        files = {entry.name: archive.extractfile(entry) for entry in archive if entry.isfile()}
        contents = {name: file.read() for name, file in files.items() if file is not None}
    assert {"requirements.txt", "code.tar.gz"} <= contents.keys()
    with tarfile.open(fileobj=io.BytesIO(contents["code.tar.gz"])) as archive:
        contents |= {entry.name: archive.extractfile(entry).read() for entry in archive if entry.isfile()}  # type: ignore[union-attr]
    assert "gossamer/cli/__init__.py" in contents and "firmware/node/gs_node.c" in contents
    assert [name for name, text in contents.items() if key.encode() in text or bytes.fromhex(key) in text] == []


@pytest.fixture
def hollow(client: Any) -> Iterator[str]:
    """Make an image of nothing but links to where this machine's programs will be."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name in ("bin", "lib", "lib64"):
            entry = tarfile.TarInfo(name)
            entry.type, entry.linkname = tarfile.SYMTYPE, f"usr/{name}"
            archive.addfile(entry)
    name, tag = HOLLOW.split(":")
    client.api.import_image_from_data(packed.getvalue(), repository=name, tag=tag)
    yield HOLLOW
    client.images.remove(HOLLOW, force=True)


def lent(services: dict[str, Any]) -> dict[str, Any]:
    """Return what makes services run the programs of this machine."""
    paths = {Path("/usr"), PROJECT, Path(sys.prefix), Path(sys.base_prefix), cache_folder().parents[1]}
    volumes = [f"{path}:{path}:ro" for path in sorted(paths)]
    environment = {"XDG_CACHE_HOME": str(cache_folder().parents[2]), "HOME": "/tmp", "PATH": "/usr/bin:/usr/sbin"}
    environment["PYTHONPATH"] = str(PROJECT)  # The installed package may be another checkout.
    environment["CC"] = "none"  # The image has no compiler.
    part = {"entrypoint": [sys.executable, "-m", "gossamer.cli"], "environment": environment}
    broker = {"entrypoint": [MOSQUITTO, "-c", "/mosquitto/config/mosquitto.conf"], "user": "1883:1883"}
    return {name: {"volumes": volumes, **(broker if name == "broker" else part)} for name in services}


def write_cluster(folder: Path, hollow: str, sets: list[str]) -> list[str]:
    """Write a cluster that runs this machine's programs, and return its Compose command."""
    assert main(["emu", "manifest", str(EXAMPLE), "compose", "-o", str(folder), "--image", hollow, *sets]) == 0
    for words in re.findall(r"&& python (-c .*) \\", (folder / "Dockerfile").read_text()):
        # The nodes' program, as an image has it: containers cannot build it.
        subprocess.run([sys.executable, *shlex.split(words)], cwd=folder, check=True)
    services = yaml.safe_load((folder / "compose.yaml").read_text())["services"]
    override = lent(services)
    override["broker"]["image"] = hollow
    (folder / "lent.yaml").write_text(yaml.safe_dump({"services": override}))
    return [str(COMPOSE), "-f", str(folder / "compose.yaml"), "-f", str(folder / "lent.yaml")]


@needs_mosquitto
@pytest.mark.usefixtures("chain")
@pytest.mark.skipif(COMPOSE is None, reason="no docker-compose: apt-get install docker-compose")
@pytest.mark.parametrize(
    "own",
    [
        VIRTUAL,
        pytest.param([], marks=pytest.mark.slow),
        pytest.param([*OWN_RULES, *VIRTUAL], marks=pytest.mark.slow),
        pytest.param(OWN_RULES, marks=pytest.mark.slow),
    ],
    ids=["virtual time", "built-in", "own rules in virtual time", "own rules"],
)
def test_the_compose_file_runs_to_the_bits_of_the_simulation(
    tmp_path: Path, client: Any, hollow: str, own: list[str]
) -> None:
    folder, sets = tmp_path / "cluster", [*SETS, *own]
    compose = write_cluster(folder, hollow, [*sets, "--group-size=3"])
    services = yaml.safe_load((folder / "compose.yaml").read_text())["services"]

    def do(*words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*compose, *words], capture_output=True, text=True, timeout=600)

    try:
        done = do("run", "--rm", "-T", "coordinator")
        assert done.returncode == 0, done.stdout + done.stderr + do("logs").stdout
        project = next(line for line in (folder / ".env").read_text().splitlines()).partition("=")[2]
        ours = client.containers.list(all=True, filters={"label": f"com.docker.compose.project={project}"})
        parts = {one.labels["com.docker.compose.service"]: one for one in ours}
        for name, one in parts.items():
            if name.startswith("node"):  # they end by themselves, a moment after the coordinator
                one.wait(timeout=120)
        do("stop")
        ended = {name: one.wait(timeout=120)["StatusCode"] for name, one in parts.items()}
        assert ended == dict.fromkeys(services.keys() - {"coordinator"}, 0)  # none had to be killed
    finally:
        do("down", "--remove-orphans", "--volumes")
    assert not client.containers.list(all=True, filters={"label": f"com.docker.compose.project={project}"})
    assert all(path.stat().st_uid == os.getuid() for path in (folder / "runs").rglob("*"))
    assert main(["run", str(EXAMPLE), "--on", "sim", "--out", str(tmp_path / "sim"), *sets]) == 0
    assert main(["compare", str(tmp_path / "sim"), str(folder / "runs" / "run")]) == 0
    assert compare([read_run(tmp_path / "sim"), read_run(folder / "runs" / "run")])[0].equal.all()
    assert read_run(folder / "runs" / "run").weights().tobytes() == read_run(tmp_path / "sim").weights().tobytes()
    if own is VIRTUAL:
        run = read_run(folder / "runs" / "run")
        assert run.cost is not None and run.cost.seconds == read_run(tmp_path / "sim").at_s.max()
        assert run.cost.seconds == pytest.approx(run.info["facts"]["virtual_s"], abs=1e-6)
    logs = sorted((folder / "runs" / "run" / "nodes").iterdir())
    assert len(logs) == 5 and all("stack: " in log.read_text() for log in logs)


@needs_mosquitto
@pytest.mark.slow
@pytest.mark.usefixtures("chain")
@pytest.mark.skipif(COMPOSE is None, reason="no docker-compose: apt-get install docker-compose")
@pytest.mark.parametrize("own", [[], VIRTUAL], ids=["lockstep", "virtual time"])
def test_a_killed_container_fails_the_job(tmp_path: Path, client: Any, hollow: str, own: list[str]) -> None:
    folder = tmp_path / "cluster"
    compose = write_cluster(folder, hollow, [*SETS, *own, "--set=experiment.rounds=16", "--set=emu.return_s=3"])
    record = folder / "runs" / "run"
    words = [*compose, "run", "--rm", "-T", "coordinator"]
    try:
        with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as job:
            rows = record / "metrics.jsonl"
            project = (folder / ".env").read_text().splitlines()[0].partition("=")[2]
            labels = [f"com.docker.compose.project={project}", "com.docker.compose.service=node1"]
            end_s = time.monotonic() + 600
            while not (rows.exists() and rows.stat().st_size) and job.poll() is None and time.monotonic() < end_s:
                time.sleep(0.02)
            (node,) = client.containers.list(filters={"label": labels})
            node.kill()
            said, _ = job.communicate(timeout=600)
    finally:
        subprocess.run([*compose, "down", "--volumes"], capture_output=True, timeout=600)
    assert "closed its line" in (record / "nodes" / "node-00001.log").read_text()
    if own:
        assert job.returncode == 2 and "node 1: it closed its line" in said, said
        assert main(["run", str(record), "--max-lost", "1"]) == 130
        return
    assert job.returncode == 3 and "failed: the run ended without node 1" in said, said
    assert main(["run", str(record), "--junit", str(tmp_path / "junit.xml")]) == 3
    assert "without node 1" in (junit := (tmp_path / "junit.xml").read_text()) and "closed its line" in junit
    assert main(["run", str(record), "--max-lost", "1"]) == 0
    assert main(["run", str(record), "--max-lost", "1", "--min-accuracy", "1"]) == 4
