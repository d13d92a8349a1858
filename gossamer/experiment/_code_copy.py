"""Copy a Python file and the user's modules that it imports into memory, so that later edits have no effect.

The copies keep their paths. Error messages therefore name the user's files, and `__file__` still leads to their folder.
"""

from __future__ import annotations

import ast
import hashlib
import linecache
import runpy
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from importlib import invalidate_caches
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import decode_source, find_spec, resolve_name, spec_from_file_location
from pathlib import Path
from types import CodeType, ModuleType
from typing import Final

_INSTALLED: Final = frozenset({"site-packages", "dist-packages"})
_LOADED: Final[dict[CodeCopy, dict[str, ModuleType]]] = {}  # Each module runs once per process, as with any import.


@dataclass(frozen=True)
class _Module:
    name: str
    path: str
    content: bytes


@dataclass(frozen=True)
class CodeCopy:
    """The contents of a file and of the modules that it imports, except installed ones."""

    content: bytes
    modules: tuple[_Module, ...]
    opened: tuple[tuple[str, str], ...] = ()  # The path and SHA-256 of the other files that running it reads.

    @classmethod
    def of(cls, file: Path) -> CodeCopy:
        """Copy a file that has run in this process, and has thus made any changes to `sys.path`. Raises OSError."""
        invalidate_caches()
        content = file.read_bytes()
        modules: dict[str, _Module] = {}
        waiting = _imports(content, "")
        while waiting:
            for spec in _own_modules(waiting.pop()):
                if spec.name not in modules:
                    module = modules[spec.name] = _Module(
                        spec.name, str(spec.origin), Path(str(spec.origin)).read_bytes()
                    )
                    waiting += _imports(module.content, spec.parent or "")
        return cls(content, tuple(modules[name] for name in sorted(modules)))

    @classmethod
    def after_running(cls, file: Path) -> CodeCopy:
        """Run and copy a file, and note what it reads in its own folder or the current one. Raises OSError."""
        from gossamer.rules._reading.imported import noting_files

        _try_running(file)
        copy = cls.of(file)
        # Libraries are imported by now, so only the user's code opens files, whatever this process did before.
        _LOADED.pop(copy, None)
        with copy.imported(), noting_files() as names:
            _try_running(file)
        paths = sorted({Path(name).resolve() for name in names})
        own = (path for path in paths if path.is_relative_to(file.parent) or path.is_relative_to(Path.cwd()))
        return replace(copy, opened=tuple((str(path), _sha256(path)) for path in own if path.is_file()))

    @property
    def further_files(self) -> dict[str, str]:
        """The SHA-256 of the modules and of the opened files, by path."""
        return {one.path: hashlib.sha256(one.content).hexdigest() for one in self.modules} | dict(self.opened)

    def changed_files(self) -> list[str]:
        """List the opened files that have other contents now."""
        return [path for path, sha256 in self.opened if Path(path).is_file() and _sha256(Path(path)) != sha256]

    @contextmanager
    def imported(self) -> Iterator[None]:
        """Let imports in the block, and readers of source code, find the copies instead of the modules."""
        if not self.modules:
            yield
            return
        finder = _Finder({module.name: module for module in self.modules})
        hidden = _take_modules(self.modules)
        sys.modules.update(_LOADED.get(self, {}))
        sys.meta_path.insert(0, finder)
        for module in self.modules:  # An entry without a time is never compared with its file.
            with suppress(SyntaxError, UnicodeError):
                lines = decode_source(module.content).splitlines(keepends=True)
                linecache.cache[module.path] = (len(module.content), None, lines, module.path)
        try:
            yield
        finally:
            sys.meta_path.remove(finder)
            _LOADED[self] = _take_modules(self.modules)
            sys.modules.update(hidden)
            for module in self.modules:
                linecache.cache.pop(module.path, None)


@dataclass(eq=False)
class _Finder:
    modules: Mapping[str, _Module]

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Return how to load the copy of a module, if there is one."""
        if (module := self.modules.get(name)) is not None:
            return spec_from_file_location(name, module.path, loader=_Loader(module))
        if any(other.startswith(f"{name}.") for other in self.modules):  # A package without `__init__.py`.
            return PathFinder.find_spec(name, path) or ModuleSpec(name, None, is_package=True)
        return None


class _Loader(SourceFileLoader):
    def __init__(self, module: _Module) -> None:
        super().__init__(module.name, module.path)
        self._content = module.content

    def get_code(self, fullname: str) -> CodeType:
        return compile(self._content, self.path, "exec", dont_inherit=True)


def _take_modules(modules: Sequence[_Module]) -> dict[str, ModuleType]:
    """Remove modules from `sys.modules` and return them, with their packages, which have them as attributes."""
    names = {name for module in modules for name in _with_packages(module.name)}
    return {name: sys.modules.pop(name) for name in names if name in sys.modules}


def _with_packages(name: str) -> list[str]:
    """Return a, a.b and a.b.c for a.b.c."""
    parts = name.split(".")
    return [".".join(parts[: end + 1]) for end in range(len(parts))]


def _imports(content: bytes, package: str) -> list[str]:
    """List the names in a file's import statements, also those in functions. Some may be members of a module."""
    names = []
    with suppress(SyntaxError, ValueError, RecursionError):  # Running the file reports these.
        for node in ast.walk(ast.parse(content)):
            if isinstance(node, ast.Import):
                names += [alias.name for alias in node.names]
            elif isinstance(node, ast.ImportFrom) and (package or not node.level):
                with suppress(ImportError):
                    module = resolve_name("." * node.level + (node.module or ""), package)
                    names += [f"{module}.{alias.name}" for alias in node.names]
    return names


def _own_modules(name: str) -> Iterator[ModuleSpec]:
    """Find the user's Python files that importing a name runs, without running them."""
    first, *inner = _with_packages(name)
    if first in ("gossamer", "__main__", *sys.stdlib_module_names):
        return
    spec = PathFinder.find_spec(first)
    with suppress(ImportError, ValueError):
        spec = spec or find_spec(first)  # An editable installation may have a finder of its own.
    while spec is not None and _INSTALLED.isdisjoint(Path(spec.origin or "").parts):
        if spec.origin is not None and spec.origin.endswith(".py") and Path(spec.origin).is_file():
            yield spec
        if not inner or spec.submodule_search_locations is None:
            return
        folders, child = list(spec.submodule_search_locations), inner.pop(0)
        # With the full name, the search for a package without `__init__.py` would need its parent to be imported.
        if (spec := PathFinder.find_spec(child.rpartition(".")[2], folders)) is not None:
            spec.name = child


def _try_running(file: Path) -> None:
    with suppress(Exception, SystemExit):  # Whoever needs the file's functions reports the error.
        runpy.run_path(str(file))


def _sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
