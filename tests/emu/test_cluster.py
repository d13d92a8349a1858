"""Nodes on other machines: here all on this one, but each part a process of its own, as its manifest would start it."""

from __future__ import annotations

import ast
import importlib
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pydantic
import pytest
import yaml

from gossamer.cli import main
from gossamer.cli._run import Ending, RunRequest
from gossamer.cli.emu_commands import ending_on_signals, parse_nodes, split_address
from gossamer.cli.options import INTERRUPTED_EXIT
from gossamer.errors import GossamerError, RunError
from gossamer.experiment import load_experiment
from gossamer.link.lines import Line
from gossamer.link.ports import free_port
from gossamer.preparing import prepare
from gossamer.record import different_keys, read_events
from gossamer.spec.constants import COORDINATOR, MessageType
from gossamer.spec.wire import Frame, cobs_encode, pack_frame
from gossamer.twin_emu.clusters import manifest, remote_nodes
from gossamer.twin_emu.clusters.gateway import Door
from gossamer.twin_emu.clusters.remote_nodes import run_nodes
from gossamer.util.keys import KEY_FILE_VARIABLE, given_key
from tests.conformance.random_experiments import RULES
from tests.link.encrypted import record
from tests.link.test_mqtt import mosquitto, needs_mosquitto, until

EXAMPLE = Path(__file__).parents[2] / "examples" / "digits_gist.toml"
KINDS = {"compose": "compose.yaml", "swarm": "stack.yaml", "kubernetes": "cluster.yaml"}
ROUNDS = 12
SMALL = ["experiment.nodes=5", f"experiment.rounds={ROUNDS}", "topology.kind=ring", "data.test_max=40"]
SETS = [word for text in SMALL for word in ("--set", text)]
KEY = bytes(range(32))


# --- all parts together -----------------------------------------------------------------------------------------------


@contextmanager
def part(folder: Path, name: str, *words: str) -> Iterator[subprocess.Popen[bytes]]:
    """Run a part of a cluster."""
    with (folder / f"{name}.log").open("wb") as log:
        process = subprocess.Popen([sys.executable, "-m", "gossamer.cli", "emu", *words], stdout=log, stderr=log)
    try:
        yield process
    finally:
        process.terminate()
        process.wait()


@pytest.mark.long
@needs_mosquitto
@pytest.mark.usefixtures("chain")
@pytest.mark.slow(after=1)
@pytest.mark.realtime
@pytest.mark.parametrize("options", [["--set", "time.checkpoint_every=7"], []], ids=["sparse", "every round"])
def test_a_cluster_goes_on_with_the_next_coordinator_to_the_bits_of_the_simulation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, options: list[str]
) -> None:
    cluster, out, kept = tmp_path / "cluster", tmp_path / "runs" / "run", tmp_path / "kept"
    assert (
        main(["emu", "manifest", str(EXAMPLE), "compose", "-o", str(cluster), "--group-size=3", *SETS, *options]) == 0
    )
    services = documents("compose", cluster)[0]["services"]
    monkeypatch.setenv(KEY_FILE_VARIABLE, str(cluster / "run.key"))
    here = f"127.0.0.1:{free_port()}"
    names = {"/etc/gossamer/experiment.toml": str(cluster / "experiment.toml"), "/tmp/nodes": str(tmp_path)}
    names |= {f"gateway:{manifest.GATEWAY_PORT}": here, f"0.0.0.0:{manifest.GATEWAY_PORT}": here}
    names |= {"/runs/run": str(out), "/runs/checkpoints": str(kept)}
    with ExitStack() as stack:
        address = stack.enter_context(mosquitto(tmp_path, "allow_anonymous true"))

        def start(service: str) -> subprocess.Popen[bytes]:
            words = [names.get(word, word) for word in services[service]["command"]]
            return stack.enter_context(part(tmp_path, service, *words[1:], "--set", f"emu.broker={address}"))

        nodes = [start(f"node{number}") for number in range(2)]  # ahead of the gateway: they wait for it
        gateway = start("gateway")
        first = start("coordinator")
        until(lambda: rounds(out) > 0, 300)
        first.send_signal(signal.SIGTERM)
        assert first.wait(60) == INTERRUPTED_EXIT, (tmp_path / "coordinator.log").read_text()
        assert 0 < rounds(out) < ROUNDS
        nodes[1].send_signal(signal.SIGTERM)  # whose machine is needed otherwise
        assert nodes[1].wait(60) == INTERRUPTED_EXIT
        nodes[1] = start("node1")
        last = start("coordinator")
        assert last.wait(600) == 0, (tmp_path / "coordinator.log").read_text()
        assert [node.wait(60) for node in nodes] == [0] * 2
        gateway.send_signal(signal.SIGTERM)
        assert gateway.wait(60) == 0
    assert main(["run", str(EXAMPLE), "--on", "sim", "--out", str(tmp_path / "sim"), *SETS]) == 0
    assert main(["compare", str(tmp_path / "sim"), str(out)]) == 0
    told = [event["event"] for event in read_events(out)]
    assert [what for what in told if what not in ("lost", "returned")] == [
        "started",
        "interrupted",
        "resumed",
        "finished",
    ]


def test_a_node_that_is_interrupted_while_it_saves_its_checkpoints_finishes_that(tmp_path, monkeypatch):
    def save_slots(*_):
        signal.raise_signal(signal.SIGTERM)
        done.append("saved")

    done = []
    monkeypatch.setattr(remote_nodes, "save_slots", save_slots)
    monkeypatch.setattr(remote_nodes, "address", lambda *_: 0)
    monkeypatch.setattr(remote_nodes, "_read_word", lambda *_: 2)
    node = remote_nodes._Node(0, 5, tmp_path, tmp_path, 256, b"", None, None)
    node._emulator = SimpleNamespace(monitor=None, close=lambda: done.append("closed"))
    with pytest.raises(KeyboardInterrupt), ending_on_signals():
        node.stop()
    node.stop()
    assert done == ["saved", "closed"]


def rounds(folder: Path) -> int:
    """Count the rounds that are recorded."""
    rows = folder / "metrics.jsonl"
    return len(rows.read_bytes().splitlines()) // 5 if rows.exists() else 0


@pytest.mark.long
@pytest.mark.usefixtures("chain")
def test_an_emulator_that_fails_ends_its_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossamer.twin_emu.machines.boot.MACHINE", ("-M", "no-such-board"))
    with socket.create_server(("127.0.0.1", 0)) as gateway:
        job = prepare(load_experiment(EXAMPLE, SMALL))
        assert run_nodes(job, [2], "127.0.0.1", gateway.getsockname()[1], KEY, tmp_path / "kept") == 1


# --- the gateway's door -----------------------------------------------------------------------------------------------


def hello(node: int, key: bytes = KEY) -> bytes:
    frame = Frame(MessageType.HELLO, node, COORDINATOR, 0, 1, b"hello")
    return b"\0" + cobs_encode(pack_frame(frame, key)) + b"\0"


@pytest.fixture
def door() -> Iterator[Door]:
    found = Door("127.0.0.1", 0, 300, 4, KEY, lambda: None)
    yield found
    found.close()


@pytest.mark.realtime
def test_who_is_no_node_is_not_let_in(door: Door, monkeypatch: pytest.MonkeyPatch) -> None:
    strangers = [b"", b"GET / HTTP/1.1\r\n\r\n", hello(1, bytes(32)), hello(4), b"\0" * 5000, os.urandom(20000)]
    strangers += [record(hello(1), bytes(32)), record(hello(1, bytes(32))), record(hello(4))]
    for words in strangers:
        with socket.create_connection(("127.0.0.1", door.port)) as line:
            line.sendall(words)
    until(lambda: door.refused == len(strangers))
    assert door.guests.empty()
    with socket.create_connection(("127.0.0.1", door.port)) as line:
        line.sendall(record(b"ESP-ROM:esp32s3\r\n") + record(hello(2) * 2))  # a boot log first, as boards have it
        guest = door.guests.get(timeout=10)
        assert guest.node == 2 and len(guest.frames) >= 1
        guest.line.close()


def test_a_port_in_use_is_named() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(RunError, match=f"127.0.0.1:{port}: .*in use.*--listen"):
            Door("127.0.0.1", port, 300, 4, KEY, lambda: None)


# --- what is given by hand --------------------------------------------------------------------------------------------


def test_which_nodes() -> None:
    assert list(parse_nodes("3", 5)) == [3] and list(parse_nodes("1-4", 5)) == [1, 2, 3, 4]
    for wrong in ("", "x", "5", "3-9", "4-2", "-1", "1-", "1-2-3"):
        with pytest.raises(GossamerError, match="write a node from 0 to 4"):
            parse_nodes(wrong, 5)


def test_addresses() -> None:
    assert split_address("a:1", "--listen") == ("a", 1) and split_address("[::1]:70", "--listen") == ("::1", 70)
    for wrong in ("a", ":1", "a:", "a:x", "a:65536"):
        with pytest.raises(GossamerError, match="write HOST:PORT"):
            split_address(wrong, "--listen")


def test_the_run_key(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(KEY_FILE_VARIABLE, raising=False)
    with pytest.raises(RunError, match="run key.*GOSSAMER_KEY_FILE"):
        given_key()
    file = tmp_path / "key"
    monkeypatch.setenv(KEY_FILE_VARIABLE, str(file))
    for text, says in ((None, "key is missing"), ("xyz", "not hexadecimal"), ("00ff", "has 2 bytes")):
        if text is not None:
            file.write_text(text)
        with pytest.raises(RunError, match=says) as caught:
            given_key()
        assert "00ff" not in str(caught.value) and "xyz" not in str(caught.value)
    file.write_text(KEY.hex() + "\n")
    assert given_key() == KEY


@pytest.mark.parametrize(
    ("sets", "says"),
    [
        (["emu.run=two words"], "emu.run: is 'two words'; allowed up to 32 letters, digits, _ and -"),
        (["emu.backend=remote"], "emu.run: is missing"),
        (["emu.backend=remote", "emu.run=a"], "emu.broker: is 'none'; remote nodes need a broker"),
        (["emu.backend=remote", "emu.run=a", "emu.broker=mqtt://u:p@h"], "do not write the password in a file"),
        (["hil.backend=remote", "hil.broker=auto"], "hil.run: is missing"),
        (["hil.backend=remote", "hil.run=a", "hil.broker=auto"], "hil.broker: is 'auto'; remote nodes need a broker"),
        (
            ["hil.backend=remote", "hil.shaping=gateway"],
            "hil.shaping: is 'gateway', but boards that connect through a broker have no",
        ),
    ],
)
def test_what_a_remote_run_needs(sets: list[str], says: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["experiment", "check", str(EXAMPLE), *[word for text in sets for word in ("--set", text)]]) == 2
    assert says in capsys.readouterr().err


@pytest.mark.long
def test_faults_that_cannot_be_done_from_here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Any) -> None:
    (tmp_path / "key").write_text(KEY.hex())
    monkeypatch.setenv(KEY_FILE_VARIABLE, str(tmp_path / "key"))
    monkeypatch.setattr(importlib.import_module("gossamer.link.mqtt"), "check_broker", lambda *_: None)
    faults = EXAMPLE.with_name("digits_faults.toml")
    sets = ["emu.backend=remote", "emu.run=a", "emu.broker=mqtt://127.0.0.1:1"]
    words = ["run", str(faults), "--on", "emu", "--out", str(tmp_path / "run")]
    assert main([*words, *[word for text in sets for word in ("--set", text)]]) == 2
    assert "the faults kill, restart, pause, resume" in capsys.readouterr().err


# --- manifests --------------------------------------------------------------------------------------------------------


@pytest.fixture(params=sorted(KINDS))
def written(request: pytest.FixtureRequest, tmp_path: Path) -> tuple[str, Path]:
    experiment = load_experiment(EXAMPLE, SMALL)
    manifest.write(experiment, request.param, tmp_path / "cluster", "example/gossamer:1")
    return request.param, tmp_path / "cluster"


def documents(kind: str, folder: Path) -> list[dict[str, Any]]:
    return list(yaml.safe_load_all((folder / KINDS[kind]).read_text()))


def test_every_node_is_in_it_once(written: tuple[str, Path]) -> None:
    kind, folder = written
    found = documents(kind, folder)
    if kind == "compose":
        nodes = [service["command"] for name, service in found[0]["services"].items() if name.startswith("node")]
        assert sorted(words[words.index("--node") + 1] for words in nodes) == ["0", "1", "2", "3", "4"]
    elif kind == "swarm":
        node = found[0]["services"]["node"]
        assert node["deploy"]["replicas"] == 5 and node["environment"]["SLOT"] == "{{.Task.Slot}}"
        words = node["entrypoint"][2].replace("$$", "$").replace("python -m gossamer.cli emu", "echo")
        for slot in range(1, 6):  # as a shell there would read it
            said = subprocess.run(["sh", "-c", words], env={"SLOT": str(slot)}, capture_output=True, text=True).stdout
            assert f"--node {slot - 1} " in said
    else:
        (job,) = (d for d in found if d["kind"] == "Job" and d["metadata"]["name"].endswith("-node"))
        assert job["spec"]["completions"] == job["spec"]["parallelism"] == 5
        args = job["spec"]["template"]["spec"]["containers"][0]["args"]
        assert args[args.index("--node") + 1] == "$(JOB_COMPLETION_INDEX)"


@pytest.mark.long
def test_the_image_has_the_code_but_not_the_folder_of_the_studies_data(tmp_path: Path) -> None:
    manifest.write(load_experiment(EXAMPLE, SMALL), "compose", tmp_path / "cluster", "example/gossamer:1")
    with tarfile.open(tmp_path / "cluster" / "code.tar.gz") as archive:
        names = archive.getnames()
        assert {entry.mtime for entry in archive} == {0}, "with dates, Docker could not reuse the layer"
    assert (tmp_path / "cluster" / "code.tar.gz").read_bytes()[4:8] == bytes(4), "gzip's own date (RFC 1952)"
    assert f"pydantic=={pydantic.__version__} " in (tmp_path / "cluster" / "constraints.txt").read_text()
    assert "-c /opt/gossamer/constraints.txt" in (tmp_path / "cluster" / "Dockerfile").read_text()
    assert "gossamer/twin_emu/place.py" in names
    assert not [name for name in names if name.startswith("gossamer/studies/")]


@pytest.mark.long
def test_the_key_is_in_files_of_ours_alone_and_none_of_them_is_for_git(written: tuple[str, Path]) -> None:
    kind, folder = written
    key = (folder / "run.key").read_bytes().strip()
    assert len(bytes.fromhex(key.decode())) == 32
    private = {path.name for path in folder.iterdir() if path.is_file() and key in path.read_bytes()}
    assert private == ({"run.key", "cluster.yaml"} if kind == "kubernetes" else {"run.key"})
    assert all((folder / name).stat().st_mode & 0o077 == 0 for name in private)
    subprocess.run(["git", "init", "-q", folder], check=True)
    subprocess.run(["git", "add", "--all"], cwd=folder, check=True)
    taken = subprocess.run(["git", "ls-files"], cwd=folder, check=True, capture_output=True, text=True).stdout.split()
    assert "experiment.toml" in taken and not private & set(taken)


@pytest.mark.long(after=1)
def test_the_experiment_in_it_can_be_run(written: tuple[str, Path]) -> None:
    kind, folder = written
    experiment = load_experiment(folder / "experiment.toml")
    broker = f"{manifest.cluster_name(str(experiment.emu.run))}-broker" if kind == "kubernetes" else "broker"
    assert (experiment.emu.backend, experiment.emu.broker) == ("remote", f"mqtt://{broker}:1883")
    assert experiment.emu.run and experiment.experiment.nodes == 5


def test_the_users_own_files_travel_along(tmp_path: Path) -> None:
    here = tmp_path / "here"
    here.mkdir()
    rows = [f"{n % 7},{n % 5},{n % 2}" for n in range(200)]
    (here / "my data.csv").write_text("\n".join(["a,b,label", *rows]) + "\n")
    text = EXAMPLE.read_text().replace('set = "digits"', 'file = "my data.csv"').replace("[64, 32, 10]", "[2, 8, 2]")
    (here / "mine.toml").write_text(text)
    before = load_experiment(here / "mine.toml", SMALL)
    image = prepare(before).image
    manifest.write(before, "compose", tmp_path / "cluster", "a")
    (tmp_path / "cluster").rename(tmp_path / "elsewhere")
    (here / "my data.csv").unlink()
    after = load_experiment(tmp_path / "elsewhere" / "experiment.toml")
    assert different_keys(before.resolved(), after.resolved()) == {}
    assert after.data.files == (str(tmp_path / "elsewhere" / "data" / "my data.csv"),)
    assert prepare(after).image == image
    dockerfile = (tmp_path / "elsewhere" / "Dockerfile").read_text()
    assert "COPY data /etc/gossamer/data\n" in dockerfile  # beside the experiment, as here


@pytest.mark.long(after=1)
@pytest.mark.parametrize("kind", KINDS)
def test_an_authors_rules_travel_along(kind: str, tmp_path: Path) -> None:
    """From two files of one name."""
    files = [tmp_path / folder / "my rules.py" for folder in "ab"]
    for file, example in zip(files, ("ranked_gist.py", "patient.py"), strict=True):
        file.parent.mkdir()
        file.write_text((RULES / example).read_text())
    own = [f"policy.name={files[0]}:RankedGist", "policy.sends=2", f"schedule.policy={files[1]}:Patient"]
    before = load_experiment(EXAMPLE, [*SMALL, *own])
    image = prepare(before).image
    manifest.write(before, kind, tmp_path / "cluster", "a")
    for file in files:
        file.unlink()
    assert prepare(load_experiment(tmp_path / "cluster" / "experiment.toml")).image == image
    assert "'data/my rules.py:RankedGist' 'data/1-my rules.py:Patient'" in (tmp_path / "cluster/Dockerfile").read_text()


@pytest.mark.parametrize(
    ("run", "name"),
    [("tuesday", "gossamer-tuesday"), ("a-", "gossamer-a-"), ("A_b", "gossamer-a-b-"), ("-", "gossamer-")],
)
def test_names_that_every_cluster_takes(run: str, name: str) -> None:
    found = manifest.cluster_name(run)
    assert found.startswith(name) and re.fullmatch("[a-z0-9]+(-[a-z0-9]+)*", found)
    assert len(found) <= 50  # parts add to it, up to the 63 letters of a DNS label


def test_parts_can_read_their_files_whatever_the_umask(tmp_path: Path) -> None:
    experiment = load_experiment(EXAMPLE, [*SMALL, f"policy.name={RULES}/one_peer.py:OnePeer"])
    before = os.umask(0o077)
    try:
        manifest.write(experiment, "compose", tmp_path / "cluster", "a")
    finally:
        os.umask(before)
    modes = {".": 0o700, "run.key": 0o600, "mosquitto.conf": 0o644, "data": 0o755, "data/one_peer.py": 0o644}
    assert {name: (tmp_path / "cluster" / name).stat().st_mode & 0o777 for name in modes} == modes


def test_a_folder_that_is_there_is_left_alone(tmp_path: Path) -> None:
    (tmp_path / "mine").mkdir()
    with pytest.raises(RunError, match="already exists; choose another --out"):
        manifest.write(load_experiment(EXAMPLE), "compose", tmp_path / "mine", "a")
    assert list((tmp_path / "mine").iterdir()) == []


@pytest.mark.long
def test_a_changed_experiment_has_a_record_beside_the_old_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    sets = [*SETS, "--set", "experiment.rounds=1"]
    assert main(["run", str(EXAMPLE), "--on", "sim", "--out", str(tmp_path / "run"), *sets]) == 0
    asked: list[tuple[str, bool]] = []

    def run(request: RunRequest) -> Ending:
        assert request.out is not None
        asked.append((request.out.name, request.resume))
        return Ending(tmp_path / "run", finished=True, may_lose=False)

    monkeypatch.setattr("gossamer.cli._run.run_experiment", run)
    words = ["emu", "coordinator", str(EXAMPLE), "--out", str(tmp_path / "run"), *sets]
    assert main(words) == main([*words, "--set", "train.lr=0.01"]) == 0
    assert asked == [("run", True), ("run-2", False)]


@pytest.mark.long
def test_an_image_of_another_version_is_told(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    manifest.write(load_experiment(EXAMPLE, SMALL), "compose", tmp_path / "cluster", "a")
    file = tmp_path / "cluster" / "experiment.toml"
    file.write_text(file.read_text().replace("[data]", "[data]\nfrom_the_future = 3"))
    (service,) = {str(s["environment"]) for s in services(tmp_path / "cluster") if "environment" in s}
    for name, value in ast.literal_eval(service).items():
        monkeypatch.setenv(name, value)
    words = ["emu", "coordinator", str(file), "--out", str(tmp_path / "run")]
    assert main(words) == 2
    assert "data.from_the_future: unknown key" in capsys.readouterr().err
    monkeypatch.setenv(manifest.CODE_VARIABLE, "0123456789abcdef")
    assert main(words) == 2
    assert "different versions" in capsys.readouterr().err


def services(folder: Path) -> list[dict[str, Any]]:
    return list(documents("compose", folder)[0]["services"].values())


@pytest.mark.long
def test_names_with_spaces_are_quoted_in_the_commands(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = tmp_path / "my cluster; true"
    assert main(["emu", "manifest", str(EXAMPLE), "compose", "-o", str(folder), *SETS]) == 0
    said = capsys.readouterr().out.splitlines()
    assert shlex.split(next(line for line in said if line.startswith("image:")))[-1] == str(folder)
    assert str(folder / "compose.yaml") in shlex.split(next(line for line in said if line.startswith("run:")))


@pytest.mark.long
@pytest.mark.parametrize("written", sorted(set(KINDS) - {"kubernetes"}), indirect=True)
def test_docker_accepts_it(written: tuple[str, Path]) -> None:
    kind, folder = written
    compose = shutil.which("docker-compose")
    if compose is None:
        pytest.skip("no docker-compose: apt-get install docker-compose")
    done = subprocess.run([compose, "-f", folder / KINDS[kind], "config"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "emu node" in done.stdout.replace("- emu\n    - node", "emu node")


def test_lines_of_nodes_elsewhere_close_quietly(tmp_path: Path) -> None:
    from gossamer.link.lines import NodeLog
    from gossamer.twin_emu.clusters.gateway import Elsewhere

    ours, theirs = socket.socketpair()
    line = Line(3, ours, Elsewhere(), NodeLog(tmp_path / "log"), 300)
    theirs.close()
    with pytest.raises(RunError, match="node 3: it closed its line"):
        line.read()
    line.hang_up()
