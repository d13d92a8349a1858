"""The part of `gossamer new --from arduino` that learns a number from tables, and says how well boards do."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import numpy as np

from gossamer._util.text import counted
from gossamer.errors import GossamerError, RunError
from gossamer.fleet._config.fleet import load_fleet
from gossamer.fleet._config.weights import WEIGHTS_FILE
from gossamer.fleet._image.learned_rows import write_learned_rows
from gossamer.fleet._image.row_tables import row_scaling
from gossamer.fleet._new.quantity_files import (
    reword_readme,
    write_error_checks,
    write_feature_bytes,
    write_linear_layer,
    write_ranges,
)
from gossamer.fleet._new.tables import BoardTables, listed, stray_warnings, write_reach, write_weights
from gossamer.fleet._new.with_samples import write_samples
from gossamer.fleet._scoring.errors import error_lines, error_warnings, reference_errors
from gossamer.fleet._traces.targets import TARGET, full_rows
from gossamer.spec import F32

_WIDTH: Final = 100
_UNTAUGHT_SHARE: Final = 0.25
_NAMES_SHOWN: Final = 48  # One of the features may give the target away.


def learn_quantity(fleet_file: Path, tables: BoardTables, is_blank: bool, *, with_samples: bool = False) -> None:
    """Print how the tables were read and their preview. Boards start from its weights unless `is_blank`."""
    samples = tables.samples
    assert samples.targets is not None
    taught, tests = (full_rows(samples.x[rows], samples.targets[rows]) for rows in (tables.taught, tables.tests))
    for note in samples.notes:
        print(f"note: {note}")
    print(textwrap.fill(tables.origin, _WIDTH))
    print(f"{counted(len(samples.features), 'feature')}: {listed(samples.features, _NAMES_SHOWN)}")
    print(f"target: {samples.target}, from {samples.targets.min():g} to {samples.targets.max():g}")
    print(f"rows per board: {listed([str(len(rows)) for rows in tables.boards])}")
    references = reference_errors(taught, tests)
    write_error_checks(fleet_file, references["linear"], "a linear model")
    try:
        _learn(fleet_file, tables, taught, tests, is_blank, with_samples)
    except GossamerError as error:  # A sketch needs no C compiler on the PC.
        print(f"warning: boards start blank, because they could not be simulated: {error}")
        print(f"RMSE on {counted(len(tests), 'test row')}:", *error_lines({}, references), sep="\n")
    for warning in *stray_warnings(samples), *_range_warnings(taught[:, TARGET], tests[:, TARGET]):
        print(warning)
    reword_readme(fleet_file.parent)


def _range_warnings(taught: F32, tested: F32) -> Iterator[str]:
    if (share := np.mean((tested < taught.min()) | (tested > taught.max()))) > _UNTAUGHT_SHARE:
        yield (
            f"warning: {share:.0%} of the test rows lie beyond the taught {taught.min():g} to {taught.max():g}, where "
            "boards extrapolate; to teach all rows, test on a file test.csv of your own"
        )


def _learn(fleet_file: Path, tables: BoardTables, taught: F32, tests: F32, is_blank: bool, with_samples: bool) -> None:
    """Complete the project, and print its errors. Raises GossamerError."""
    from gossamer.fleet._new import quantity_preview as preview
    from gossamer.fleet._new.chips import fit_chips
    from gossamer.fleet._new.pooled_regression import fails_beside, pooled_weights

    def scaling() -> F32:
        return np.array(row_scaling(load_fleet(fleet_file), lambda note: None))

    if (wide := preview.wider_scaling(scaling(), taught)) is not None:
        write_ranges(fleet_file, wide[:, :TARGET])
        print("note: fleet.ranges widens the scaling, because clipping far values gained little in validation")
    scaled = scaling()
    if is_precise := preview.feature_bytes(scaled, taught) > 1:
        write_feature_bytes(fleet_file)
    if preview.is_linear(scaled, taught):
        write_linear_layer(fleet_file, len(tables.samples.features))
        print("note: boards get a linear model, which is precise in validation; model.layers can add a hidden layer")
    write_reach(fleet_file, preview.quantity_reach(scaled, np.concatenate([taught, tests])))
    print("teaching the rows to the boards' firmware; the first time, compiling it can take a minute", flush=True)
    alone = preview.errors_alone(fleet_file)
    together, weights = preview.errors_together(fleet_file)
    if weights is None:
        raise RunError("its boards finished no burst", str(fleet_file), "`gossamer fleet try` shows why")

    pooled = None
    if not is_blank:
        fleet = load_fleet(fleet_file)
        shared = preview.starting_weights(fleet, scaled, weights, taught)
        pooled = pooled_weights(shared, taught) if is_precise else None
        if pooled and fails_beside(pooled, shared, tests):
            print("note: a network trained on the PC validated better, but is not used: it fails on the test rows")
            pooled = None
        given = pooled or shared
        write_weights(fleet_file, given.dumps())
        write_learned_rows(fleet, given)
        if with_samples:
            write_samples(fleet_file, given, preview.rehearsed_rows(scaled, taught))
    # The weights were learned with all rows. Blank boards still need room for theirs.
    chip_notes = fit_chips(fleet_file, max(map(len, tables.boards)) if is_blank else 0)
    uploaded = together if is_blank else preview.errors_together(fleet_file)[0]  # Taught boards also know far rows.
    write_error_checks(fleet_file, uploaded.rmse, "the simulation")
    figures = {
        "alone: each board learns only its own rows": alone.rmse,
        "together: the boards share weights, with Gist and AdaStair": (together if pooled else uploaded).rmse,
    }
    if pooled:
        figures["pooled: the boards' network is trained on the PC"] = uploaded.rmse
    print(f"simulated RMSE on {counted(len(tests), 'test row')}, in the units of {tables.samples.target}:")
    print(*error_lines(figures, uploaded.references), *error_warnings(uploaded), sep="\n")
    if not is_blank:
        start = "the pooled network" if pooled else "what they learned together"
        print(f"boards start from {start}, which is in {fleet_file.with_name(WEIGHTS_FILE)}")
    for note in chip_notes:
        print(note)
