"""Copy a Python file and the user's modules that it imports into memory, so that later edits have no effect.

The copies keep their paths. Error messages therefore name the user's files, and `__file__` still leads to their folder.
"""

from __future__ import annotations

import ast
import hashlib
import linecache
import sys
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass, replace
from functools import lru_cache
from importlib import invalidate_caches
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import decode_source, find_spec, resolve_name, spec_from_file_location
from pathlib import Path
from types import CodeType, ModuleType
from typing import Final

from gossamer.errors import RunError
from gossamer.util.files import sha256_of

_INSTALLED: Final = frozenset({"site-packages", "dist-packages"})
_LOADED: Final[dict[CodeCopy, dict[str, ModuleType]]] = {}  # for the blocks that only read classes or check them
# A user's code runs on state that the whole process shares: `sys.modules`, `sys.path` and the global random generators.
# Threads therefore take turns with it.
USER_CODE_LOCK: Final = threading.RLock()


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
    is_draft: bool = False

    @classmethod
    def of(cls, file: Path) -> CodeCopy:
        """Copy a file that has run in this process, and has thus made any changes to `sys.path`. Raises OSError."""
        return cls.of_content(file.read_bytes())

    @classmethod
    def of_content(cls, content: bytes, further: Iterable[str] = ()) -> CodeCopy:
        """Do what `of` does, and also copy the modules with these `further` names."""
        invalidate_caches()
        modules: dict[str, _Module] = {}
        waiting = [*_imports(content, ""), *further]
        while waiting:
            for spec in _own_modules(waiting.pop()):
                if spec.name not in modules:
                    module = modules[spec.name] = _Module(
                        spec.name, str(spec.origin), Path(str(spec.origin)).read_bytes()
                    )
                    waiting += _imports(module.content, spec.parent or "")
        return cls(content, tuple(modules[name] for name in sorted(modules)))

    @classmethod
    def joined(cls, copies: Iterable[CodeCopy]) -> CodeCopy:
        """Return a copy with the modules of several. Raises RunError if two different ones have the same name."""
        modules: dict[str, _Module] = {}
        for module in (module for copy in copies for module in copy.modules):
            if (other := modules.setdefault(module.name, module)).content != module.content:
                raise RunError(f"has the same name as {other.path}, and the run needs both", module.path, "rename one")
        return cls(b"", tuple(modules.values()))

    def with_opened(self, names: Iterable[str], file: Path) -> CodeCopy:
        """Return the copy of a file with the user's files among those that running it has opened."""
        return replace(self, opened=tuple((str(path), sha256_of(path)) for path in self.own_files(names, file)))

    def own_files(self, names: Iterable[str], file: Path) -> list[Path]:
        """Select the files in the folder of the copied file, the current one, and those of a draft's modules."""
        folders = [file.parent, Path.cwd(), *(Path(one.path).resolve().parent for one in self.modules if self.is_draft)]
        paths = sorted({Path(name).resolve() for name in names})
        return [path for path in paths if any(map(path.is_relative_to, folders)) and path.is_file()]

    @property
    def text(self) -> str:
        """The file's text. That of a draft was decoded before it was copied, whatever its coding line says."""
        return self.content.decode() if self.is_draft else decode_source(self.content)

    @property
    def further_files(self) -> dict[str, str]:
        """The SHA-256 of the modules and of the opened files, by path."""
        return {one.path: hashlib.sha256(one.content).hexdigest() for one in self.modules} | dict(self.opened)

    def imports(self, package: str) -> bool:
        """Tell whether the file or one of its modules imports a package, be it inside a function."""
        contents = self.content, *(module.content for module in self.modules)
        return any(name.partition(".")[0] == package for content in contents for name in _imports(content, ""))

    def check_unchanged(self, reader: str) -> None:
        """Raise RunError if an opened file has other contents now."""
        for path, sha256 in self.opened:
            if Path(path).is_file() and sha256_of(Path(path)) != sha256:
                raise changed_error(path, reader)

    @contextmanager
    def imported(self, *, anew: bool = False) -> Iterator[None]:
        """Let imports in the block, and readers of source code, find the copies instead of the modules.

        With `anew`, the modules run again, and their state ends with the block. Without it, the block shares the
        modules of a surrounding one that has them all.
        """
        if not self.modules:
            yield
            return
        with USER_CODE_LOCK:
            around = next((one.modules for one in sys.meta_path if isinstance(one, _Finder)), {})
            is_shared = not anew and all(around.get(one.name) == one for one in self.modules)
            with nullcontext() if is_shared else self._replacing_modules(anew):
                yield

    @contextmanager
    def _replacing_modules(self, anew: bool) -> Iterator[None]:
        finder = _Finder({module.name: module for module in self.modules})
        hidden = _take_modules(self.modules)
        hidden_lines = {one.path: linecache.cache[one.path] for one in self.modules if one.path in linecache.cache}
        sys.modules.update({} if anew else _LOADED.get(self, {}))
        sys.meta_path.insert(0, finder)
        for module in self.modules:  # An entry without a time is never compared with its file.
            with suppress(SyntaxError, UnicodeError):
                lines = decode_source(module.content).splitlines(keepends=True)
                linecache.cache[module.path] = (len(module.content), None, lines, module.path)
        try:
            yield
        finally:
            sys.meta_path.remove(finder)
            loaded = _take_modules(self.modules)
            if not anew:
                _LOADED[self] = loaded
            sys.modules.update(hidden)
            for module in self.modules:
                linecache.cache.pop(module.path, None)
            linecache.cache.update(hidden_lines)


def changed_error(path: str, reader: str) -> RunError:
    """Return the error of a trial whose code reads a file that was edited during the study."""
    fix = "restore it, or repeat the command to run all trials with its new contents"
    return RunError(f"has changed since the study began, and {reader} reads it", path, fix)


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


@lru_cache(256)
def _imports(content: bytes, package: str) -> tuple[str, ...]:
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
    return tuple(names)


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
