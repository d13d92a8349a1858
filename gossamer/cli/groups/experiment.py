"""Declare `gossamer experiment`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from gossamer.cli.groups import data, results, running
from gossamer.cli.options import Commands, ExperimentFile, Json, Overrides

app = typer.Typer(
    cls=Commands,
    name="experiment",
    help="Prepare an experiment, stress it, or examine its runs.",
    rich_markup_mode=None,
)


@app.command()
def check(experiment: ExperimentFile, set_: Overrides = None) -> None:
    """Check an experiment file, and print it with all defaults filled in."""
    from gossamer.cli._check import check_experiment

    check_experiment(experiment, set_ or [])


@app.command()
def size(experiment: ExperimentFile, set_: Overrides = None, json_: Json = False) -> None:
    """Print a breakdown of the memory that one node needs."""
    from gossamer.cli._check import print_size
    from gossamer.cli.judge import aside, print_object

    with aside(json_):
        found = print_size(experiment, set_ or [])
    if json_:
        print_object(found)


@app.command()
def methods(
    name: Annotated[
        str | None, typer.Argument(metavar="[NAME]", help="Describe this method.", show_default=False)
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option(
            "--out", "-o", metavar="PATH", help="Copy the method's rule file to this .py file or folder, for editing."
        ),
    ] = None,
) -> None:
    """List the published methods that policy.name can select."""
    from gossamer.cli.methods import copy_method, list_methods, show_method

    if name is None and out is not None:
        raise typer.BadParameter("name the method to copy", param_hint="--out")
    if name is None:
        list_methods()
    elif out is None:
        show_method(name)
    else:
        copy_method(name, out)


app.command()(running.worst)
app.command()(results.replay)
app.command()(results.track)


@app.command()
def schema(
    out: Annotated[Path, typer.Option("--out", "-o", metavar="DIR", help="Output folder.")] = Path("schemas"),
) -> None:
    """Write JSON Schemas for editing the TOML files.

    With them, an editor completes, explains and checks the options of experiment, fleet and study files.
    """
    from gossamer.cli.schemas import schema_files
    from gossamer.util.outputs import check_outputs, starting_with

    files = schema_files()
    is_schema = starting_with(rb'\{\s*"\$schema": "[^"]*",\s*"title": "Gossamer \w+"')
    check_outputs([out / name for name in files], is_schema)
    out.mkdir(parents=True, exist_ok=True)
    print("Add the matching line at the top of your TOML file. The path is relative to that file.")
    for name, text in files.items():
        (out / name).write_text(text, "utf-8", newline="\n")
        print(f"#:schema {'' if out.is_absolute() else './'}{(out / name).as_posix()}")


app.command()(results.examples)
app.add_typer(data.app)
