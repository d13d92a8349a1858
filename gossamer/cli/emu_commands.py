"""Do `gossamer emu`: nodes, gateways and manifests for clusters of several machines."""

from __future__ import annotations

import shlex
import signal
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossamer.cli._check import prepare
from gossamer.cli.cluster_parts import folder_for, note_code, prepare_part, watch_edits
from gossamer.errors import GossamerError
from gossamer.experiment import ranges
from gossamer.runs.jobs import load
from gossamer.runs.profiles import check_cluster
from gossamer.spec.constants import SERVER
from gossamer.util.broker import Address

if TYPE_CHECKING:
    from gossamer.runs.running import Ending

_MANY_NODES: Final = 32


@contextmanager
def ending_on_signals() -> Iterator[None]:
    """Make SIGTERM interrupt us as Ctrl-C does: the first process of a container would not hear it otherwise."""
    before = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, before)


def start_nodes(
    path: Path, overrides: Sequence[str], nodes: str, gateway: str, keep: Path | None, group_size: int = 1
) -> int:
    """Run emulated nodes that connect to a gateway; return the worst exit status."""
    with ending_on_signals():
        from gossamer.twin_emu.clusters.remote_nodes import run_nodes
        from gossamer.util.keys import given_key

        host, port = split_address(gateway, "--gateway")
        status = None
        while status is None:
            is_edited = watch_edits(path)
            with _reporting_failure(nodes, group_size, host, port):
                job = prepare_part(path, overrides)
                chosen = parse_nodes(nodes, job.experiment.experiment.nodes, group_size)
                print(f"running node {ranges(chosen)} whenever the gateway {gateway} can be reached", file=sys.stderr)
                status = run_nodes(job, chosen, host, port, given_key(), keep, is_edited)
        return status


@contextmanager
def _reporting_failure(nodes: str, group_size: int, host: str, port: int) -> Iterator[None]:
    """Pass an error on to the coordinator, which would otherwise wait for these nodes without knowing why."""
    from gossamer.twin_emu.clusters.failures import report_failure
    from gossamer.util.keys import given_key

    try:
        yield
    except (GossamerError, OSError) as error:
        with suppress(GossamerError):  # The gateway turns away numbers that the experiment lacks.
            report_failure(parse_nodes(nodes, SERVER, group_size), host, port, given_key(), str(error))
        raise


def coordinate(
    path: Path, overrides: Sequence[str], out: Path, stop_at: float | None = None, code: str | None = None
) -> Ending:
    """Begin the run of a cluster, or go on with it.

    A record of another experiment, or one that other code has finished, is left alone: this one's is then `out` with a
    number. `code` is the digest that this code must have.
    """
    with ending_on_signals():
        from gossamer.cli._run import RunRequest, run_experiment
        from gossamer.record import is_run

        experiment = prepare_part(path, overrides, code).experiment.resolved()
        folder = folder_for(experiment, out)
        if is_run(folder):
            print(f"resuming {folder}", file=sys.stderr)
        request = RunRequest(path, tuple(overrides), "emu", "auto", folder, is_run(folder), None, stop_at=stop_at)
        ending = run_experiment(request)
        if ending.finished:
            note_code(ending.folder)
        if ending.finished and experiment.emu.backend == "remote":
            from gossamer.link.mqtt import announce_finished
            from gossamer.util.keys import given_key

            announce_finished(Address.parse(experiment.emu.broker), str(experiment.emu.run), given_key())
        return ending


def start_gateway(
    path: Path, overrides: Sequence[str], listen: str, logs: Path, *, batches: bool = False, once: bool = False
) -> None:
    """Carry frames between nodes and the experiment's broker, until a signal comes. Edits count between runs."""
    with suppress(KeyboardInterrupt), ending_on_signals():
        while True:
            _serve_until_edited(path, overrides, listen, logs, batches=batches, once=once)


def _serve_until_edited(
    path: Path, overrides: Sequence[str], listen: str, logs: Path, *, batches: bool, once: bool
) -> None:
    from gossamer.twin_emu.clusters.gateway import serve
    from gossamer.util.keys import given_key

    is_edited = watch_edits(path)
    job = prepare_part(path, overrides)
    emu = job.experiment.emu
    if emu.run is None or emu.broker in ("none", "auto"):
        mend = 'set emu.backend = "remote", emu.run and emu.broker = "mqtt://HOST:PORT", as for the run'
        raise GossamerError("a gateway needs the run's name and its broker", str(path), mend)
    if job.plan.nodes >= _MANY_NODES and not batches:
        print("note: --batch carries the frames of so many nodes with much less CPU time", file=sys.stderr)
    serve(
        split_address(listen, "--listen"),
        Address.parse(emu.broker),
        emu.run,
        given_key(),
        job.plan,
        int(job.config["mtu"]),
        emu.shaping == "gateway",
        logs,
        told=lambda text: print(text, file=sys.stderr, flush=True),
        auth=bool(job.config["auth"]),
        batches=batches,
        once=once,
        is_lockstep=job.experiment.experiment.pace == "lockstep",
        is_outdated=is_edited,
    )


def clean(images: bool) -> None:
    """Remove what runs that crashed left in Docker; with `images` also the images that no container uses."""
    from gossamer.twin_emu.containers.container_image import remove_unused
    from gossamer.twin_emu.containers.docker import connect, sweep

    client = connect()
    refusals: list[str] = []
    try:
        removed = [f"container {name}" for name in sweep(client, refusals.append)]
        removed += [f"image {name}" for name in remove_unused(client, refusals.append)] if images else []
    finally:
        client.close()
    if removed or not refusals:
        print("\n".join(f"removed {what}" for what in removed) or "nothing is left over from finished runs")
    if refusals:
        raise GossamerError("\n".join(refusals), mend="see the daemon's log, and run this command again")


def split_address(text: str, option: str) -> tuple[str, int]:
    """Read HOST:PORT. Raises GossamerError."""
    host, colon, port = text.rpartition(":")
    if not (colon and host and port.isdigit() and int(port) < 1 << 16):
        raise GossamerError(f"is {text!r}", option, "write HOST:PORT, such as 0.0.0.0:7000")
    return host.strip("[]"), int(port)


def parse_nodes(text: str, nodes: int, group_size: int = 1) -> range:
    """Read N or FIRST-LAST, which count groups of consecutive nodes. Raises GossamerError."""
    groups = -(-nodes // group_size)
    first, dash, last = text.partition("-")
    if first.isdigit() and (last.isdigit() if dash else True):
        chosen = range(int(first), int(last or first) + 1)
        if len(chosen) and chosen[-1] < groups:
            return range(chosen.start * group_size, min(chosen.stop * group_size, nodes))
    unit = "node" if group_size == 1 else "group"
    raise GossamerError(f"is {text!r}", "--node", f"write a {unit} from 0 to {groups - 1}, or a range FIRST-LAST")


_NEXT: Final = {
    "compose": "docker compose -f {folder}/compose.yaml run --rm coordinator",
    "swarm": "docker stack deploy -c {folder}/stack.yaml {name}",
    "kubernetes": "kubectl apply -f {folder}/cluster.yaml",
}
_REMOVE: Final = {
    "compose": "docker compose -f {folder}/compose.yaml down --remove-orphans --volumes",
    "swarm": "docker stack rm {name}",
    "kubernetes": "kubectl delete -f {folder}/cluster.yaml",
}


def write_manifest(
    path: Path,
    overrides: Sequence[str],
    kind: str,
    folder: Path,
    image: str,
    flags: Sequence[str] = (),
    group_size: int = 1,
    batches: bool = True,
) -> None:
    """Write a cluster's files, and say what to do with them. `flags` are added to the coordinator's command."""
    from gossamer.twin_emu.clusters.manifest import cluster_name, write

    job = prepare(path, overrides)
    check_cluster(job)
    for file in write(job.experiment, kind, folder, image, flags, group_size=group_size, job=job, batches=batches):
        print(f"wrote {file}")
    if job.plan.nodes >= _MANY_NODES and group_size == 1:
        print("note: each node has a container of its own; --group-size 25 needs much less memory", file=sys.stderr)
    here, run = shlex.quote(str(folder)), load(folder / "experiment.toml", ()).emu.run
    print(f"\nimage: docker build -t {shlex.quote(image)} {here}")
    print(f"run:   {_NEXT[kind].format(folder=here, name=cluster_name(str(run)))}")
    print(f"remove: {_REMOVE[kind].format(folder=here, name=cluster_name(str(run)))}")


def write_renode(path: Path, overrides: Sequence[str], folder: Path, first_port: int, start: bool) -> int:
    """Write an emulation for Renode, and start it if asked to; return Renode's status."""
    from gossamer.twin_emu import renode

    script, *files = renode.write(prepare(path, overrides), folder, first_port)
    for file in (script, *files):
        print(f"wrote {file}")
    sets = shlex.join(f"--set={text}" for text in [*overrides, "emu.machine=renode", f"emu.renode={folder}"])
    print(f"\nrun: cd {folder} && renode {script.name}   (or renode-run -- {script.name})")
    print(f"then, in another terminal: gossamer run {shlex.quote(str(path))} --on emu {sets}", flush=True)
    return renode.run(script) if start else 0
