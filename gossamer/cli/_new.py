"""Do `gossamer new` and `gossamer experiment examples`."""

from __future__ import annotations

import shutil
import textwrap
from collections.abc import Sequence
from pathlib import Path

from gossamer._start_boards import board_notes
from gossamer._start_ci import NO_ADDRESS, REQUIREMENTS
from gossamer._start_tables import (
    DATA,
    TEST_FILE,
    BoardTables,
    board_file,
    deal,
    example_tables,
    listed,
    read_tables,
    write_min_accuracy,
)
from gossamer.errors import GossamerError, RunError
from gossamer.experiment import load_fleet
from gossamer.files import bundled
from gossamer.fleet import link_project
from gossamer.starts import STARTS, begin
from gossamer.words import counted

_KINDS = ("examples", "studies")  # as they lie beside each other: a study names its experiment
_SCORES = {
    "alone": "alone: each board learns only its own rows",
    "together": "together: the boards share weights, with Gist and AdaStair",
    "pooled": "pooled: one board has all rows",
    "constant": "for comparison: always answering the commonest class",
}
_WIDTH = 100
_MARGIN = 0.1  # The project's checks fail this far below the simulated accuracy.


def new(
    folder: Path,
    kind: str,
    boards: Sequence[str] = (),
    files: Sequence[Path] = (),
    label: str | None = None,
    columns: Sequence[str] = (),
) -> None:
    """Write the folder and print what to do next."""
    tables = _tables_for(kind, files, label, columns)
    commands = begin(folder, kind, boards, tables)
    link_project(folder / STARTS[kind].file)
    for path in sorted(folder.iterdir()):
        print(path)
    for line in board_notes(kind, boards):
        print(line)
    if tables is not None:
        _show_preview(folder / STARTS[kind].file, tables)
    if STARTS[kind].board:
        print(f"{folder / 'README.md'} says how to flash and teach boards.")
    if NO_ADDRESS in (folder / REQUIREMENTS).read_text("utf-8"):
        print(f"For CI, replace {NO_ADDRESS} in {folder / REQUIREMENTS} with the URL of Gossamer's repository.")
    print("next:", *(f"  {command}" for command in commands), sep="\n")


def _tables_for(kind: str, files: Sequence[Path], label: str | None, columns: Sequence[str]) -> BoardTables | None:
    """Read the tables before anything is written. Raises GossamerError."""
    if (label is not None or columns) and not files:
        raise RunError("needs tables", "--column" if columns else "--label", "name your CSV files after the folder")
    if kind in STARTS and STARTS[kind].takes_tables:
        return deal(read_tables(files, label, columns)) if files else example_tables()
    if files:
        raise RunError("only the starter arduino takes tables", str(files[0]), "add --from arduino, or leave it out")
    return None


def _show_preview(fleet_file: Path, tables: BoardTables) -> None:
    """Say how the tables were read and what boards reach on them, and hold the project's checks to that."""
    from gossamer._measuring.preview import preview

    samples, data = tables.samples, fleet_file.parent / DATA
    for note in samples.notes:
        print(f"note: {note}")
    print(textwrap.fill(tables.origin, _WIDTH))
    print(f"{counted(len(samples.features), 'feature')}: {listed(samples.features)}")
    print(f"{len(samples.classes)} classes: {listed(samples.classes)}")
    print(f"rows per board: {listed([str(len(rows)) for rows in tables.boards])}")
    files = [data / board_file(board) for board in range(len(tables.boards))]
    try:
        scores = preview(load_fleet(fleet_file), files, data / TEST_FILE, len(set(samples.y.tolist())))
    except GossamerError as error:
        print(f"warning: the boards could not be simulated: {error}")
        return
    print(f"simulated accuracy on {counted(len(tables.tests), 'test row')}:")
    for name, meaning in _SCORES.items():
        if name in scores:
            print(f"  {scores[name]:6.1%}  {meaning}")
    write_min_accuracy(fleet_file.parent, max(0, scores["together"] - _MARGIN))


def copy_examples(out: Path) -> None:
    """Copy the examples that come with gossamer; a file that is there already stays."""
    for kind in _KINDS:
        package = bundled(kind).parent
        files = [
            path
            for path in sorted((package / kind).rglob("*"))
            if path.is_file() and not {"results", "__pycache__"} & set(path.parts)
        ]
        new = [path for path in files if not (out / path.relative_to(package)).exists()]
        for path in new:
            target = out / path.relative_to(package)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, target)
        for project in sorted((out / kind).glob("*/CMakeLists.txt")):
            link_project(project.with_name(f"{project.parent.name}.toml"))
        kept = f", {len(files) - len(new)} were there" if len(new) < len(files) else ""
        print(f"{out / kind}: {len(new)} files{kept}")
