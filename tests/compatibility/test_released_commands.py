"""The command line only grows: released_commands.txt lists what scripts may rely on.

`python tests/compatibility/test_released_commands.py` adds new commands and parameters to that list. It removes none.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from enum import EnumType
from pathlib import Path
from typing import Annotated, Any, get_args, get_type_hints

import pytest
import typer

from gossamer.cli import app, main

LIST = Path(__file__).with_name("released_commands.txt")
LEGEND = """\
# Every released command, with its arguments and options. Never remove anything: see test_released_commands.py.
# 1 is the first argument, --flag takes no value, --option= takes one, and --option=WORD is one of its choices.
# X... can be repeated, and X! must be given.
"""
Commands = dict[str, set[str]]


def choices_of(command: Any, parameter: str) -> list[str]:
    kind = get_type_hints(inspect.unwrap(command.callback))[parameter]
    return [choice for one in (kind, *get_args(kind)) if isinstance(one, EnumType) for choice in one]


def words_of(command: Any) -> Iterator[str]:
    arguments = [one for one in command.params if one.param_type_name == "argument"]
    for one in command.params:
        names = [str(arguments.index(one) + 1)] if one in arguments else [*one.opts, *one.secondary_opts]
        for name in names:
            yield name if one in arguments or one.is_flag else f"{name}="
            yield from (f"{name}={choice}" for choice in choices_of(command, one.name))
            if one.multiple or one.nargs == -1:
                yield f"{name}..."
        if one.required:
            yield f"{names[0]}!"


def declared(application: typer.Typer) -> Commands:
    found = [("gossamer", typer.main.get_command(application))]
    for path, command in found:
        found += [(f"{path} {name}", inner) for name, inner in getattr(command, "commands", {}).items()]
    return {path: set(words_of(command)) for path, command in found}


def listed() -> Commands:
    rows = [line.partition(":") for line in LIST.read_text("utf-8").splitlines() if not line.startswith("#")]
    return {path: set(words.split()) for path, _, words in rows}


def breaks(then: Commands, now: Commands) -> list[str]:
    """List what is gone, and what has become required."""
    found = [path for path in then if path not in now]
    for path in then.keys() & now.keys():
        found += [f"{path} {word}" for word in then[path] - now[path] if not word.endswith("!")]
        found += [f"{path} {word}" for word in now[path] - then[path] if word.endswith("!")]
    return sorted(found)


def grown(then: Commands, now: Commands) -> Commands:
    added = {path: then[path] | {word for word in now.get(path, ()) if not word.endswith("!")} for path in then}
    return now | added


def test_every_released_command_line_still_parses() -> None:
    assert breaks(listed(), declared(app)) == []


@pytest.mark.long
def test_the_list_has_every_command_and_parameter() -> None:
    assert grown(listed(), declared(app)) == listed(), "run: python tests/compatibility/test_released_commands.py"


MOVED = {
    "fleet": "backbone",
    "models": "esphome",
    "experiment": "data methods worst replay track schema examples",
    "board": "monitor build flash selftest bench calibrate",
}


def test_an_older_spelling_is_the_same_command() -> None:
    commands = typer.main.get_command(app).commands
    pairs = [(commands[name], commands[group].commands[name]) for group in MOVED for name in MOVED[group].split()]
    pairs += [(commands["boards"], commands["board"].commands["list"])]
    for older, newer in pairs:
        assert older.hidden and not newer.hidden
        if older.name == "data":
            older, newer = older.commands["show"], newer.commands["show"]  # noqa: PLW2901
        assert inspect.unwrap(older.callback) is inspect.unwrap(newer.callback)


@pytest.mark.long
def test_an_older_spelling_prints_the_same_and_no_warning(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["methods"]) == 0
    older = capsys.readouterr()
    assert main(["experiment", "methods"]) == 0
    assert capsys.readouterr() == older and "fedavg" in older.out and not older.err


def flash(file: str, port: str = "", ask: Annotated[bool, typer.Option("--ask")] = False) -> None: ...


@pytest.mark.parametrize(
    ("then", "found"),
    [
        ({"gossamer": {"1", "1!", "--port="}}, []),
        ({"gossamer": {"1", "1!", "--port=", "--port!"}}, []),
        ({"gossamer": {"1"}}, ["gossamer 1!"]),
        ({"gossamer": {"1", "1!", "2", "--port", "--ask="}}, ["gossamer --ask=", "gossamer --port", "gossamer 2"]),
        ({"gossamer boards": set()}, ["gossamer boards"]),
    ],
)
def test_a_break_is_noticed(then: Commands, found: list[str]) -> None:
    now = typer.Typer(add_completion=False)
    now.command()(flash)
    assert breaks(then, declared(now)) == found


if __name__ == "__main__":
    commands = sorted(grown(listed(), declared(app)).items())
    LIST.write_text(
        LEGEND + "".join(" ".join([f"{path}:", *sorted(words)]) + "\n" for path, words in commands), "utf-8"
    )
