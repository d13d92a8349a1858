"""Hash what a compiler reads for a source file, so that an object is rebuilt only when one of its inputs changed."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

_INCLUDE: Final = re.compile(
    rb'(?:#[ \t]*include(?=[ \t]*("?))|__has_include[ \t]*\(|\.incbin|\.include)[ \t]*(?:["<]([^">\n]+)|(\w))'
)
_DIRECTIVES: Final[dict[bytes, list[tuple[bytes, ...]]]] = {}  # The matches of _INCLUDE, by the hash of the text.


class _File(NamedTuple):
    text: bytes
    digest: bytes
    included: list[str]


class Inputs:
    """Follow the includes of sources that are compiled with `flags` and the further include `folders`.

    Conditionals are not evaluated, and a name counts in every folder that may supply it, so the result covers all that
    the compiler reads outside the system's own folders. Hashes cover contents and not locations: two checkouts, or two
    builds with different include folders, share their objects. Each file is read once; make a new instance per build.
    """

    def __init__(self, flags: Sequence[str], folders: Sequence[Path]) -> None:
        self.flags = tuple(flag for flag in flags if not flag.startswith("-I"))  # those that the hashes do not cover
        given = [flag[2:] for flag in flags if flag.startswith("-I")]
        self._folders = list(dict.fromkeys([*given, *map(str, folders)]))
        self._forced = [name for flag, name in zip(flags, flags[1:], strict=False) if flag == "-include"]
        self._files: dict[str, _File] = {}
        self._found: dict[str, list[str]] = {}
        self._beside: dict[tuple[str, str], list[str]] = {}
        self._real: Callable[[str], str] = cache(os.path.realpath)

    def digest(self, source: Path, flags: Sequence[str] | None = None) -> str:
        """Return a hash of a source file and of all that it includes. Raises OSError.

        `flags` are the file's own, if they may lack an `-include` of the build.
        """
        forced = [name for name in self._forced if flags is None or name in flags]
        digest = hashlib.sha256(os.fsencode(source.name))
        seen: dict[str, int] = {}
        for path in self._walk(source, forced):
            if path not in seen:
                seen[path] = len(seen)
                digest.update(self._read(path).digest)
            digest.update(seen[path].to_bytes(4))
        return digest.hexdigest()

    def mentions(self, source: Path, word: str, except_in: str = "") -> bool:
        """Tell whether a word occurs in a source file or in anything that it includes. Raises OSError.

        A header whose name is `except_in` does not count.
        """
        paths = {path for path in self._walk(source, self._forced) if os.path.basename(path) != except_in}
        return any(word.encode() in self._read(path).text for path in paths)

    def _walk(self, source: Path, forced: Sequence[str]) -> list[str]:
        """List a source and the files that it includes, each as often as an include names it."""
        seen = set()
        paths = [str(source.absolute()), *(path for name in forced for path in self._find(name, os.curdir))]
        for path in paths:  # grows while it is walked
            if path not in seen:
                seen.add(path)
                paths += self._read(path).included
        return paths

    def _read(self, path: str) -> _File:
        if path not in self._files:
            with open(path, "rb", buffering=0) as file:
                text = file.read()
            digest = hashlib.sha256(text).digest()
            if digest not in _DIRECTIVES:
                _DIRECTIVES[digest] = _INCLUDE.findall(b"\n".join(line for line in text.split(b"\n") if b"inc" in line))
            self._files[path] = _File(text, digest, list(self._included(digest, os.path.dirname(path))))
        return self._files[path]

    def _included(self, digest: bytes, folder: str) -> Iterator[str]:
        for quote, name, macro in _DIRECTIVES[digest]:
            if macro:  # `#include NAME` can mean any header
                yield from (str(path) for each in (folder, *self._folders) for path in sorted(Path(each).glob("*.h")))
            elif quote and (beside := self._find_beside(os.fsdecode(name), folder)):
                yield from beside  # For `#include "name"`, the compiler looks no further.
            else:
                yield from self._find(os.fsdecode(name), folder)

    def _find(self, name: str, beside: str) -> list[str]:
        if name not in self._found:
            self._found[name] = self._existing(name, self._folders)
        return list(dict.fromkeys([*self._find_beside(name, beside), *self._found[name]]))

    def _find_beside(self, name: str, folder: str) -> list[str]:
        if (name, folder) not in self._beside:
            self._beside[name, folder] = self._existing(name, [folder])
        return self._beside[name, folder]

    def _existing(self, name: str, folders: Sequence[str]) -> list[str]:
        paths = (os.path.join(folder, name) for folder in folders)
        # Most candidates do not exist, which `access` reports without the cost of an exception.
        return [self._resolved(path) for path in paths if os.access(path, os.F_OK) and os.path.isfile(path)]

    def _resolved(self, path: str) -> str:
        """Return the real path of a file, resolving each folder only once."""
        folder, name = os.path.split(path)
        return self._real(path) if os.path.islink(path) else os.path.join(self._real(folder), name)
