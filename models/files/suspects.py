"""List the ways in which a table's rows may be repeated measurements of the same persons or specimens."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import islice
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files.features import series_of
from gossamer.models.files.meaning import headers, roles
from gossamer.models.files.meaning.clocks import Series
from gossamer.models.files.raw import Raw
from gossamer.models.files.specimens import SPECIMENS_MIN, Specimens, numbered, squared_distances
from gossamer.models.files.test_rows import TABLE_WIDTH_MAX, comparable
from gossamer.models.partition import evenly_spaced

_SUSPECTS_MAX: Final = 3  # So many columns of each kind are tried, apart from those with a telling name.
_ROWS_GLANCED: Final = 5000
_ROWS_CLUSTERED: Final = 1500
# Rows within so many times the usual distance to the nearest row form a cluster.
# The more features there are, the less distances vary.
_LINK_STEPS: Final = (10, 5, 3.5, 2.5, 1.7)
_LINKED_ROWS_MIN: Final = 4  # With fewer neighbours within reach, chance leaves gaps between any rows.
_ROUNDING: Final = 1e-9
_TWINS_MAX: Final = 0.5  # In a grid, chance gives a row more equal ones than this.
_GAP_LINKS: Final = 1.4  # Clusters are distinct if they lie so many times that reach apart,
_BLURRED_MAX: Final = 0.4  # apart from this share of their rows.
_SPARSE: Final = 10  # Tags lie so far apart on average, unlike ages or counts.


@dataclass(frozen=True, eq=False)
class Suspect:
    """Rows that may be of the same specimens, with their features [n, d].

    `numbering` is the place of a feature that only numbers them, and that `x` lacks. If there is a `doubt`, they may
    as well be kinds that recur in new data, which only the table's owner knows; it says what was found.
    """

    specimens: Specimens
    x: NDArray[Any]
    numbering: int | None = None
    doubt: str = ""


def repeating_columns(raw: Raw, rows: Specimens, groups: dict[str, NDArray[np.int64]]) -> list[Specimens]:
    """Return the specimens of each unused column that repeats its values. Persons come first, then the fewer.

    `rows` has the table's labels, and `groups` further columns that are numbered from 0.
    """
    columns = {name: numbered(values) for name, values in raw.aside.items() if not headers.is_time_name(name)} | groups
    found = [
        replace(rows, noun=f"specimens in {name}", ids=ids, kind=roles.kind_of_id(name, is_recording=False))
        for name, ids in columns.items()
        if 1 < ids.max() + 1 < len(ids)
    ]
    return sorted(found, key=lambda one: (one.kind != roles.OWNER, one.count))


def suspects(raw: Raw, rows: Specimens, columns: list[Specimens], has_files: bool, is_timed: bool) -> Iterator[Suspect]:
    """Yield the likeliest ways first. Persons come before their sessions, whose rows are still of known persons."""
    yield from (Suspect(one, raw.x) for one in columns if one.kind)
    for one in [one for one in reversed(columns) if not one.kind][:_SUSPECTS_MAX]:
        if one.count >= SPECIMENS_MIN:
            yield Suspect(one, raw.x)
        elif not is_timed:
            yield Suspect(one, raw.x, doubt=f"a model does worse on an unseen one of the {one.count} {one.noun}")
    if has_files:
        files = replace(rows, noun="files", ids=_ranks(raw.file_numbers))
        if files.count >= SPECIMENS_MIN or files.tell_label():  # A few files with mixed labels are rather boards.
            yield Suspect(files, raw.x)
    # The readings of a log repeat because they change slowly, and the points of a grid recur in new data.
    if is_timed or (raw.x.shape[1] <= TABLE_WIDTH_MAX and _is_grid(raw.x[:_ROWS_GLANCED])):
        return
    yield from (one for one in _in_values(raw, rows) if SPECIMENS_MIN <= one.specimens.count < len(raw.x))
    if raw.x.shape[1] <= TABLE_WIDTH_MAX:
        yield from islice(_clusters(raw.x, rows), 1)


def _is_grid(x: NDArray[Any]) -> bool:
    """Tell whether the columns [n, d] have so few values that chance often makes two rows equal."""
    counts = (np.unique(column, return_counts=True)[1] for column in x.T)
    chance = math.prod(float(own @ (own - 1)) / max(1, len(x) * (len(x) - 1)) for own in counts)
    return chance * len(x) > _TWINS_MAX


def _in_values(raw: Raw, rows: Specimens) -> Iterator[Suspect]:
    """Yield the specimens that equal values reveal: of all features, of one, or of the target."""
    columns = series_of(raw) if raw.x.shape[1] <= TABLE_WIDTH_MAX else []
    if columns:
        sums = sum(column.values * np.sqrt(place + 1.5) for place, column in enumerate(columns))
        yield Suspect(replace(rows, noun="different samples", ids=_ranks(np.asarray(sums))), raw.x)
    yield from islice(_in_features(raw, rows, columns), _SUSPECTS_MAX)
    if not rows.has_classes:
        yield Suspect(replace(rows, noun="values of the target", ids=_ranks(rows.values)), raw.x)


def _in_features(raw: Raw, rows: Specimens, columns: list[Series]) -> Iterator[Suspect]:
    """Yield the features whose repeated values each have one label, as a person's number or weight does."""
    glanced = slice(_ROWS_GLANCED)
    for place, column in enumerate(columns if len(columns) > 1 else ()):
        start = replace(rows, ids=_ranks(column.values[glanced]), values=rows.values[glanced])
        if SPECIMENS_MIN <= start.count <= len(start.ids) / 2 and start.tell_label():
            found = replace(rows, noun=f"specimens in {column.name}", ids=_ranks(column.values))
            gaps = np.diff(np.unique(column.values))
            is_number = column.is_whole() and (gaps.min() == gaps.max() or gaps.mean() > _SPARSE)
            if is_number and raw.guessed and not headers.is_sensor_name(column.name):
                yield Suspect(found, np.delete(raw.x, place, axis=1), place)
            else:
                yield Suspect(found, raw.x)


def _clusters(x: NDArray[Any], rows: Specimens) -> Iterator[Suspect]:
    """Yield some rows by their clusters, if those are tight and distinct, and each has one label."""
    some = evenly_spaced(len(x), _ROWS_CLUSTERED)
    inputs = comparable(x[some])
    distances = squared_distances(inputs, inputs)
    np.fill_diagonal(distances, np.inf)
    nearest = np.median(distances.min(axis=1))
    for steps in _LINK_STEPS if nearest > _ROUNDING else ():
        if steps ** x.shape[1] < _LINKED_ROWS_MIN:
            break
        reach = steps**2 * nearest
        # Around a row of a distinct cluster lies an empty shell.
        if np.mean(((distances > reach) & (distances <= _GAP_LINKS**2 * reach)).any(axis=1)) > _BLURRED_MAX:
            continue
        from scipy.sparse.csgraph import connected_components  # The import takes a while.

        ids = connected_components(distances <= reach, directed=False)[1]
        found = replace(rows, noun="clusters", ids=ids, values=rows.values[some])
        if found.count >= SPECIMENS_MIN and found.tell_label():
            yield Suspect(found, x[some], doubt="the rows form tight clusters, as repeated specimens do")


def _ranks(values: NDArray[Any]) -> NDArray[np.int64]:
    return np.unique(values, return_inverse=True)[1]
