"""The help of every command shows placeholders instead of Python's types."""

import re

import typer

from gossamer.cli import app, main


def commands_in(command, *path):
    yield path
    for name, inner in getattr(command, "commands", {}).items():
        yield from commands_in(inner, *path, name)


def help_of(capsys, *path):
    assert main([*path, "--help"]) == 0
    return capsys.readouterr().out


def test_no_help_shows_a_python_type(capsys):
    root = typer.main.get_command(app)
    paths = list(commands_in(root))
    assert ("experiment", "data", "show") in paths
    for path in paths:
        root.main([*path, "--help"], standalone_mode=False)
        assert not re.search(r"list\[|<(int|float|str|path|Path)\b|<\w+\|", capsys.readouterr().out), path


def test_options_keep_a_placeholder_or_their_choices(capsys):
    said = help_of(capsys, "run")
    for row in "EXPERIMENT.toml|RUN  ", "--on sim|host|emu|hil ", "--threads N ", "--min-accuracy X ", "--out DIR ":
        assert row in said
    assert "kind compose|swarm|kubernetes " in help_of(capsys, "emu", "manifest")
    assert "  words|pictures  " in help_of(capsys, "fleet", "backbone")
