"""The part of `gossamer new --from arduino` that learns the tables, and says what boards reach on them."""

from __future__ import annotations

import textwrap
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossamer._start_tables import BoardTables, listed, write_min_accuracy, write_reach, write_weights
from gossamer._system import quoted
from gossamer.errors import GossamerError
from gossamer.experiment import WEIGHTS_FILE, load_fleet
from gossamer.words import counted

if TYPE_CHECKING:
    from gossamer._fitting.preview import Preview

_SCORES: Final = {
    "alone": "alone: each board learns only its own rows",
    "together": "together: the boards share weights, with Gist and AdaStair",
    "pooled": "pooled: one board has all rows",
    "forest": "forest: a random forest of scikit-learn has all rows",
    "constant": "for comparison: always answering the commonest class",
}
_WIDTH: Final = 100
_MARGIN: Final = 0.1  # The project's checks fail this far below the simulated accuracy.
_FAR_BEHIND: Final = 0.05
_FAR_BEHIND_ROWS: Final = 2.5  # One or two test rows are chance.
_FOREST_FILE: Final = "forest.joblib"


def learn_tables(fleet_file: Path, tables: BoardTables, is_blank: bool) -> None:
    """Print how the tables were read and their preview. Boards start from its weights unless `is_blank`."""
    from gossamer._fitting.preview import preview
    from gossamer.fleet import write_learned_rows

    samples = tables.samples
    for note in samples.notes:
        print(f"note: {note}")
    print(textwrap.fill(tables.origin, _WIDTH))
    print(f"{counted(len(samples.features), 'feature')}: {listed(samples.features)}")
    print(f"{len(samples.classes)} classes: {listed(samples.classes)}")
    print(f"rows per board: {listed([str(len(rows)) for rows in tables.boards])}")
    *boards, tests = ((samples.x[rows], samples.y[rows]) for rows in (*tables.boards, tables.tests))
    try:
        fleet = load_fleet(fleet_file)
        found = preview(fleet, boards, tests)
    except GossamerError as error:
        print(f"warning: the boards could not be simulated, so they start blank: {error}")
        return
    print(f"simulated accuracy on {counted(len(tables.tests), 'test row')}:")
    for name, meaning in _SCORES.items():
        if name in found.scores:
            print(f"  {found.scores[name]:6.1%}  {meaning}")
    _warn_of_no_gain(found, tables)
    _offer_forest(found, fleet_file.parent, len(tables.tests))
    write_min_accuracy(fleet_file.parent, max(0, found.scores["together"] - _MARGIN))
    write_reach(fleet_file, found.reach)
    if not is_blank:
        write_weights(fleet_file, found.together.dumps())
        write_learned_rows(fleet, found.together)
        print(f"boards start from what they learned together, which is in {fleet_file.with_name(WEIGHTS_FILE)}")
    else:
        print("blank boards train harder than this simulation; `gossamer fleet try` measures what they reach")


def _warn_of_no_gain(found: Preview, tables: BoardTables) -> None:
    """Warn if the boards do not beat the constant answer, and name the likeliest cause."""
    from gossamer.fleet import beats_constant

    tests = len(tables.tests)
    constant = found.scores["constant"]
    if constant == 1:
        print("warning: all test rows have the same class, so the accuracy says little; test on rows of every class")
        return
    if beats_constant(found.scores["together"], constant, tests):
        return
    fix = "check that the features can tell the classes apart, and that --label names the right column"
    if copies := tables.samples.class_copies:
        fix = f"if a board measures {listed(copies)}, add --column +NAME for each; otherwise {fix}"
    print(f"warning: the boards do no better than the constant answer ({constant:.1%}), beyond chance; {fix}")


def _offer_forest(found: Preview, folder: Path, tests: int) -> None:
    """Save the forest, and say how to export it, if the boards are far behind."""
    import joblib

    from gossamer.fleet import beats_constant

    if not beats_constant(found.scores["forest"], found.scores["constant"], tests):
        return
    lead = found.scores["forest"] - found.scores["together"]
    if lead < max(_FAR_BEHIND, _FAR_BEHIND_ROWS / tests):
        return
    joblib.dump(found.forest, folder / _FOREST_FILE, compress=True)
    command = quoted("gossamer", "codegen", folder / _FOREST_FILE, "-o", folder / "forest", "--name", "forest")
    print(
        f"warning: the boards are {100 * lead:.0f} points behind the forest; this exports it as C that learns no more:"
    )
    print(f"  {command}")
