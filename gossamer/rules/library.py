"""Find the built-in policies, methods and schedules, from which a rule file can inherit."""

from __future__ import annotations

import re
from collections.abc import Mapping
from importlib import import_module
from pathlib import Path
from typing import Any, Final

PACKAGES: Final = ("gossamer.rules.methods", "gossamer.rules.schedules")
# These are single files. A copy stores them under these names, so none may be renamed.
POLICIES: Final = tuple(f"gossamer.rules.{name}" for name in ("former_parents", "gist", "policies", "to_all"))


def is_in_library(module: str) -> bool:
    """Tell whether a module has the name of a file of built-in policies, methods or schedules."""
    return module in POLICIES or module.rpartition(".")[0] in PACKAGES


def installed_files(package: str) -> dict[str, Path]:
    """Return the files of one of `PACKAGES`, by the names of their modules."""
    folder = Path(__file__).resolve().with_name(package.rpartition(".")[2])
    return {f"{package}.{file.stem}": file for file in sorted(folder.glob("*.py")) if file.stem != "__init__"}


def installed_texts(package: str) -> dict[str, str]:
    """Return the texts of these files."""
    return {module: file.read_text("utf-8") for module, file in installed_files(package).items()}


def home_of(name: str, texts: Mapping[str, str]) -> str | None:
    """Return the module whose text defines a class."""
    definition = re.compile(rf"^class {re.escape(name)}\(", re.MULTILINE)
    return next((module for module, text in texts.items() if definition.search(text)), None)


def import_class(package: str, name: str) -> Any:
    """Import a class from whichever file of a package defines it. Raises AttributeError."""
    if not name[:1].isupper() or (module := home_of(name, installed_texts(package))) is None:
        raise AttributeError(f"module {package!r} has no attribute {name!r}")
    return getattr(import_module(module), name)
