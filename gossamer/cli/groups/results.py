"""Declare what is made of recorded runs and studies, and the examples."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli.groups.thresholds import (
    Junit,
    MaxBytes,
    MaxFalseAlarms,
    MaxJoules,
    MaxSeconds,
    MinAccuracy,
    MinFound,
    TargetScore,
)
from gossamer.cli.groups.trial_arguments import Folder, Folders, list_trials, opened
from gossamer.cli.options import (
    PARTED_EXIT,
    Figures,
    Jobs,
    Json,
    Overrides,
    RayAddress,
    Seeds,
    Tracked,
    WorkersEngine,
)

StudyOut = Annotated[
    Path | None,
    typer.Option(
        "--out",
        "-o",
        metavar="DIR",
        help="Folder for the study's results [default: runs/<name>-study].",
        show_default=False,
    ),
]
StudyCache = Annotated[
    Path | None,
    typer.Option(
        help="Folder for the results of individual runs, which several studies can share [default: trials, in the"
        " study's folder].",
        show_default=False,
    ),
]


def compare(
    runs: Folders,
    report: Annotated[Path | None, typer.Option(metavar="FILE", help="Also write an HTML report to this file.")] = None,
    junit: Junit = None,
    json_: Json = False,
) -> None:
    """Check whether runs are identical, bit for bit.

    If one run had an algorithm in plain Python and the other its translation to C, they only need to agree within a
    tolerance. So do a run of the engine torch and another run of its experiment. The exit code is 1 if the runs differ.
    """
    from gossamer.cli._compare import compare_runs
    from gossamer.cli.judge import aside, describe_comparisons, print_object

    with aside(json_):
        found = compare_runs(runs, report, junit)
    if json_:
        print_object(describe_comparisons(found))
    if not all(comparison.agrees for comparison in found):
        raise typer.Exit(PARTED_EXIT)


def replay(
    run: Folder,
    set_: Overrides = None,
    seeds: Seeds = None,
) -> None:
    """Recompute a recorded run of free-running nodes.

    The run must have been made on host, emu or hil. The exit code is 1 if any bit differs from the record.
    """
    from gossamer.cli.replay import replay_run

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
            help="Output file [default: <run>/report.html, or compare-<runs>.html next to several runs].",
            show_default=False,
        ),
    ] = None,
) -> None:
    """Write a self-contained HTML report on one or more runs.

    Given the folder of a study, it lists the study's trials. Any command that takes a run also takes a trial.
    """
    from gossamer.cli._compare import report_runs

    if len(runs) == 1 and out is None and (runs[0] / "table.csv").is_file() and not (runs[0] / "run.json").exists():
        list_trials(runs[0])
    else:
        report_runs(runs, out)


def live(
    run: Annotated[
        Path,
        typer.Argument(
            metavar="RUN|STUDY.toml|FLEET",
            help="A run folder, a study file, or the output folder of `fleet try` or `fleet watch`. It can be running"
            " or finished.",
            show_default=False,
            callback=opened,
        ),
    ],
    port: Annotated[int, typer.Option(min=0, max=65535, help="TCP port of the page [default: a free port].")] = 0,
    out: StudyOut = None,
    cache: StudyCache = None,
) -> None:
    """Follow a run, a study or a fleet in the browser.

    The page is served on this machine until you press Ctrl-C.
    """
    from gossamer.cli.live import show_live

    show_live(run, port, out, cache)


def track(
    runs: Folders,
    to: Annotated[str, typer.Option(metavar="URI", help="An MLflow server, or a store such as sqlite:///mlflow.db.")],
    experiment: Annotated[str, typer.Option(metavar="NAME", help="Name of the MLflow experiment.")] = "gossamer",
) -> None:
    """Log recorded runs and their models to MLflow."""
    from gossamer.cli._compare import track_runs

    track_runs(runs, to, experiment)


def logs(
    run: Folder,
    node: Annotated[int | None, typer.Option(help="Show only this node.", show_default=False)] = None,
) -> None:
    """Print a run's node logs and events in time order."""
    from gossamer.cli._compare import print_logs

    print_logs(run, node)


def examples(
    out: Annotated[
        Path, typer.Option("--out", "-o", metavar="DIR", help="Folder in which examples/ and studies/ are created.")
    ] = Path(),
) -> None:
    """Copy the bundled examples and studies to a folder."""
    from gossamer.cli.new import copy_examples

    copy_examples(out)


def study(
    study: Annotated[Path, typer.Argument(metavar="STUDY.toml", help="The study file.", show_default=False)],
    out: StudyOut = None,
    cache: StudyCache = None,
    jobs: Jobs = None,
    engine: WorkersEngine = "local",
    ray_address: RayAddress = None,
    track: Tracked = None,
    json_: Json = False,
    live: Annotated[bool, typer.Option("--live", help="Show the study's progress in the browser.")] = False,
    more: Annotated[
        list[Path] | None,
        typer.Argument(
            metavar="MORE.toml",
            help="Further study files to run afterwards. With --out, each study gets a subfolder named after its file.",
            show_default=False,
        ),
    ] = None,
    min_accuracy: MinAccuracy = None,
    max_bytes: MaxBytes = None,
    target: TargetScore = None,
    max_seconds: MaxSeconds = None,
    max_joules: MaxJoules = None,
    case: Annotated[
        list[str] | None,
        typer.Option(
            metavar="NAME", help="Apply the thresholds only to this case. Can be repeated [default: all cases]."
        ),
    ] = None,
    junit: Junit = None,
    min_found: MinFound = None,
    max_false_alarms: MaxFalseAlarms = None,
    figures: Figures = False,
) -> None:
    """Run many experiments and rank the results.

    Runs that already have a result are not repeated. Thresholds apply to each case's means over the seeds.
    """
    from gossamer.cli.serving import kept_on_terminal
    from gossamer.cli.study import StudyRequest, run_studies
    from gossamer.cli.verdicts import judging
    from gossamer.runs.engines import check_engine
    from gossamer.runs.judging.thresholds import Thresholds

    check_engine(engine, jobs, ray_address)
    request = StudyRequest(study, out, cache, jobs, engine, ray_address, track, live, figures)
    thresholds = Thresholds(
        min_accuracy=min_accuracy,
        target=target,
        max_bytes=max_bytes,
        max_seconds=max_seconds,
        max_joules=max_joules,
        min_found=min_found,
        max_false_alarms=max_false_alarms,
    )
    with kept_on_terminal() as serve, judging("study", study, json_, junit) as results:
        for result in run_studies(replace(request, serve=serve), more or (), thresholds, case or ()):
            results.append(result)
