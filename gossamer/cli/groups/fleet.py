"""Declare `gossamer fleet`."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli.groups.thresholds import (
    Accept,
    CheckBoards,
    FleetAccuracy,
    FleetError,
    Junit,
    MaxChannelLoad,
    MaxFalseAlarms,
    MaxGaps,
    MinFound,
)
from gossamer.cli.options import PARTED_EXIT, Commands, Json, Overrides, Ports, Seeds, Verbose

app = typer.Typer(
    cls=Commands,
    name="fleet",
    help="Try, build and monitor boards that learn from sensors.\n\n"
    "The boards of a fleet learn from their own sensors and teach each other.",
    rich_markup_mode=None,
)
_SURE = 0.8
FleetFile = Annotated[Path, typer.Argument(metavar="FLEET.toml", help="The fleet file.", show_default=False)]
Built = Annotated[Path, typer.Argument(metavar="BUILT", help="The output folder of `fleet build`.", show_default=False)]
Broker = Annotated[
    str,
    typer.Option(metavar="URI", help="The boards' MQTT broker, as mqtt[s]://[USER@]HOST[:PORT].", show_default=False),
]
Name = Annotated[
    str | None,
    typer.Option(
        help="The name that the boards use at the broker, stored as `run` in their NVS"
        " [default: as flashed, or the fleet's name].",
        show_default=False,
    ),
]
Seconds = Annotated[
    int | None, typer.Option(min=1, help="Stop after this many seconds [default: at Ctrl-C].", show_default=False)
]
RunFolder = Annotated[
    Path | None,
    typer.Option("--out", "-o", metavar="DIR", help="The run folder [default: a folder in runs/].", show_default=False),
]


class Machine(StrEnum):
    """What can do the boards' work."""

    HERE = "here"
    EMU = "emu"
    CHIP = "chip"


class FleetPackage(StrEnum):
    """The build systems that a fleet can be packaged for."""

    ARDUINO = "arduino"


class Sense(StrEnum):
    """What a backbone reads."""

    WORDS = "words"
    PICTURES = "pictures"


@app.command("try")
def try_fleet(
    fleet: FleetFile,
    app_: Annotated[
        Path | None,
        typer.Option(
            "--app",
            metavar="DIR",
            help="The application: a .c file, or a folder with main.c [default: main, next to the fleet file].",
            show_default=False,
        ),
    ] = None,
    trace: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="Folder with one trace per board [default: the fleet file's fleet.scaling].",
            show_default=False,
        ),
    ] = None,
    speed: Annotated[
        float | None,
        typer.Option(min=0.01, help="Speed relative to real time [default: as fast as possible].", show_default=False),
    ] = None,
    seconds: Annotated[
        int | None,
        typer.Option(
            min=1, help="Stop after this many seconds of the traces [default: at their end].", show_default=False
        ),
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option(
            "--out", "-o", metavar="DIR", help="Output folder [default: runs/<name>-try].", show_default=False
        ),
    ] = None,
    on: Annotated[
        Machine,
        typer.Option(
            help="The backend. With emu, also run the fleet on emulated processors, to measure memory and"
            " instructions. With chip, build the project with ESP-IDF and boot it in Espressif's QEMU."
        ),
    ] = Machine.HERE,
    sure: Annotated[
        float, typer.Option(min=0, max=1, help="Minimum probability for a prediction to count as a detected event.")
    ] = _SURE,
    set_: Overrides = None,
    json_: Json = False,
    teacher: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE", help="Answer the boards' questions as `fleet answer --model` does.", show_default=False
        ),
    ] = None,
    live: Annotated[
        bool, typer.Option("--live", help="Run three boards in the browser instead, with your microphone or camera.")
    ] = False,
    min_accuracy: FleetAccuracy = None,
    min_found: MinFound = None,
    max_false_alarms: MaxFalseAlarms = None,
    junit: Junit = None,
    max_channel_load: MaxChannelLoad = None,
    max_gaps: MaxGaps = None,
    logs: Annotated[
        bool, typer.Option("--logs", help="Print what the boards do and log, also in a terminal, instead of progress.")
    ] = False,
    check_boards: CheckBoards = False,
    accept: Accept = None,
    target: FleetError = None,
    verbose: Verbose = False,
) -> None:
    """Run a fleet on this PC, with recorded sensor data.

    Each board is one process. Its sensor readings and button presses come from a trace.
    """
    if live:
        from gossamer.cli.live import try_live

        for_traces = {
            "--app": app_ is not None,
            "--trace": trace is not None,
            "--speed": speed is not None,
            "--seconds": seconds is not None,
            "--out": out is not None,
            "--on": on is not Machine.HERE,
            "--sure": sure != _SURE,
            "--json": json_,
            "--teacher": teacher is not None,
            "--min-accuracy": min_accuracy is not None,
            "--target": target is not None,
            "--min-found": min_found is not None,
            "--max-false-alarms": max_false_alarms is not None,
            "--max-channel-load": max_channel_load is not None,
            "--max-gaps": max_gaps is not None,
            "--check-boards": check_boards,
            "--accept": bool(accept),
            "--junit": junit is not None,
            "--logs": logs,
            "--verbose": verbose,
        }
        if given := [name for name, is_given in for_traces.items() if is_given]:
            raise typer.BadParameter(f"--live plays no traces and writes no results; leave out {', '.join(given)}")
        try_live(fleet, set_ or [])
        return
    from gossamer.cli.fleet_try import print_tried
    from gossamer.cli.next_step import after_trial, print_next
    from gossamer.cli.verdicts import judging
    from gossamer.fleet.trial.request import TryRequest
    from gossamer.runs.judging.thresholds import Thresholds, of_boards
    from gossamer.util.obstacle import OF_FLEETS

    thresholds = Thresholds(
        min_accuracy=min_accuracy,
        target=target,
        min_found=min_found,
        max_false_alarms=max_false_alarms,
        max_channel_load=max_channel_load,
        max_gaps=max_gaps,
        **of_boards(check_boards, accept),
    )
    with judging("fleet try", fleet, json_, junit) as results:
        thresholds.check_accepted(OF_FLEETS)
        request = TryRequest(
            fleet,
            set_ or [],
            app_,
            trace,
            speed,
            seconds,
            out,
            sure,
            on is Machine.EMU,
            teacher,
            chip=on is Machine.CHIP,
            accepted=tuple(accept or ()) if check_boards else None,
        )
        results.append(print_tried(request, thresholds, logs, verbose))
    if not json_:
        print_next([after_trial(fleet, set_ or [])])


@app.command("traces")
def import_traces(
    recordings: Annotated[
        list[Path],
        typer.Argument(
            metavar="RECORDINGS",
            help="Folders or zip files of audio, pictures or tables, sorted by class or labelled in Audacity.",
            show_default=False,
        ),
    ],
    out: Annotated[Path, typer.Option("--out", "-o", metavar="DIR", help="Output folder.")] = Path("traces"),
    fleet: Annotated[
        Path | None,
        typer.Option(
            metavar="FLEET.toml",
            help="Fleet file that gives the classes, the sample rate and the picture size [default: the one next to"
            " the output folder].",
            show_default=False,
        ),
    ] = None,
    boards: Annotated[
        int | None,
        typer.Option(min=1, max=1000, help="Number of boards [default: one per person, or 4].", show_default=False),
    ] = None,
    untaught: Annotated[
        int | None, typer.Option(min=0, help="Number of boards that get no labels [default: 1].", show_default=False)
    ] = None,
    labels: Annotated[
        int | None,
        typer.Option(
            min=0,
            help="Labelled examples per class for each taught board. With 0, only the commands that the fleet file"
            " gives as text are tested [default: 3].",
            show_default=False,
        ),
    ] = None,
    judged: Annotated[int, typer.Option(min=1, help="Maximum number of test examples per class and board.")] = 30,
    class_: Annotated[
        list[str] | None,
        typer.Option(
            "--class",
            metavar="NAME=PATTERN",
            help="Assign the folders, files and labels that match PATTERN to the class NAME. Can be repeated.",
            show_default=False,
        ),
    ] = None,
    set_: Overrides = None,
) -> None:
    """Import recordings as one trace per board.

    `fleet try` and `fleet build` read these traces.
    """
    from gossamer.cli.fleet_owner import print_imported
    from gossamer.fleet.traces.importing.command import ImportRequest

    print_imported(ImportRequest(recordings, out, fleet, set_ or [], boards, untaught, labels, judged, class_ or []))


@app.command("build")
def build_fleet(
    fleet: Annotated[Path, typer.Argument(metavar="FLEET.toml", help="The fleet file.", show_default=False)],
    boards: Annotated[
        int | None, typer.Option(min=1, max=65534, help="Number of boards [default: as in the previous build, or 2].")
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option(
            "--out",
            "-o",
            metavar="DIR",
            help="Output folder [default: out, beside the fleet file; for a library, in the Arduino sketchbook or"
            " PlatformIO's lib].",
        ),
    ] = None,
    flash_mb: Annotated[
        int | None,
        typer.Option(metavar="4|8", help="Flash size of the boards in MB [default: as in the previous build, or 4]."),
    ] = None,
    set_: Overrides = None,
    replace: Annotated[
        bool, typer.Option("--replace", help="Replace the previous image even if flashed boards would lose data.")
    ] = False,
    rescale: Annotated[
        bool,
        typer.Option("--rescale", help="Recompute the feature scaling from the traces. Boards lose their samples."),
    ] = False,
    new_key: Annotated[
        bool, typer.Option("--new-key", help="Generate a new key. Boards are locked out until they are flashed again.")
    ] = False,
    package: Annotated[
        FleetPackage | None,
        typer.Option(help="Write an Arduino library with an example sketch, which is the same for every board."),
    ] = None,
    verbose: Verbose = False,
) -> None:
    """Write the files to flash onto the boards.

    These are the partition table, the fleet's image, and one identity per board.
    """
    from gossamer.cli.fleet_owner import build_library, build_partitions
    from gossamer.util.details import printer

    say = printer(verbose)
    if package is not None:
        if boards is not None or flash_mb is not None:
            raise typer.BadParameter("a library suits any number and size of boards; leave out --boards and --flash-mb")
        build_library(fleet, set_ or [], out, say, replace=replace, rescale=rescale, new_key=new_key)
        return
    if flash_mb not in (None, 4, 8):
        raise typer.BadParameter("--flash-mb is 4 or 8")
    build_partitions(fleet, set_ or [], boards, out, flash_mb, say, replace=replace, rescale=rescale, new_key=new_key)


@app.command("flash")
def flash_fleet(
    fleet: FleetFile,
    port: Ports = None,
    out: Annotated[
        Path | None,
        typer.Option("--out", "-o", metavar="DIR", help="The fleet's folder [default: out, beside the fleet file]."),
    ] = None,
    replaces: Annotated[
        int | None, typer.Option(min=0, metavar="N", help="Give the new board the number of board N, which is gone.")
    ] = None,
    wifi: Annotated[
        str | None,
        typer.Option(
            metavar="SSID", help="The Wi-Fi network. Its password is asked for, or read from GOSSAMER_WIFI_PASSWORD."
        ),
    ] = None,
    broker: Annotated[
        str | None,
        typer.Option(metavar="URI", help="Use an MQTT broker instead of ESP-NOW, as mqtt[s]://[USER@]HOST[:PORT]."),
    ] = None,
    name: Name = None,
    set_: Overrides = None,
    replace: Annotated[
        bool, typer.Option("--replace", help="Replace the previous image even if flashed boards would lose data.")
    ] = False,
    yes: Annotated[
        bool, typer.Option("--yes", help="Do not ask before overwriting other firmware, samples or a number.")
    ] = False,
    dry_run: Annotated[
        bool, typer.Option("--dry-run", help="Read the boards and show the plan, but write nothing.")
    ] = False,
    json_: Json = False,
    board: Annotated[
        str | None, typer.Option(metavar="NAME", help="The kind of the new boards, if fleet.board lists several.")
    ] = None,
) -> None:
    """Build the program, flash the connected boards, and wait until they run.

    A known board keeps its number, its kind and what it has learned, and a new board gets the next number. The network
    settings are remembered. If the command is interrupted, repeat it.
    """
    from gossamer.cli.fleet_flash import flash
    from gossamer.fleet.folder.built_rules import load_to_build
    from gossamer.fleet.folder.default_folder import default_folder
    from gossamer.fleet.hardware.command import FlashRequest

    out = out or default_folder(fleet)
    loaded = load_to_build(fleet, set_ or [], out)
    request = FlashRequest(loaded, out, port or [], replaces, wifi, broker, name, replace, dry_run, board)
    flash(request, agrees=yes, as_json=json_)


@app.command("update")
def update_fleet(
    built: Built,
    broker: Annotated[
        str | None, typer.Option(metavar="URI", help="The boards' MQTT broker, as mqtt[s]://[USER@]HOST[:PORT].")
    ] = None,
    name: Name = None,
    first: Annotated[
        int,
        typer.Option(
            min=0, help="Number of boards that try the release first. Those with the most samples are chosen."
        ),
    ] = 1,
    node: Annotated[
        list[int] | None, typer.Option(min=0, help="Number of a board that tries it first. Can be repeated.")
    ] = None,
    tolerance: Annotated[
        int | None,
        typer.Option(
            min=0, max=100, help="Roll back if a board that tries it loses more points of accuracy [default: 5]."
        ),
    ] = None,
    anew: Annotated[bool, typer.Option("--anew", help="Send it even if boards lose weights or samples.")] = False,
    to: Annotated[
        int | None, typer.Option(min=1, metavar="RELEASE", help="Go back to a release, under a new number.")
    ] = None,
    cable: Annotated[
        bool, typer.Option("--cable", help="Write it over USB to one board (--node), which passes it on.")
    ] = False,
    list_: Annotated[bool, typer.Option("--list", help="List the releases, their parents and what differs.")] = False,
    timeout: Annotated[float, typer.Option(min=0.1, help="Seconds to wait for a board that makes no progress.")] = 60,
    port: Ports = None,
) -> None:
    """Send the newest release to running boards.

    One board tries it first, and rolls back if it gets less accurate. Then the others get it.
    """
    from gossamer.cli.fleet_owner import list_releases, update_boards
    from gossamer.fleet.broker.rollout import Plan

    if (broker is not None) + cable + list_ != 1:
        raise typer.BadParameter("give one of --broker, --cable and --list")
    if cable and len(node or []) != 1:
        raise typer.BadParameter("--cable needs one --node: the board that you will flash")
    if port and not cable:
        raise typer.BadParameter("--port is for --cable")
    if list_:
        list_releases(built)
    else:
        update_boards(built, broker, name, to, Plan(first, node or [], tolerance, anew, timeout), port or [])


@app.command("replay")
def replay_boards(
    folders: Annotated[
        list[Path],
        typer.Argument(
            metavar="FOLDER",
            help="Output folders of `fleet try`, `fleet watch --record` or `fleet build`.",
            show_default=False,
        ),
    ],
    set_: Overrides = None,
    seeds: Seeds = None,
) -> None:
    """Recompute the boards' training from their journals.

    The exit code is 1 if any bit differs from what the boards computed.
    """
    from gossamer.cli.fleet_replay import replay_fleets

    if not replay_fleets(folders, set_ or [], seeds):
        raise typer.Exit(PARTED_EXIT)


@app.command("watch")
def watch_fleet(
    built: Built,
    broker: Broker,
    name: Name = None,
    out: RunFolder = None,
    record: Annotated[
        Path | None,
        typer.Option(metavar="DIR", help="Like --out, but also save the boards' journals.", show_default=False),
    ] = None,
    seconds: Seconds = None,
) -> None:
    """Monitor running boards through their MQTT broker.

    The command shows which boards are online, and their rounds, accuracy and problems.
    """
    from gossamer.cli.fleet_owner import watch_boards

    if out and record:
        raise typer.BadParameter("--record names the run folder, too: leave out --out")
    watch_boards(built, broker, name, record or out, record is not None, seconds)


@app.command("fetch")
def fetch_fleet(
    built: Annotated[
        Path,
        typer.Argument(
            metavar="FOLDER",
            help="Output folder of `fleet build`, `fleet try` or `fleet watch --record`.",
            show_default=False,
        ),
    ],
    broker: Annotated[
        str | None,
        typer.Option(
            metavar="URI",
            help="The boards' MQTT broker [default: none; the journals are replayed instead].",
            show_default=False,
        ),
    ] = None,
    node: Annotated[
        list[int] | None,
        typer.Option(
            min=0, help="Number of a board to fetch. Can be repeated [default: all that answer].", show_default=False
        ),
    ] = None,
    name: Name = None,
    out: RunFolder = None,
    timeout: Annotated[float, typer.Option(min=0.1, help="Seconds to wait for the boards to answer.")] = 30,
) -> None:
    """Download the boards' trained models.

    The result is a run folder for `report`, `compare` and `codegen`.
    """
    from gossamer.cli.fleet_owner import fetch_boards

    fetch_boards(built, broker, name, node or [], out, timeout)


@app.command("answer")
def answer_fleet(
    built: Built,
    broker: Broker,
    model: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="Answer with this model: a folder of `fit`, a .tflite or .onnx file, or the tail of the backbone.",
            show_default=False,
        ),
    ] = None,
    person: Annotated[
        bool, typer.Option("--person", help="Ask a person, in this terminal and in Home Assistant.")
    ] = False,
    name: Name = None,
    seconds: Seconds = None,
) -> None:
    """Answer the questions of unsure boards.

    This works for fleets with `ask` under [fleet]. With both --model and --person, the model answers at once, and the
    person can correct it.
    """
    from gossamer.cli.fleet_owner import answer_boards

    if model is None and not person:
        raise typer.BadParameter("say who answers: --model FILE, --person, or both")
    answer_boards(built, broker, name, model, person=person, seconds=seconds)


@app.command("forget")
def forget_fleet(
    built: Built,
    board: Annotated[
        int, typer.Argument(metavar="BOARD", min=0, help="Number of the board. It does not have to be online.")
    ],
    broker: Broker,
    name: Name = None,
    timeout: Annotated[float, typer.Option(min=0.1, help="Seconds to wait for the boards to confirm.")] = 30,
) -> None:
    """Remove one board's samples from the whole fleet.

    This works for fleets with model.kind = "examples", and for those that learn in bursts. In bursts, a board that is
    away keeps the lessons that it has not shared yet.
    """
    from gossamer.cli.fleet_owner import forget_board

    forget_board(built, board, broker, name, timeout)


@app.command("announce")
def announce_fleet(
    built: Built,
    broker: Broker,
    name: Name = None,
    prefix: Annotated[str, typer.Option(help="Home Assistant's discovery prefix.")] = "homeassistant",
    about_ms: Annotated[
        int,
        typer.Option(
            min=1, max=86_400_000, help="A button labels the readings of this many milliseconds before its press."
        ),
    ] = 10_000,
    remove: Annotated[bool, typer.Option("--remove", help="Remove the boards from Home Assistant.")] = False,
) -> None:
    """Add the boards to Home Assistant.

    Each board becomes a device with its prediction, accuracy and problems, and one button per class.
    """
    from gossamer.cli.fleet_owner import announce_boards

    announce_boards(built, broker, name, prefix, about_ms, remove)


@app.command()
def backbone(
    kind: Annotated[
        Sense, typer.Argument(metavar="words|pictures", help="What the backbone takes as input.", show_default=False)
    ],
    out: Annotated[
        Path,
        typer.Option(
            "--out", "-o", metavar="FILE.tflite", help="Output file. Use FILE.zip for ESPHome.", show_default=False
        ),
    ],
    source: Annotated[
        str | None,
        typer.Argument(
            metavar="[SOURCE]",
            help="The pretrained file, or a folder that contains it. For words: the wheel of openwakeword 0.5.1. For"
            " pictures: mobilenet_v1_0.25_128_quant.tflite from google-coral/test_data, or the hub name"
            " timm/resnet18.a1_in1k or timm/mobilenetv3_small_050.lamb_in1k. By default, the current folder and"
            " the installed packages are searched.",
            show_default=False,
        ),
    ] = None,
    calibrate: Annotated[
        Path | None,
        typer.Option(
            metavar="PATH",
            help="Your own recordings or pictures, used to calibrate the int8 ranges [default: synthetic data].",
            show_default=False,
        ),
    ] = None,
) -> None:
    """Build an int8 feature extractor from a pretrained model.

    A fleet uses the result as its front end. The command verifies the SHA-256 of the source file and prints its
    licence.
    """
    from gossamer.cli.codegen import CONSOLE
    from gossamer.extras.backbones.build import build_backbone

    build_backbone(kind.value, source, out, calibrate, CONSOLE)
