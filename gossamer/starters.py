"""Create a project from one of the starters that come with Gossamer. Each starter is an entry in `STARTS`."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.new.boards import choose_boards, write_boards
from gossamer.fleet.new.tables import BoardTables, example_tables, write_tables
from gossamer.runs.workflow import write_ci
from gossamer.system import IS_WINDOWS, quoted, system
from gossamer.util.children import PythonChild
from gossamer.util.files import bundled
from gossamer.util.suggestions import did_you_mean, joined_advice, similar_names
from gossamer.util.whole_folder import copy_files, entries, whole_folder

_EXAMPLES: Final = bundled("examples")
_MADE: Final = ("traces", "runs", "build", "out", "__pycache__")  # An example's programs, or pip, make these.
_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")


@dataclass(frozen=True)
class Start:
    """A starter, whose files are those of examples/start/<kind>, copied over those of `example` if it has one.

    `commands` are the next steps, with {file} for the experiment, {run} for its run folder, and {folder}.
    `makes` is a script of the starter that generates synthetic data, and `prepares` one that runs before it.
    `board` is a folder of examples/start with the files that several starters share.
    `thresholds` are the options with which a fleet's workflow checks the scores of `fleet try`.
    `see_also` is another file that `gossamer new` points to, and the rest of that sentence.
    A fleet that `takes_tables` is made for its user's rows, and has no ESP-IDF project.
    """

    about: str
    commands: tuple[str, ...]
    example: str | None = None
    file: str = "experiment.toml"
    makes: str | None = None
    prepares: str | None = None
    board: str | None = None
    thresholds: str | None = None
    see_also: tuple[str, str] | None = None
    takes_tables: bool = False


_EVENT_THRESHOLDS: Final = "--min-found 0.9 --max-false-alarms 1"
_STRAIN_THRESHOLDS: Final = "--max-channel-load 0.9 --max-gaps 0"
_FLEET_COMMANDS: Final = (
    "gossamer fleet try {file}",
    "gossamer fleet replay {run}-try",
    "gossamer fleet flash {file}",
)

_SECOND_RUN: Final = (
    ("gossamer run {file} --engine numpy", "gossamer compare {run}-sim {run}-sim-numpy")
    if IS_WINDOWS  # which has no `--on host`
    else ("gossamer run {file} --on host", "gossamer compare {run}-sim {run}-host")
)


def _starter(
    kind: str,
    about: str,
    prepares: str | None = None,
    makes: str | None = "make_traces.py",
    thresholds: str = _EVENT_THRESHOLDS,
) -> Start:
    return Start(
        about,
        _FLEET_COMMANDS,
        file=f"{kind}.toml",
        makes=makes,
        prepares=prepares,
        board="xiao",
        thresholds=thresholds,
        see_also=("README.md", "says how to flash and teach boards."),
    )


STARTS: Final[Mapping[str, Start]] = {
    "digits": Start(
        "sixteen nodes learn handwritten digits",
        ("gossamer run {file}", *_SECOND_RUN),
        see_also=("gist.toml", "solves the same task with Gist, which sends only a part of the model in each round."),
    ),
    "csv": Start(
        "your own table",
        ("gossamer experiment data show {file}", "gossamer run {file}", "gossamer codegen {run}-sim --out {folder}/c"),
    ),
    "rules": Start(
        "rules of your own: what nodes send, and to whom",
        ("gossamer experiment check {file}", "gossamer run {file}", "gossamer codegen {file} --out {folder}/c"),
    ),
    "sensor": Start(
        "boards that learn from their own sensors",
        _FLEET_COMMANDS,
        example="door",
        file="door.toml",
        makes="make_traces.py",
        thresholds=_EVENT_THRESHOLDS,
    ),
    "words": _starter("words", "boards that learn spoken commands", makes=None),
    "camera": _starter(
        "camera", "boards that learn what they see", prepares="make_edges.py", thresholds="--min-accuracy 0.9"
    ),
    "machine": _starter("machine", "boards that learn how a machine normally vibrates (experimental)"),
    "meter": _starter("meter", "boards that learn from a power meter when a washing machine has finished"),
    "arduino": Start(
        "boards that learn rows of features in an Arduino sketch",
        (_FLEET_COMMANDS[0], "gossamer fleet build {file} --package arduino"),
        file="fleet.toml",
        thresholds="--min-accuracy 0.85",
        takes_tables=True,
    ),
}


def begin(
    folder: Path, kind: str, boards: Sequence[str] = (), tables: BoardTables | None = None, *, with_data: bool = True
) -> tuple[str, ...]:
    """Write a new folder, for these named `boards` if it is a fleet; return the next commands. Raises RunError.

    `tables` replace the example of a starter that takes tables. Without `with_data`, it gets neither.
    """
    with drafting(folder, kind, boards, tables, with_data=with_data):
        return next_commands(folder, kind)


@contextmanager
def drafting(
    folder: Path, kind: str, boards: Sequence[str] = (), tables: BoardTables | None = None, *, with_data: bool = True
) -> Iterator[Path]:
    """Do as `begin`, but yield the project's file in a draft, which becomes `folder` only when the block has ended."""
    start = STARTS.get(kind)
    if start is None:
        fix = joined_advice(did_you_mean(similar_names(kind, STARTS)), f"choose one of: {', '.join(STARTS)}")
        raise RunError(f"there is no starter {kind!r}", "--from", fix)
    kinds = choose_boards(kind, boards)
    system.refuse_name(folder)
    name = folder.resolve().name
    if not _NAME.fullmatch(name):
        raise RunError("is not a valid experiment name", name, "use up to 64 letters, digits, '.', '_' and '-'")

    def check_empty() -> None:
        if folder.exists() and (not folder.is_dir() or entries(folder)):
            raise RunError("already exists", str(folder), "delete it if it is not needed, or choose another name")

    with whole_folder(folder, check_empty, last=start.file) as draft:
        _copy_starter(draft, kind)
        file = draft / start.file
        if kinds:
            write_boards(file, kind, kinds)
        if start.takes_tables:
            if with_data:
                write_tables(file, tables or example_tables())
            write_ci(draft, start.file, start.thresholds, has_chip_job=False)
        else:
            write_ci(draft, start.file, start.thresholds and f"{start.thresholds} {_STRAIN_THRESHOLDS}")
        for program in filter(None, (start.prepares, start.makes)):
            with closing(PythonChild(draft / program, stdout=subprocess.DEVNULL)) as child:
                if child.wait():
                    raise RunError(child.ending(), str(draft / program), "fix the cause, and repeat the command")
        yield file


def _copy_starter(folder: Path, kind: str) -> None:
    """Copy a starter's files, and name its experiment after the folder."""
    start, name = STARTS[kind], folder.name
    for source in filter(None, (start.example, f"start/{kind}")):
        copy_files(_EXAMPLES / source, folder, without=_MADE)
    if start.board is not None:
        _add_board(_EXAMPLES / "start" / start.board, folder)
    file = folder / start.file
    text = file.read_text("utf-8")
    file.write_text(text.replace(f'name = "{start.example or kind}"', f'name = "{name}"', 1), "utf-8", newline="\n")


def next_commands(folder: Path, kind: str) -> tuple[str, ...]:
    """Return what to run in a new project."""
    start, name = STARTS[kind], folder.resolve().name
    file = folder / start.file
    words = {"file": str(file), "run": f"runs/{name}", "folder": str(folder)}
    typed = {key: quoted(word) for key, word in words.items()}
    return tuple(command.format(**typed) for command in start.commands)


def _add_board(source: Path, folder: Path) -> None:
    """Copy the shared files. Where a starter has a file of the same name, its text follows the shared one."""
    for path in filter(Path.is_file, source.rglob("*")):
        if any(part in _MADE for part in path.relative_to(source).parts):
            continue
        target = folder / path.relative_to(source)
        target.parent.mkdir(exist_ok=True)
        target.write_bytes(path.read_bytes() + (target.read_bytes() if target.exists() else b""))
