"""Declare `gossamer emu`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli.groups.thresholds import (
    EqualTo,
    Junit,
    MaxBytes,
    MaxJoules,
    MaxLost,
    MaxRestarts,
    MaxSeconds,
    MinAccuracy,
    StopAtTarget,
    TargetScore,
)
from gossamer.cli.options import PARTED_EXIT, Commands, ExperimentFile, Json, Manifest, Overrides

app = typer.Typer(cls=Commands, name="emu", help="Run emulated nodes on a cluster or in Renode.", rich_markup_mode=None)


@app.callback()
def _on_linux() -> None:
    from gossamer.errors import need_linux

    need_linux("gossamer emu")


@app.command("node")
def emu_node(
    experiment: ExperimentFile,
    node: Annotated[
        str, typer.Option(metavar="N|FIRST-LAST", help="The node or range of nodes to run.", show_default=False)
    ],
    gateway: Annotated[str, typer.Option(metavar="HOST:PORT", help="Address of the gateway.", show_default=False)],
    set_: Overrides = None,
    keep: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="Keep checkpoints in this folder, so that they survive a restart [default: not kept].",
            show_default=False,
        ),
    ] = None,
    group_size: Annotated[
        int, typer.Option(metavar="K", min=1, help="Make --node select groups of K nodes. Group 1 begins at node K.")
    ] = 1,
) -> None:
    """Run emulated nodes that connect to a gateway.

    The environment variable GOSSAMER_KEY_FILE names the file that contains the run key.
    """
    from gossamer.cli.emu_commands import start_nodes

    if start_nodes(experiment, set_ or [], node, gateway, keep, group_size):
        raise typer.Exit(PARTED_EXIT)


@app.command("gateway")
def emu_gateway(
    experiment: ExperimentFile,
    listen: Annotated[
        str, typer.Option(metavar="HOST:PORT", help="Address on which to accept nodes.")
    ] = "127.0.0.1:7000",
    logs: Annotated[Path, typer.Option(metavar="DIR", help="Folder for the nodes' logs.")] = Path("nodes"),
    set_: Overrides = None,
    batch: Annotated[
        bool, typer.Option("--batch", help="Put many frames into one MQTT message, instead of using a topic per node.")
    ] = False,
    once: Annotated[
        bool, typer.Option("--once", help="Make all nodes exit once `emu coordinator` has finished the run.")
    ] = False,
) -> None:
    """Connect remote nodes to the experiment's MQTT broker."""
    from gossamer.cli.emu_commands import start_gateway

    start_gateway(experiment, set_ or [], listen, logs, batches=batch, once=once)


@app.command("coordinator")
def emu_coordinator(
    experiment: ExperimentFile,
    out: Annotated[Path, typer.Option("--out", "-o", metavar="DIR", help="The run folder.")] = Path("runs/run"),
    set_: Overrides = None,
    min_accuracy: MinAccuracy = None,
    max_bytes: MaxBytes = None,
    equal_to: EqualTo = None,
    json_: Json = False,
    target: TargetScore = None,
    max_seconds: MaxSeconds = None,
    max_joules: MaxJoules = None,
    max_lost: MaxLost = None,
    stop_at_target: StopAtTarget = False,
    junit: Junit = None,
    code: Annotated[
        str | None,
        typer.Option(metavar="DIGEST", help="Refuse to run unless Gossamer's code has this digest. Manifests set it."),
    ] = None,
    max_restarts: MaxRestarts = None,
) -> None:
    """Run an experiment on remote nodes.

    If the coordinator is restarted, it resumes after the last recorded round.
    """
    from gossamer.cli._run import check_thresholds, judged, run_thresholds, stop_score
    from gossamer.cli.emu_commands import coordinate
    from gossamer.cli.verdicts import judging

    with judging("emu coordinator", experiment, json_, junit) as results:
        thresholds = run_thresholds(
            min_accuracy, target, max_bytes, max_seconds, max_joules, equal_to, max_lost, max_restarts
        )
        check_thresholds(thresholds, experiment, set_ or [])
        ending = coordinate(experiment, set_ or [], out, stop_score(thresholds, stop_at_target), code)
        results.append(judged(ending.read(), thresholds, ending.may_lose))


@app.command("clean")
def emu_clean(
    images: Annotated[bool, typer.Option("--images", help="Also remove images that no container uses.")] = False,
) -> None:
    """Remove containers left behind by crashed runs.

    Containers of active runs and of other programs are kept.
    """
    from gossamer.cli.emu_commands import clean

    clean(images)


@app.command("manifest")
def emu_manifest(
    experiment: ExperimentFile,
    kind: Annotated[Manifest, typer.Argument(help="The orchestrator.", show_default=False)],
    out: Annotated[Path, typer.Option("--out", "-o", metavar="DIR", help="Output folder, which must be new.")] = Path(
        "cluster"
    ),
    image: Annotated[
        str | None,
        typer.Option(
            help="Container image in which Gossamer is installed [default: gossamer:RUN, with the name of the run].",
            show_default=False,
        ),
    ] = None,
    set_: Overrides = None,
    min_accuracy: MinAccuracy = None,
    max_bytes: MaxBytes = None,
    target: TargetScore = None,
    max_seconds: MaxSeconds = None,
    max_joules: MaxJoules = None,
    max_lost: MaxLost = None,
    stop_at_target: StopAtTarget = False,
    group_size: Annotated[int, typer.Option(metavar="K", min=1, help="Nodes per container.")] = 1,
    no_batch: Annotated[
        bool, typer.Option("--no-batch", help="Use MQTT topics per node, for tools that decrypt the frames.")
    ] = False,
    max_restarts: MaxRestarts = None,
) -> None:
    """Write the files that run an experiment on a cluster.

    They define the broker, the gateway, the nodes and the coordinator. Thresholds are passed on to the coordinator.
    """
    from gossamer.cli._run import check_thresholds, run_thresholds, stop_score
    from gossamer.cli.emu_commands import write_manifest
    from gossamer.runs.jobs import load
    from gossamer.twin_emu.clusters.manifest import default_image, run_name

    thresholds = run_thresholds(min_accuracy, target, max_bytes, max_seconds, max_joules, None, max_lost, max_restarts)
    check_thresholds(thresholds, experiment, set_ or [])
    flags = thresholds.flags()
    if stop_score(thresholds, stop_at_target) is not None:
        flags.append("--stop-at-target")
    run = run_name(load(experiment, set_ or []))
    overrides = [*(set_ or []), f'emu.run="{run}"']
    image = image or default_image(run)
    write_manifest(experiment, overrides, kind.value, out, image, flags, group_size, batches=not no_batch)


@app.command("renode")
def emu_renode(
    experiment: ExperimentFile,
    out: Annotated[Path, typer.Option("--out", "-o", metavar="DIR", help="Output folder, which must be new.")] = Path(
        "renode"
    ),
    first_port: Annotated[
        int, typer.Option(min=1, help="TCP port of node 0. The other nodes use the following ports.")
    ] = 7100,
    run_: Annotated[bool, typer.Option("--run", help="Also start Renode.")] = False,
    set_: Overrides = None,
) -> None:
    """Write a Renode emulation with one ESP32-S3 per node.

    Use it to inspect and debug the nodes in Renode itself.
    """
    from gossamer.cli.emu_commands import write_renode

    if write_renode(experiment, set_ or [], out, first_port, run_):
        raise typer.Exit(PARTED_EXIT)
