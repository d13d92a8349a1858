"""Emulated nodes in containers: the bits of the simulation, shut in, nothing left behind, nothing of others touched."""

from __future__ import annotations

import builtins
import gc
import io
import os
import signal
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from gossamer.cli import main
from gossamer.errors import NodeLostError, RunError
from gossamer.job import Job
from gossamer.toolchain import find_emulator
from gossamer.twin_emu import EmuPlace
from gossamer.twin_emu.containers import container_image, containers
from gossamer.twin_emu.containers import docker as docker_module
from tests.conformance.test_equal import first_difference, prepare, run
from tests.emu.test_place import all_rounds, short
from tests.messages import mentions

docker = pytest.importorskip("docker", reason="Docker's Python package is missing: pip install -e '.[emu]'")
pytestmark = [
    pytest.mark.long,
    pytest.mark.usefixtures("chain", "daemon"),
    # Docker's package leaves a socket open where no daemon answers.
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
]


@pytest.fixture
def client() -> Iterator[Any]:
    found = docker_module.connect()
    yield found
    found.close()


def ours(client: Any, owner: str | None = None) -> list[Any]:
    """Find the containers of this process, or of another: others may use the daemon as well."""
    filters = {"label": f"{docker_module.OWNER_LABEL}={owner or docker_module.owner(os.getpid())}"}
    found: list[Any] = client.containers.list(all=True, filters=filters, ignore_removed=True)
    return found


def job_of(folder: Path, nodes: int = 3, **emu: object) -> Job:
    tables = short("gist", 8, emu={"backend": "docker", **emu})
    tables["experiment"] |= {"nodes": nodes}
    return prepare(tables, folder)


def test_equal_to_the_simulation_with_a_restart_a_pause_and_a_resume(tmp_path: Path, client: Any) -> None:
    job = job_of(tmp_path)
    expected = run(job, "numpy", tmp_path)
    with EmuPlace(job, tmp_path) as place:
        place.start(0)
        assert place.facts["backend"] == "docker" and place.facts["node_mib"] > 1
        rows = all_rounds(place, 0, 1)
        place.restart(1)
        rows += all_rounds(place, 1, 2)
        place.save()
        place.pause(2)
        assert sorted(found.status for found in ours(client)) == ["paused", "running", "running"]
        place.resume(2)
        assert first_difference(expected, [*rows, place.round(2)]) is None
    assert ours(client) == []
    with EmuPlace(job, tmp_path) as place:
        assert place.start(2) == 2
        assert first_difference(expected[2:], [place.round(2)]) is None


def test_a_node_is_shut_in(tmp_path: Path, client: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    key = b"0123456789abcdefghijklmnopqrstuv"
    monkeypatch.setattr("secrets.token_bytes", lambda size: key[:size])
    with EmuPlace(job_of(tmp_path, memory_mib=100, cpus=0.5), tmp_path) as place:
        place.start(0)
        found = ours(client)
        assert len(found) == 3
        for container in found:
            host = container.attrs["HostConfig"]
            assert host["NetworkMode"] == "none" and host["ReadonlyRootfs"] and host["CapDrop"] == ["ALL"]
            assert "no-new-privileges" in host["SecurityOpt"][0] and not host["Privileged"]
            assert (host["NanoCpus"], host["PidsLimit"], host["IpcMode"]) == (500_000_000, 64, "none")
            assert host["Memory"] == host["MemorySwap"] == 100 << 20
            assert container.attrs["Config"]["User"].split(":")[0] != "0"
            (mount,) = container.attrs["Mounts"]
            folder = Path(mount["Source"])
            assert not mount["RW"] and not folder.exists() and list(folder.parent.iterdir()) == []
            assert folder.parent.stat().st_mode & 0o777 == 0o700
            told = repr(container.attrs) + repr(container.top())
            assert key.decode() not in told and key.hex() not in told
            process = Path(f"/proc/{container.attrs['State']['Pid']}")
            status = dict(line.split(":\t") for line in (process / "status").read_text().splitlines())
            assert int(status["CapEff"], 16) == int(status["CapBnd"], 16) == 0
            assert (status["NoNewPrivs"], status["Seccomp"]) == ("1", "2") and "0" not in status["Uid"].split()
            networks = [line.split(":")[0].strip() for line in (process / "net/dev").read_text().splitlines()[2:]]
            assert set(networks) <= {"lo"}
        place.round(0)
        assert not any(key in path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())
    assert not folder.parent.exists()


def test_nothing_is_left_of_a_place_that_fails(tmp_path: Path, client: Any) -> None:
    with pytest.raises(ZeroDivisionError), EmuPlace(job_of(tmp_path), tmp_path) as place:
        place.start(0)
        raise ZeroDivisionError
    assert ours(client) == []


def test_a_container_that_is_ended_from_outside_is_named_and_the_others_go_on(tmp_path: Path, client: Any) -> None:
    told: list[tuple[str, dict[str, Any]]] = []
    job = job_of(tmp_path)
    with EmuPlace(job, tmp_path, tell=lambda kind, **details: told.append((kind, details))) as place:
        place.start(0)
        next(c for c in ours(client) if c.labels[containers.NODE_LABEL] == "1").kill()
        rows = place.round(0)
        assert [row["present"] for row in rows] == [True, False, True]
        assert place.lost == [1]
    (lost,) = (details for kind, details in told if kind == "lost")
    assert lost["nodes"] == [1] and "was ended by SIGKILL" in lost["why"]


def test_a_node_that_takes_more_memory_is_named_with_the_limit(tmp_path: Path, client: Any) -> None:
    job = job_of(tmp_path)
    # Less than an experiment's file may ask for, because it is less than an emulator takes.
    options = job.experiment.emu.model_copy(update={"memory_mib": 8})
    job = replace(job, experiment=job.experiment.model_copy(update={"emu": options}))
    with pytest.raises(NodeLostError, match="killed.*emu.memory_mib = 8"):
        with EmuPlace(job, tmp_path) as place:
            place.start(0)
    assert ours(client) == []


def test_more_processors_than_there_are_is_refused_in_dockers_words(tmp_path: Path) -> None:
    with pytest.raises(NodeLostError, match=r"its container cannot be created: .*CPUs"):
        with EmuPlace(job_of(tmp_path, cpus=1000.0), tmp_path) as place:
            place.start(0)


def test_what_an_emulator_complains_of_is_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossamer.twin_emu.machines.boot.MACHINE", ("-M", "no-such-board"))
    with pytest.raises(NodeLostError, match=r"node \d: .*status 1: .*no-such-board"):
        with EmuPlace(job_of(tmp_path), tmp_path) as place:
            place.start(0)


def test_a_node_that_cannot_be_started_again_is_lost_and_the_others_go_on(
    tmp_path: Path, client: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    events = [{"at": "round 1", "do": "restart", "nodes": [1]}, {"at": "round 1", "do": "pause", "nodes": [2]}]
    tables = short("gist", 8, emu={"backend": "docker"}, faults={"event": events})
    told: list[tuple[str, Any]] = []
    with EmuPlace(prepare(tables, tmp_path), tmp_path, tell=lambda kind, **more: told.append((kind, more))) as place:
        place.start(0)
        place.round(0)
        next(c for c in ours(client) if c.labels[containers.NODE_LABEL] == "2").kill()  # what has ended is not paused
        monkeypatch.setattr("gossamer.twin_emu.machines.boot.MACHINE", ("-M", "no-such-board"))
        assert [row["present"] for row in place.round(1)] == [True, False, False, True]
    lost = {node: more["why"] for kind, more in told if kind == "lost" for node in more["nodes"]}
    assert "no-such-board" in lost[1]


def test_another_image_can_be_named(tmp_path: Path, client: Any) -> None:
    other = "gossamer-test/elsewhere:1"
    with pytest.raises(RunError, match=f"emu.image = {other}: Docker has no such image"):
        containers.check(other)
    client.images.get(container_image.ensure_image(client, None)).tag(other)
    try:
        containers.check(other)
    finally:
        client.images.remove(other)


def test_the_image_holds_the_emulator_and_its_libraries_only(client: Any) -> None:
    name = container_image.ensure_image(client, None)
    assert container_image.ensure_image(client, None) == name
    assert 30 << 20 < client.images.get(name).attrs["Size"] < 80 << 20
    said = client.containers.run(name, ["--version"], network_mode="none", read_only=True, remove=True)
    assert said == subprocess.run([find_emulator(), "--version"], capture_output=True, check=True).stdout
    container = client.containers.create(name, ["--version"], network_mode="none")
    try:
        with pytest.raises(docker.errors.NotFound):
            container.get_archive("/bin/sh")
    finally:
        container.remove()


# --- a run that is killed ---------------------------------------------------------------------------------------------


KILLED = """
import os, signal, sys
from pathlib import Path
from tests.emu.test_containers import job_of
from gossamer.twin_emu import EmuPlace
folder = Path(sys.argv[1])
with EmuPlace(job_of(folder, nodes=2), folder) as place:
    place.start(0)
    if sys.argv[2] == "unguarded":
        place._emulators._guard.dismiss()
    print("up", flush=True)
    sys.stdin.readline()
    os.kill(os.getpid(), signal.SIGKILL)
"""


@contextmanager
def killed_at_the_end(folder: Path, how: str) -> Iterator[str]:
    """Have another run, whose process is ended by SIGKILL behind the block; yields its name as an owner."""
    folder.mkdir()
    command = [sys.executable, "-c", KILLED, str(folder), how]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, text=True, cwd=Path(__file__).parents[2], **pipes) as run_:
        assert run_.stdin is not None and run_.stdout is not None
        try:
            assert run_.stdout.readline() == "up\n"
            yield docker_module.owner(run_.pid)
            run_.stdin.write("\n")
            run_.stdin.flush()
            assert run_.wait() == -signal.SIGKILL
        finally:
            run_.kill()


def test_containers_end_with_us_however_that_is(tmp_path: Path, client: Any) -> None:
    with killed_at_the_end(tmp_path / "killed", "guarded") as owner:
        left = folders(client, owner)
        assert len(ours(client, owner)) == 2
    for _ in range(300):
        if not ours(client, owner) and not any(folder.exists() for folder in left):
            return
        time.sleep(0.1)
    pytest.fail(f"left: {ours(client, owner)} {left}")


def test_the_next_run_removes_what_dead_ones_left_and_nothing_else(tmp_path: Path, client: Any) -> None:
    machine, me = docker_module.machine(), docker_module.owner(os.getpid())
    boot = machine.split("/")[0]
    labels = [
        {},
        {"mine": "yes"},
        {containers.NODE_LABEL: "3"},
        {docker_module.OWNER_LABEL: "alice"},
        {docker_module.OWNER_LABEL: me},
        {docker_module.OWNER_LABEL: f"{boot}/1 4194305 5"},  # of a space of processes that we do not see into
        {docker_module.OWNER_LABEL: f"0-1/{machine.split('/')[1]} 4194305 5"},  # of another machine
    ]
    image = container_image.ensure_image(client, None)
    wait = ["-M", "none", "-display", "none", "-S"]
    others = [client.containers.run(image, wait, labels=one, network_mode="none", detach=True) for one in labels]
    try:
        with EmuPlace(job_of(tmp_path, nodes=2), tmp_path) as place:
            place.start(0)
            docker_module.sweep(client)
            with killed_at_the_end(tmp_path / "killed", "unguarded") as owner:
                assert docker_module.sweep(client) == []  # all live
                names, left = [container.name for container in ours(client, owner)], folders(client, owner)
                assert len(names) == 2
            assert sorted(docker_module.sweep(client)) == sorted(names)
            assert docker_module.sweep(client) == []
            assert not any(folder.exists() for folder in left)
            place.round(0)
        assert all(client.containers.get(other.id).status == "running" for other in others)
    finally:
        for other in others:
            other.remove(force=True)


def test_a_process_with_a_dead_ones_number_is_not_taken_for_it(client: Any) -> None:
    image = container_image.ensure_image(client, None)
    older = docker_module.owner(os.getpid()).rsplit(" ", 1)[0] + " 1"
    container = client.containers.create(image, labels={docker_module.OWNER_LABEL: older}, network_mode="none")
    assert docker_module.sweep(client) == [container.name]


def test_the_clean_command_tells_what_it_removed(
    tmp_path: Path, client: Any, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(container_image, "LABEL", "gossamer.test=1")  # whoever's daemon it is keeps their images
    empty = io.BytesIO()
    tarfile.open(fileobj=empty, mode="w").close()
    client.api.import_image_from_data(
        empty.getvalue(), repository="gossamer-test/unused", tag="1", changes=["LABEL gossamer.test=1"]
    )
    assert main(["emu", "clean"]) == 0
    capsys.readouterr()
    assert main(["emu", "clean"]) == 0
    assert "nothing is left" in capsys.readouterr().out
    with killed_at_the_end(tmp_path / "killed", "unguarded") as owner:
        names = sorted(container.name for container in ours(client, owner))
    assert main(["emu", "clean", "--images"]) == 0
    said = sorted(capsys.readouterr().out.splitlines())
    assert said == [*(f"removed container {name}" for name in names), "removed image gossamer-test/unused:1"]


def folders(client: Any, owner: str) -> set[Path]:
    return {Path(container.attrs["Mounts"][0]["Source"]).parent for container in ours(client, owner)}


# --- what is missing is told before a record begins -------------------------------------------------------------------


def run_on_docker(out: Path) -> int:
    example = Path(__file__).parents[2] / "examples" / "digits_gist.toml"
    return main(["run", str(example), "--on", "emu", "--set", "emu.backend=docker", "--out", str(out)])


def test_no_daemon(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none.sock")
    assert run_on_docker(tmp_path / "run") == 2
    said = capsys.readouterr().err
    assert mentions(said, f"unix://{tmp_path}/none.sock", "no Docker daemon") and 'backend = "process"' in said
    assert not (tmp_path / "run").exists()
    gc.collect()


def test_a_daemon_elsewhere(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("DOCKER_HOST", "tcp://10.0.0.7:2375")
    assert run_on_docker(tmp_path / "run") == 2
    assert mentions(capsys.readouterr().err, "DOCKER_HOST=tcp://10.0.0.7:2375", "sockets")
    assert not (tmp_path / "run").exists()


def test_no_permission(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise docker.errors.DockerException(
            "Error while fetching server API version: ('Connection aborted.', PermissionError(13, 'Permission denied'))"
        )

    monkeypatch.setattr(docker, "from_env", refuse)
    assert run_on_docker(tmp_path / "run") == 2
    assert mentions(capsys.readouterr().err, "permission", "group docker")


def test_no_package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    import_ = builtins.__import__

    def without_docker(name: str, *rest: Any, **more: Any) -> Any:
        if name == "docker":
            raise ImportError(name)
        return import_(name, *rest, **more)

    monkeypatch.setattr(builtins, "__import__", without_docker)
    assert run_on_docker(tmp_path / "run") == 2
    assert "extra 'emu'" in capsys.readouterr().err


@pytest.mark.parametrize(("reason", "calls"), [("unable to freeze", 3), ("no such cgroup", 1)])
def test_a_pause_is_repeated_only_if_the_freezer_gave_up(
    reason: str, calls: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    refusal = docker.errors.APIError("500", explanation=f"OCI runtime pause failed: {reason}: unknown")
    container = Mock(attrs={"State": {"Status": "running"}}, pause=Mock(side_effect=[refusal, refusal, None]))
    monkeypatch.setattr(containers, "_ENDING_S", 0)
    with pytest.raises(RunError, match=reason) if calls == 1 else nullcontext():
        containers.ContainerBody(container, Mock(), 64).pause()
    assert container.pause.call_count == calls
