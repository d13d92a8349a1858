"""Replace files at once: a reader, or a crash, finds the old file or the new one."""

from __future__ import annotations

import hashlib
import itertools
import os
import re
from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path, PurePath

from gossamer.system import system

_numbers = itertools.count()
_PARTIAL = re.compile(r"\.\d+-\d+-(.+)")


@contextmanager
def whole_file(path: Path) -> Iterator[Path]:
    """Yield where to write a file that then takes the place of `path`; after an error nothing has changed.

    Threads and processes may write the same file side by side: the last one's stays. Raises OSError.
    """
    system.refuse_name(path)
    system.wait_until_closed(path)  # now, so that of several files all or none are replaced
    partial = path.with_name(f".{os.getpid()}-{next(_numbers)}-{path.name}")
    try:
        yield partial
        system.replace(partial, path)
    finally:
        with suppress(OSError):
            partial.unlink(missing_ok=True)


def write_whole(path: Path, text: str, *, private: bool = False, durable: bool = False) -> None:
    """Write a text, for this user alone if it is `private`; a `durable` one survives a power cut. Raises OSError."""
    with whole_file(path) as partial, open(system.create(partial, private=private), "wb") as file:
        file.write(text.encode())
        if durable:
            file.flush()
            os.fsync(file.fileno())


def write_together(folder: Path, files: Mapping[str, bytes], private: Container[str] = ()) -> None:
    """Write files of a folder: none is replaced before all are written, so a full disk changes nothing.

    They are then renamed in the order given. Those named in `private` are for this user alone. Raises OSError, which
    names the file.
    """
    with ExitStack() as stack:
        for name in reversed(list(files)):  # the stack unwinds backwards
            partial = stack.enter_context(whole_file(folder / name))
            try:
                with open(system.create(partial, private=name in private), "wb") as file:
                    file.write(files[name])
            except OSError as error:
                raise OSError(error.errno, error.strerror, str(folder / name)) from error


def partial_files(folder: Path) -> dict[Path, str]:
    """Return the unfinished files of `whole_file` in a folder, each with the name that it was to get."""
    return {path: found[1] for path in folder.glob(".*") if (found := _PARTIAL.fullmatch(path.name))}


def named_from(folder: Path, path: Path) -> str:
    """Return how a file in a folder names a path on every system: relative to it, and with forward slashes."""
    try:
        return Path(os.path.relpath(path, folder)).as_posix()
    except ValueError:  # they are on different drives
        return path.absolute().as_posix()


def sorted_paths(paths: Iterable[Path]) -> list[Path]:
    """Sort paths in the same way on every system; on Windows, `sorted` ignores their case."""
    return sorted(paths, key=lambda path: path.parts)


def bundled(name: str) -> Path:
    """Return a folder that comes with Gossamer: `examples`, `studies` or `models`."""
    package = Path(__file__).parents[1]
    return package / name if (package / name).is_dir() else package.parent / name  # a clone without links


def write_changed(folder: Path, files: Mapping[str, bytes]) -> None:
    """Write the files that differ, because a newer one makes ESP-IDF configure and compile again."""
    for name, contents in files.items():
        if not (folder / name).is_file() or (folder / name).read_bytes() != contents:
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            write_together((folder / name).parent, {Path(name).name: contents})


def split_name(path: PurePath) -> tuple[str, str]:
    """Return a file's name without its extensions, and its format: ("0", ".csv") for `0.CSV.gz`."""
    plain = path.with_suffix("") if path.suffix.lower() == ".gz" else path
    return plain.stem, plain.suffix.lower()


def sha256_of(path: Path) -> str:
    """Return the SHA-256 of a file. Raises OSError."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
