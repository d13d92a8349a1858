"""Declare `gossamer board`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli.groups import exporting, running
from gossamer.cli.options import PARTED_EXIT, Commands, Desk, ExperimentFile, Json, Overrides, Overwrite, Ports

app = typer.Typer(cls=Commands, name="board", help="List, flash, test and measure boards.", rich_markup_mode=None)


def boards_(
    port: Ports = None,
    ask: Annotated[
        bool, typer.Option("--ask", help="Also query each board's bootloader. This restarts the boards.")
    ] = False,
    seconds: Annotated[float, typer.Option(min=0.1, max=3600, help="How long to listen to the boards.")] = 3.0,
    check: Annotated[
        bool, typer.Option("--check", help="Test the boards, print a report to share, and restore their flash.")
    ] = False,
    json_: Json = False,
    machine: Annotated[
        str | None,
        typer.Option(metavar="esp32s3", help="With --check: test the chip that esp-emu emulates instead of a board."),
    ] = None,
    module: Annotated[
        str | None,
        typer.Option(
            metavar="NAME",
            help="Check that each board has the flash and PSRAM of a module, such as n16r8. Restarts them.",
        ),
    ] = None,
) -> int:
    """List the connected boards.

    For each board, the list shows the port, the USB serial number and location, and the node number.
    """
    if machine is not None and (machine != "esp32s3" or port or not check):
        raise typer.BadParameter("--machine is for esp-emu: write --check --machine esp32s3, without --port")
    if module is not None:
        from gossamer.cli.hil import check_modules

        if check or json_:
            raise typer.BadParameter("--module cannot be combined with --check or --json")
        check_modules(port or [], module)
        return 0
    if check:
        from gossamer.cli.check_board import check_boards, check_emulated

        is_well = check_emulated(as_json=json_) if machine else check_boards(port or [], as_json=json_)
        return 0 if is_well else 1
    from gossamer.cli.hil import list_boards
    from gossamer.cli.judge import aside, print_object

    with aside(json_):
        found = list_boards(port or [], ask, seconds)
    if json_:
        print_object({"boards": found})
    return 0


def flash(
    experiment: ExperimentFile,
    port: Ports = None,
    boards: Desk = None,
    set_: Overrides = None,
    yes: Overwrite = False,
) -> None:
    """Flash boards as the nodes of an experiment.

    The boards are flashed in parallel. Data that a board already has is not written again.
    """
    from gossamer.cli.hil import flash_boards
    from gossamer.runs.bench import BenchRequest

    flash_boards(experiment, set_ or [], BenchRequest(tuple(port or ()), boards, agrees=yes))


def monitor(
    port: Ports = None,
    seconds: Annotated[
        float | None, typer.Option(min=0.1, help="How long to listen [default: until Ctrl-C].", show_default=False)
    ] = None,
    fleet: Annotated[
        Path | None,
        typer.Argument(
            metavar="[FLEET]",
            help="A fleet file or its folder [default: out, if it is a fleet's folder].",
            show_default=False,
        ),
    ] = None,
    save: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE.csv",
            help="Save the readings that one board prints, as `ms:20,ax:0.1` or `20,0.1`, instead of showing them.",
            show_default=False,
        ),
    ] = None,
) -> None:
    """Print the boards' logs, and teach a fleet's boards from the keyboard.

    With a fleet, predictions are shown by name, and typing the name of a class teaches it.
    """
    from gossamer.cli.board_save import save_readings
    from gossamer.cli.hil import monitor as show

    if save is None:
        show(port or [], seconds, fleet)
    elif fleet is None:
        save_readings(port or [], seconds, save)
    else:
        raise typer.BadParameter("it records a sketch's readings, so leave out FLEET", param_hint="--save")


def report(
    port: Ports = None,
    seconds: Annotated[float, typer.Option(min=0.1, max=3600, help="How long to record the log.")] = 15.0,
) -> None:
    """Print a bug report about a fleet's board, without its keys, network settings or samples.

    The board restarts, and keeps what it has learned.
    """
    from gossamer.fleet.hardware.report import report_board

    for line in report_board(port or [], seconds):
        print(line, flush=True)


def selftest(
    port: Annotated[
        str | None,
        typer.Option(
            metavar="PATH",
            help="Serial port of a board, which will be flashed [default: use the emulator].",
            show_default=False,
        ),
    ] = None,
    clock_mhz: Annotated[int, typer.Option(metavar="160|240", help="CPU frequency of the board.")] = 160,
    machine: Annotated[
        str, typer.Option(metavar="kc705|esp32s3", help="Machine to emulate. esp32s3 is the whole chip, in esp-emu.")
    ] = "kc705",
) -> None:
    """Check that a chip computes as SPEC.md specifies.

    If it does not, the command names the assumption that fails and exits with code 1.
    """
    from gossamer.cli.selftest import examine

    if clock_mhz not in (160, 240):
        raise typer.BadParameter("--clock-mhz is 160 or 240")
    if port is None and clock_mhz != 160:
        raise typer.BadParameter("--clock-mhz is for a board: add --port")
    if machine not in ("kc705", "esp32s3"):
        raise typer.BadParameter("--machine is kc705 or esp32s3")
    if port is not None and machine != "kc705":
        raise typer.BadParameter("--machine is for an emulator: leave out --port")
    if not examine(port, clock_mhz, machine):
        raise typer.Exit(PARTED_EXIT)


app.command("list")(boards_)
for _command in (monitor, report, running.build, flash, selftest, exporting.bench, running.calibrate):
    app.command()(_command)
