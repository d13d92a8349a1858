"""Declare what is made of recorded runs and studies, and the examples."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli._options import PARTED_EXIT, Folders, Json, Overrides, Seeds, Tracked, Workers

StudyOut = Annotated[
    Path | None,
    typer.Option(
        "--out",
        "-o",
        metavar="DIR",
        help="Folder of a study's results [default: runs/<name>-study].",
        show_default=False,
    ),
]
StudyCache = Annotated[
    Path | None,
    typer.Option(help="Folder of what runs found, to share by studies [default: trials in it].", show_default=False),
]


def compare(
    runs: Folders,
    report: Annotated[Path | None, typer.Option(metavar="FILE", help="Also write the HTML report here.")] = None,
    junit: Annotated[
        Path | None, typer.Option(metavar="FILE.xml", help="Also write a JUnit report here.", show_default=False)
    ] = None,
    json_: Json = False,
) -> None:
    """Tell where runs agree to the bit; exit with 1 when they differ."""
    from gossamer.cli._compare import compare_runs
    from gossamer.cli._judge import aside, describe_comparisons, print_object

    with aside(json_):
        found = compare_runs(runs, report, junit)
    if json_:
        print_object(describe_comparisons(found))
    if not all(comparison.agrees for comparison in found):
        raise typer.Exit(PARTED_EXIT)


def replay(
    run: Annotated[Path, typer.Argument(metavar="RUN", help="Folder of a recorded run.", show_default=False)],
    set_: Overrides = None,
    seeds: Seeds = None,
) -> None:
    """Compute a free run of host, emu or hil again; exit with 1 when the bits differ."""
    from gossamer.cli._replay import replay_run

    if not replay_run(run, set_ or [], seeds):
        raise typer.Exit(PARTED_EXIT)


def report(
    runs: Folders,
    out: Annotated[
        Path | None,
        typer.Option(
            "--out",
            "-o",
            metavar="FILE",
            help="Where to write it [default: <run>/report.html; of several: compare-<runs>.html beside them].",
            show_default=False,
        ),
    ] = None,
) -> None:
    """Write one self-contained HTML page about runs."""
    from gossamer.cli._compare import report_runs

    report_runs(runs, out)


def live(
    run: Annotated[
        Path,
        typer.Argument(
            metavar="RUN|STUDY.toml|FLEET",
            help="A run's folder, a study's file, or the folder of `fleet try` or `watch`; ended or not.",
            show_default=False,
        ),
    ],
    port: Annotated[int, typer.Option(min=0, max=65535, help="Of the page [default: a free one].")] = 0,
    out: StudyOut = None,
    cache: StudyCache = None,
) -> None:
    """Follow a run, a study or a fleet in a browser on this machine; Ctrl-C ends it."""
    from gossamer.cli._live import show_live

    show_live(run, port, out, cache)


def track(
    runs: Folders,
    to: Annotated[str, typer.Option(metavar="URI", help="A server, or a store such as sqlite:///mlflow.db.")],
    experiment: Annotated[str, typer.Option(metavar="NAME", help="MLflow's experiment.")] = "gossamer",
) -> None:
    """Log recorded runs to MLflow, with their models and where these came from."""
    from gossamer.cli._track import track_runs

    track_runs(runs, to, experiment)


def logs(
    run: Annotated[Path, typer.Argument(metavar="RUN", help="Folder of a recorded run.", show_default=False)],
    node: Annotated[int | None, typer.Option(help="Of this node alone.", show_default=False)] = None,
) -> None:
    """Print what nodes said to people, and what happened in the run, by time."""
    from gossamer.cli._logs import print_logs

    print_logs(run, node)


def examples(
    out: Annotated[Path, typer.Option("--out", "-o", metavar="DIR", help="Where to put the folders.")] = Path(),
) -> None:
    """Copy the example experiments and studies to examples/ and studies/ here."""
    from gossamer.cli._examples import copy_examples

    copy_examples(out)


def study(
    study: Annotated[Path, typer.Argument(metavar="STUDY.toml", show_default=False)],
    out: StudyOut = None,
    cache: StudyCache = None,
    jobs: Annotated[
        int | None, typer.Option(min=1, help="Runs at once [default: one a core].", show_default=False)
    ] = None,
    engine: Annotated[Workers, typer.Option(help="Use the cores of this machine, or a Ray cluster.")] = Workers.LOCAL,
    ray_address: Annotated[
        str | None, typer.Option(metavar="HOST:PORT", help="Of the cluster [default: one here].", show_default=False)
    ] = None,
    track: Tracked = None,
    json_: Json = False,
    live: Annotated[bool, typer.Option("--live", help="Show the study in a browser while it goes on.")] = False,
) -> None:
    """Run many experiments, and tell which does best; what was run before is not run again."""
    from gossamer.cli._judge import aside, print_object
    from gossamer.cli._study import StudyRequest, run_study

    if engine is Workers.LOCAL and ray_address is not None:
        raise typer.BadParameter("--ray-address goes with --engine ray")
    if engine is Workers.RAY and jobs is not None:
        raise typer.BadParameter("--jobs is for the cores of this machine; a Ray cluster takes what it has free")
    with aside(json_):
        complete, found = run_study(StudyRequest(study, out, cache, jobs, engine.value, ray_address, track, live))
    if json_:
        print_object(found)
    if not complete:
        raise typer.Exit(PARTED_EXIT)
