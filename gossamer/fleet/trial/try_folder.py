"""Reserve and empty the folder of `gossamer fleet try`."""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.folder.folder import KEY
from gossamer.results.own_files import rule_copies
from gossamer.system import system
from gossamer.util.outputs import IsOwn, check_outputs, files_below, starting_with
from gossamer.util.whole_folder import recover

_MARKER: Final = "board.txt"  # marks a folder that may be emptied
_is_marker: Final = starting_with(rb"Boards of `gossamer ")
_OWN_FILES: Final = re.compile(
    r"""
    board\.txt | lock | \.gitignore | \.gitattributes | \.DS_Store | Thumbs\.db | report\.html
    | (experiment|fleet-file|measured)\.toml | (run|fleet|boards|bursts|guesses|review|workload)\.json
    | (metrics|events)\.jsonl | experiment\.bin | backbone\.tflite | weights\.np[yz] | model\.npz
    | (state|given|releases)/.+ | requests/\d+ | nodes/node-\d+\.log | figures/\w+-\w+\.(pdf|svg)
    | \d+/(experiment|identity|journal|flash|nvs|device|frames|chip-flash|chip-efuses|trace|trace-\d+)\.bin
    | \d+/(console|qemu)\.log
    """,
    re.VERBOSE,
)
_PARTIAL: Final = re.compile(r"(?<![^/])\.\d+-\d+-")  # `whole_file` puts this before the name of an unfinished file.
_ELSEWHERE: Final = "choose another folder with --out"


@contextmanager
def emptied(folder: Path) -> Iterator[None]:
    """Empty a folder that is new or from an earlier try, and keep other tries out of it. Raises RunError, OSError."""
    folder.mkdir(parents=True, exist_ok=True)
    with ExitStack() as stack:
        try:
            stack.enter_context(system.locked(folder, wait=False))  # the folder itself outlasts its files
        except BlockingIOError as error:
            what = "another `gossamer fleet try` is running in this folder"
            raise RunError(what, str(folder), f"wait for it, or {_ELSEWHERE}") from error
        recover(folder)
        if key := next(folder.rglob(KEY), None):
            what = f"holds a fleet's key, {key.relative_to(folder)}, which `fleet try` would delete"
            raise RunError(what, str(folder), _ELSEWHERE)
        if any(folder.iterdir()) and not ((folder / _MARKER).is_file() and _is_marker(folder / _MARKER)):
            raise RunError("has other files", str(folder), _ELSEWHERE)
        check_outputs(files_below(folder.resolve()), own_files_of(folder.resolve()))
        _clear(folder)
        try:
            yield
        finally:
            if not (folder / _MARKER).exists():  # the run did not begin; the next try would refuse what is left of it
                with suppress(OSError):
                    _clear(folder)


def own_files_of(folder: Path) -> IsOwn:
    """Return the test of whether a file below the folder of a try or a run is one that these write."""
    copies = rule_copies(folder)

    def is_own(path: Path) -> bool:
        name = _PARTIAL.sub("", path.relative_to(folder).as_posix())
        return name in copies or _OWN_FILES.fullmatch(name) is not None

    return is_own


def mark(folder: Path) -> None:
    """Allow the next try to empty a folder. Call this after its record has begun, which needs an empty folder."""
    (folder / _MARKER).write_text(
        "Boards of `gossamer fleet try`, one folder each; the next deletes them.\n", "utf-8", newline="\n"
    )


def _clear(folder: Path) -> None:
    for path in sorted(folder.iterdir(), key=lambda path: path.name == _MARKER):  # the marker goes last
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()
