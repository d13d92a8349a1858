"""Declare `gossamer experiment data`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli.options import Commands, ExperimentFile, Overrides

app = typer.Typer(
    cls=Commands, name="data", help="List data sets, and show how data is split among nodes.", rich_markup_mode=None
)


@app.command("show")
def show_data(
    experiment: ExperimentFile,
    set_: Overrides = None,
    out: Annotated[
        Path | None,
        typer.Option(
            "--out", "-o", metavar="FILE", help="Output file [default: runs/<name>-data.html].", show_default=False
        ),
    ] = None,
) -> None:
    """Check an experiment's data, and plot which node has which samples."""
    from gossamer.cli.data import show

    show(experiment, set_ or [], out)


@app.command("list")
def list_data() -> None:
    """List the built-in data sets."""
    from gossamer.cli.data import list_sets

    list_sets()
