"""Find the files in folders and zip files, and read the class and the person from their paths.

A file in a phone's format, such as M4A or HEIC, is not read if a WAV, JPEG or similar file of the same name lies beside
it.
"""

from __future__ import annotations

import re
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from itertools import compress
from pathlib import Path, PurePosixPath
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.traces.cells import find_class
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.importing.output import MANIFEST
from gossamer.models.files import in_order, layouts
from gossamer.util.files import split_name

_PAPERS: Final = re.compile(r"(?i)(readme|licen[cs]e|copying|credits|notice|thumbs\.db|desktop\.ini)")
_SYSTEM: Final = re.compile(r"\..*|__MACOSX|__pycache__")


@dataclass(frozen=True)
class Found:
    """Hold a file, and the names of the folders that lead to it from the one that the user named."""

    entry: Entry
    folders: tuple[str, ...]

    @property
    def stem(self) -> str:
        """Return the name without extensions."""
        return split_name(self.entry.path)[0]

    @property
    def kind(self) -> str:
        """Return the extension that tells the format."""
        return split_name(self.entry.path)[1]


def find_files(roots: Sequence[Path], stack: ExitStack) -> list[Found]:
    """Return the files of folders and zip files in order; `stack` closes the zip files. Raises RunError."""
    found: list[Found] = []
    for root in roots:
        if not root.exists():
            raise RunError("does not exist", str(root), "name a folder, a zip file or a recording")
        try:
            found += _walk(root, () if root.is_dir() or root.suffix.lower() == ".zip" else ("",), stack, set())
            if root.is_file() and (track := root.with_name(f"{split_name(root)[0]}.txt")).is_file():
                found.append(Found(Entry(track), ("",)))
        except OSError as error:
            raise RunError(f"cannot be read: {error.strerror}", str(error.filename or root)) from error
    once = {one.entry.path.absolute(): one for one in found}
    return [one for one in once.values() if not _PAPERS.match(one.entry.path.name)]


def _walk(path: Path, above: tuple[str, ...], stack: ExitStack, seen: set[Path]) -> Iterator[Found]:
    if path.is_dir():
        if path.resolve() in seen or (above and (path / MANIFEST).exists()):  # a loop of links; an earlier import
            return
        seen.add(path.resolve())
        for inner in in_order(path.iterdir()):
            yield from _walk(inner, (*above, path.name or path.resolve().name), stack, seen)
    elif path.suffix.lower() == ".zip":
        yield from _members(path, (*above, path.stem), stack)
    elif path.is_file():
        yield Found(Entry(path), above)


def _members(path: Path, above: tuple[str, ...], stack: ExitStack) -> Iterator[Found]:
    try:
        archive = stack.enter_context(zipfile.ZipFile(path))
    except (zipfile.BadZipFile, NotImplementedError, ValueError) as error:
        raise RunError(f"is not a complete zip file: {error}", str(path), "copy or download it again") from error
    members = {}
    for member in archive.infolist():
        parts = PurePosixPath(member.filename.replace("\\", "/").lstrip("/")).parts
        if parts and not member.is_dir() and not any(map(_SYSTEM.fullmatch, parts)):
            members[path.joinpath(*parts)] = Found(Entry(path.joinpath(*parts), archive, member), (*above, *parts[:-1]))
    yield from (members[name] for name in sorted(in_order(members), key=lambda name: name.parent.parts))


@dataclass(frozen=True)
class Namer:
    """Tell the classes of files and labels. `patterns` are pairs of a class and a pattern for names.

    A typed class is also found by its name or one of its `wordings`, whatever separates the words.
    """

    classes: Sequence[str]
    patterns: Sequence[tuple[str, str]]
    wordings: Mapping[str, Sequence[str]] = field(default_factory=dict)
    _used: set[str] = field(default_factory=set)

    @property
    def unused(self) -> list[str]:
        """Return the patterns that have not decided the class of any name so far."""
        return [pattern for _, pattern in self.patterns if pattern not in self._used]

    def of_word(self, word: str) -> str | None:
        """Return the class that a label or a name stands for."""
        for name, pattern in self.patterns:
            if fnmatchcase(word.casefold(), pattern.casefold()):
                self._used.add(pattern)
                return name
        if (place := find_class(word, self.classes)) is not None:
            return self.classes[place]
        if words := _words(word):
            for name, texts in self.wordings.items():
                if words in map(_words, (name, *texts)):
                    return name
        return None

    def held_out(self, files: Sequence[Found]) -> set[Path]:
        """Return the files that the owner has set aside for testing. The name of a class sets none aside."""
        splits = [[one.folders[depth] for depth in self._splits(one.folders, one.stem)] for one in files]
        marks = ["test" in map(layouts.split_of, folders) for folders in splits]
        if not any(marks):
            names = [self.of_path(one.folders, one.stem)[0] or "" for one in files]
            marks = layouts.are_tests([PurePosixPath(*one.folders, one.stem) for one in files])
            taught = {name for name, is_test in zip(names, marks, strict=True) if not is_test}
            marks = [is_test and (name in taught or not name) for name, is_test in zip(names, marks, strict=True)]
        return {one.entry.path for one in compress(files, marks)}

    def _splits(self, folders: Sequence[str], stem: str) -> list[int]:
        """Return the depths of folders such as `train` and `test`, unless the last one is the file's only class."""
        found = [depth for depth, name in enumerate(folders) if depth and layouts.split_of(name)]
        others = [*(name for depth, name in enumerate(folders) if depth and depth not in found), *_beginnings(stem)]
        if len(folders) - 1 in found and find_class(folders[-1], self.classes) is not None:
            if all(find_class(name, self.classes) is None for name in others):
                found.pop()
        return found

    def of_path(self, folders: Sequence[str], stem: str) -> tuple[str | None, str]:
        """Return the class of a file, which may be none of the fleet's, and its group: the folders above its class."""
        splits = self._splits(folders, stem)
        names = [name for depth, name in enumerate(folders) if depth and depth not in splits]
        for name, pattern in self.patterns:  # the first pattern that fits wins, wherever in the path
            for depth, word in reversed(list(enumerate([*names, stem]))):
                if fnmatchcase(word.casefold(), pattern.casefold()):
                    self._used.add(pattern)
                    return name, "/".join([folders[0], *names[: min(depth, len(names) - 1)]])
        names.insert(0, folders[0])
        for depth in reversed(range(1, len(names))):
            if found := self.of_word(names[depth]):
                return found, "/".join(names[:depth])
        by_name = next(filter(None, map(self.of_word, _beginnings(stem))), None)
        if by_name and not (stem.isdecimal() and len(names) > 1):  # `noise/1.wav` is no recording of the class 1
            return by_name, "/".join(names)
        if len(names) > 1:
            return names[-1], "/".join(names[:-1])
        return self.of_word(names[0]), ""


def _words(text: str) -> list[str]:
    return re.findall(r"[^\W_]+", text.casefold())


def _beginnings(stem: str) -> list[str]:
    """Return a file's name and its leading words, longest first."""
    return [stem, *reversed([stem[: cut.start()] for cut in re.finditer(r"[._ -]|(?<=\D)\d+$", stem)])]
