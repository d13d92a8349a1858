"""Give a rule file the modules that it imports: stand-ins if it is only read, and the parents that it has stored."""

from __future__ import annotations

import builtins
import math
from collections.abc import Callable, Mapping
from functools import partial
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any, Final

import numpy as np

from gossamer.rules.library import PACKAGES, POLICIES, home_of, installed_files, installed_texts, is_in_library
from gossamer.rules.reading.evaluate import MODULES, StandIn

# Methods name their functions, which the reader knows by identity. The evaluator calls only those of `MODULES`.
_WHOLE: Final[Mapping[str, ModuleType]] = {"math": math, "numpy": np, "numpy.linalg": np.linalg}
_KNOWN: Final = (*MODULES, *_WHOLE, *PACKAGES)
_RULES: Final = Path(__file__).parents[1]


class Modules:
    """Find modules without running any. `read` fills in the names of a built-in file, given its module and text."""

    def __init__(self, stored: Mapping[str, str], read: Callable[[str, str, dict[str, Any]], None]) -> None:
        self._stored, self._read = stored, read
        self._parents: dict[str, dict[str, Any]] = {}

    def find(self, name: str) -> StandIn | None:
        """Return the stand-in for a module, or None if there is none."""
        if is_in_library(name):
            return self._parent(name)
        if not any(f"{known}.".startswith(f"{name}.") for known in _KNOWN):
            return None
        return StandIn(name, MODULES.get(name, {}), partial(self._member, name))

    def everything_in(self, name: str) -> dict[str, Any]:
        """Return what `from name import *` gives."""
        module, real = self.find(name), _WHOLE.get(name)
        if real is None:
            offered = self._parents.get(name) or MODULES.get(name, {})
        else:
            offered = {key: getattr(module, key) for key in getattr(real, "__all__", vars(real)) if _has(real, key)}
        return {key: value for key, value in offered.items() if not key.startswith("_")}

    def builtins(self) -> dict[str, Any]:
        """Return the built-in names for a file that runs, with an `import` that finds its stored parents."""

        def find(name: str, scope: Any = None, inner: Any = None, fromlist: Any = (), level: int = 0) -> Any:
            if level or name.partition(".")[0] != "gossamer":
                return builtins.__import__(name, scope, inner, fromlist, level)
            if name not in self._stored:
                builtins.__import__(name, scope, inner, fromlist, level)
            return self._with_stored(name if fromlist else "gossamer")

        return {**vars(builtins), "__import__": find}

    def _with_stored(self, name: str) -> Any:
        """Return an installed module, in which stored parents replace the installed ones."""
        if name in self._stored:
            return StandIn(name, {"__all__": list(self.everything_in(name))}, partial(getattr, self._parent(name)))
        if not self._leads_to_stored(name):
            return import_module(name)

        def member(key: str) -> Any:
            if self._leads_to_stored(f"{name}.{key}"):
                return self._with_stored(f"{name}.{key}")
            home = home_of(key, self._stored_in(name))
            return getattr(self._parent(home) if home else import_module(name), key)

        return StandIn(name, {}, member)

    def _leads_to_stored(self, name: str) -> bool:
        return any(f"{module}.".startswith(f"{name}.") for module in self._stored)

    def _stored_in(self, package: str) -> dict[str, str]:
        return {module: text for module, text in self._stored.items() if module.rpartition(".")[0] == package}

    def _member(self, module: str, name: str) -> Any:
        if inner := self.find(f"{module}.{name}"):
            return inner
        if module in _WHOLE and not name.startswith("_"):
            return getattr(_WHOLE[module], name)
        if module in PACKAGES:
            if home := home_of(name, self._stored_in(module)) or home_of(name, installed_texts(module)):
                return getattr(self._parent(home), name)
        raise AttributeError(name)

    def _parent(self, module: str) -> StandIn | None:
        if module not in self._parents:
            package, _, stem = module.rpartition(".")
            file = _RULES / f"{stem}.py" if module in POLICIES else installed_files(package).get(module)
            if (text := self._stored.get(module, file.read_text("utf-8") if file else None)) is None:
                return None
            self._parents[module] = {"__name__": module}  # before it is read, so that a cycle of imports ends
            self._read(module, text, self._parents[module])
        return StandIn(module, self._parents[module])


def _has(module: ModuleType, name: str) -> bool:
    """Tell whether a public name is there without importing anything more."""
    return name in vars(module) and not name.startswith("_")
