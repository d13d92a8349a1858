"""Do `gossamer experiment methods`."""

from __future__ import annotations

import ast
from pathlib import Path

from gossamer.cli.printing import print_table
from gossamer.errors import GossamerError
from gossamer.experiment import as_toml, assumed_by, declared_defaults, split
from gossamer.rules import Program, load
from gossamer.rules.methods import METHODS, source_of


def list_methods() -> None:
    """Print each method's name and what it does."""
    print_table([[name, _summary(load(source_of(name)))] for name in METHODS], left={0, 1})


def show_method(name: str) -> None:
    """Print a method's source, assumptions and options."""
    program = load(source_of(name))
    print(f"{_summary(program)}\n\n{ast.get_docstring(ast.parse(program.text))}\n")
    print(f"file: {program.path}\nassumes: {', '.join(assumed_by(program)) or 'nothing'}\n")
    print(f'[policy]\nname = "{name}"')
    for key, value in declared_defaults(program).items():
        print(f"{key} = {as_toml(value)}")
    for option in program.options:
        print(f"{option.name} = {str(option.value).lower()}")


def copy_method(name: str, out: Path) -> None:
    """Copy a method's file to a new file, or into a folder. Raises GossamerError."""
    file, class_name = split(source_of(name))
    target = out if out.suffix == ".py" else out / file.name
    if target.exists() or target.is_symlink():
        raise GossamerError("exists already", str(target), "choose another --out")
    target.parent.mkdir(parents=True, exist_ok=True)
    target.write_bytes(file.read_bytes())
    print(f'wrote {target}; select it with [policy] name = "{target}:{class_name}"')


def _summary(program: Program) -> str:
    return str(program.read.cls.__doc__).splitlines()[0]
