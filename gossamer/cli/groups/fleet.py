"""Declare `gossamer fleet`."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli._options import PARTED_EXIT, Commands, Json, Overrides, Seeds
from gossamer.cli.groups._fleet_build import build_fleet

app = typer.Typer(
    cls=Commands, help="Boards that learn from their own sensors, and teach each other.", rich_markup_mode=None
)
FleetFile = Annotated[Path, typer.Argument(metavar="FLEET.toml", show_default=False)]
Built = Annotated[
    Path, typer.Argument(metavar="BUILT", help="The folder that `fleet build` wrote.", show_default=False)
]
Broker = Annotated[
    str, typer.Option(metavar="URI", help="The boards' broker: mqtt[s]://[USER@]HOST[:PORT].", show_default=False)
]
Name = Annotated[
    str | None, typer.Option(help="`run` in the boards' NVS [default: the fleet's name].", show_default=False)
]
RunFolder = Annotated[
    Path | None,
    typer.Option("--out", "-o", metavar="DIR", help="The run folder [default: in runs/].", show_default=False),
]


class Machine(StrEnum):
    """What can do the boards' work."""

    HERE = "here"
    EMU = "emu"


@app.command("try")
def try_fleet(
    fleet: FleetFile,
    app_: Annotated[
        Path | None,
        typer.Option(
            "--app",
            metavar="DIR",
            help="The application: a folder with main.c, or a .c file [default: main, beside the file].",
            show_default=False,
        ),
    ] = None,
    trace: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR", help="One trace per board [default: fleet.scaling of the file].", show_default=False
        ),
    ] = None,
    speed: Annotated[
        float | None,
        typer.Option(min=0.01, help="Times as fast as the clock [default: as fast as it goes].", show_default=False),
    ] = None,
    seconds: Annotated[
        int | None, typer.Option(min=1, help="Stop after so long [default: with the traces].", show_default=False)
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option(
            "--out", "-o", metavar="DIR", help="Folder of the boards [default: runs/<name>-try].", show_default=False
        ),
    ] = None,
    on: Annotated[
        Machine, typer.Option(help="emu: also run the fleet on emulated processors, for memory and instructions.")
    ] = Machine.HERE,
    sure: Annotated[
        float, typer.Option(min=0, max=1, help="Answers below this probability do not name an event.")
    ] = 0.8,
    set_: Overrides = None,
    json_: Json = False,
) -> None:
    """Run an application on this PC, a process a board, with sensor and buttons from traces."""
    from gossamer.cli._fleet import print_tried
    from gossamer.cli._judge import aside, print_object
    from gossamer.runs.trying import TryRequest

    with aside(json_):
        found = print_tried(TryRequest(fleet, set_ or [], app_, trace, speed, seconds, out, sure, on is Machine.EMU))
    if json_:
        print_object(found)


@app.command("traces")
def import_traces(
    recordings: Annotated[
        list[Path],
        typer.Argument(
            metavar="RECORDINGS...",
            help="Folders or zip files of audio, pictures or tables, sorted by class or with Audacity's labels.",
            show_default=False,
        ),
    ],
    out: Annotated[Path, typer.Option("--out", "-o", metavar="DIR", help="Folder of the traces.")] = Path("traces"),
    fleet: Annotated[
        Path | None,
        typer.Option(
            metavar="FLEET.toml",
            help="Gives the classes, the rate and the picture size [default: the fleet file beside DIR].",
            show_default=False,
        ),
    ] = None,
    boards: Annotated[
        int | None,
        typer.Option(min=1, max=1000, help="Number of boards [default: one per person, or 4].", show_default=False),
    ] = None,
    untaught: Annotated[
        int | None, typer.Option(min=0, help="Boards that are never taught [default: 1].", show_default=False)
    ] = None,
    labels: Annotated[
        int | None, typer.Option(min=1, help="Labels per class and taught board [default: 3].", show_default=False)
    ] = None,
    judged: Annotated[int, typer.Option(min=1, help="The most examples per class that a board is judged on.")] = 30,
    class_: Annotated[
        list[str] | None,
        typer.Option(
            "--class",
            metavar="NAME=PATTERN",
            help="Take folders, files and labels that match as this class; may be repeated.",
            show_default=False,
        ),
    ] = None,
    set_: Overrides = None,
) -> None:
    """Import recordings as one trace per board, for `fleet try` and `fleet build`."""
    from gossamer.cli._fleet_traces import print_imported
    from gossamer.fleet._importing.command import ImportRequest

    print_imported(ImportRequest(recordings, out, fleet, set_ or [], boards, untaught, labels, judged, class_ or []))


@app.command("replay")
def replay_boards(
    folders: Annotated[
        list[Path],
        typer.Argument(metavar="FOLDER...", help="Of `fleet try`, `watch --record` or `build`.", show_default=False),
    ],
    set_: Overrides = None,
    seeds: Seeds = None,
) -> None:
    """Compute what boards did again from their journals; exit with 1 when a bit differs."""
    from gossamer.cli._fleet_replay import replay_fleets

    if not replay_fleets(folders, set_ or [], seeds):
        raise typer.Exit(PARTED_EXIT)


app.command("build")(build_fleet)


@app.command("watch")
def watch_fleet(
    built: Built,
    broker: Broker,
    name: Name = None,
    out: RunFolder = None,
    record: Annotated[
        Path | None, typer.Option(metavar="DIR", help="As --out, with the boards' journals in it.", show_default=False)
    ] = None,
    seconds: Annotated[
        int | None, typer.Option(min=1, help="Stop after so long [default: at Ctrl-C].", show_default=False)
    ] = None,
) -> None:
    """Follow boards at their broker: who is there, rounds, accuracy, trouble."""
    from gossamer.cli._fleet_owner import watch_boards

    if out and record:
        raise typer.BadParameter("--record names the run folder, too: leave out --out")
    watch_boards(built, broker, name, record or out, record is not None, seconds)


@app.command("fetch")
def fetch_fleet(
    built: Annotated[
        Path, typer.Argument(metavar="FOLDER", help="Of `fleet build`, `try` or `watch --record`.", show_default=False)
    ],
    broker: Annotated[
        str | None,
        typer.Option(
            metavar="URI", help="The boards' broker [default: none; replay the journals].", show_default=False
        ),
    ] = None,
    node: Annotated[
        list[int] | None,
        typer.Option(min=0, help="A board; may be repeated [default: all that answer].", show_default=False),
    ] = None,
    name: Name = None,
    out: RunFolder = None,
    timeout: Annotated[float, typer.Option(min=0.1, help="Seconds to wait for the answers.")] = 30,
) -> None:
    """Ask boards for what they have learned: a run folder for report, compare and quantize-run."""
    from gossamer.cli._fleet_owner import fetch_boards

    fetch_boards(built, broker, name, node or [], out, timeout)


@app.command("forget")
def forget_fleet(
    built: Built,
    board: Annotated[int, typer.Argument(metavar="BOARD", min=0, help="Its number; it need not be there.")],
    broker: Broker,
    name: Name = None,
    timeout: Annotated[float, typer.Option(min=0.1, help="Seconds to wait for the boards to confirm.")] = 30,
) -> None:
    """Withdraw everything that a board was taught, on all boards of a fleet that shares examples."""
    from gossamer.cli._fleet_forget import forget_board

    forget_board(built, board, broker, name, timeout)


@app.command("announce")
def announce_fleet(
    built: Built,
    broker: Broker,
    name: Name = None,
    prefix: Annotated[str, typer.Option(help="Home Assistant's discovery prefix.")] = "homeassistant",
    about_ms: Annotated[
        int, typer.Option(min=1, max=86_400_000, help="The time that a button says something about.")
    ] = 10_000,
    remove: Annotated[bool, typer.Option("--remove", help="Make it forget them.")] = False,
) -> None:
    """Show boards in Home Assistant: guess, accuracy, trouble, and a button a class."""
    from gossamer.cli._fleet_owner import announce_boards

    announce_boards(built, broker, name, prefix, about_ms, remove)
