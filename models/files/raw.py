"""Hold what was read of a file before it is known to be fit."""

from __future__ import annotations

import re
from ast import literal_eval
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Final
from unicodedata import normalize

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models.files.findings import Findings, LeftOut, UnreadableError
from gossamer.util.suggestions import did_you_mean, similar_names

_LABEL: Final = "label"  # what data.label is if nothing is said
_NAMES_AT_ENDS: Final = 12
WORDS: Final = "holds no numbers"
_ESCAPED: Final = re.compile(r""" '.*\\.*' | ".*" """, re.VERBOSE)  # This is the `repr` of an unusual name.
NAMELESS: Final = re.compile(r"|Unnamed: \d+|__index_level_\d+__")  # the latter are pandas' names for it


class Labels(Enum):
    """What the columns or the array of `data.label` hold."""

    CLASSES = auto()
    NUMBERS = auto()  # the targets of another task
    UNUSED = auto()  # nothing that is needed; the default column may be missing
    ELSEWHERE = auto()  # columns of another file


def label_names(data: DataSection) -> tuple[str, ...]:
    """Return the columns or arrays that `data.label` names."""
    return data.label if isinstance(data.label, tuple) else (data.label or _LABEL,)


@dataclass(frozen=True)
class Request:
    """How a format's `read_table` should read one file."""

    data: DataSection
    labels: Labels
    is_test: bool  # The file is one of `data.test_file`.


@dataclass(frozen=True, eq=False)
class Raw:
    """Hold features [n, d], with NaN where there was none, and what else a file says of its samples.

    Features are uint8 or float64. Those of an array keep a narrower type, and are widened piece by piece.
    Labels, parts and groups are [n], of whatever type the file has them; None where a value is missing.
    `classes` is how many there are, where the format says so. `guessed` tells that the features are all columns that
    are nothing else; `left` names the columns that are not used, and why. `targets` are float64 [n] or
    [n, T] by name, with NaN where there was none; with them, or with unused labels, `y` is empty.
    """

    x: NDArray[Any]
    columns: Sequence[str]  # the features' names
    y: Sequence[Any]
    parts: Sequence[Any] | None = None
    groups: Sequence[Any] | None = None
    classes: int | None = None
    guessed: bool = False
    left: tuple[tuple[str, str], ...] = ()
    targets: Mapping[str, NDArray[Any]] = field(default_factory=dict)
    nested: bool = False  # features are pixels or elements of lists, not columns of their own
    target_axes: tuple[int, ...] = ()  # of one sample's targets, before they were flattened
    axes: tuple[int, ...] = ()  # of one sample's features, likewise
    array_type: str = ""  # The name of the features' type, if they came as an array.
    class_names: tuple[str, ...] = ()  # in order, if the labels had one column per class
    files: NDArray[np.int64] | None = None  # [n]: the number of each row's file, if there are several
    lines: Sequence[int] = ()  # [n]: where each row is in its file, if the format has lines
    names: Sequence[str] = ()  # of an array's columns, if it was a data frame
    moments: NDArray[np.float64] | None = None  # [n]: they rise with the rows' dates within a file, if there are any
    # Unused columns that may relate the rows, [n] each: floats for numbers, or integers for words, with 0 for none.
    aside: Mapping[str, NDArray[Any]] = field(default_factory=dict)
    dropped: int = 0  # The number of rows that were left out for their values, apart from test rows.
    first_dropped: str = ""  # Where the first of them is.

    @property
    def file_numbers(self) -> NDArray[np.int64]:
        """Return the number of each row's file."""
        return np.zeros(len(self.x), np.int64) if self.files is None else self.files


@dataclass(frozen=True)
class Columns:
    """Hold which columns of a table are what."""

    features: tuple[str, ...]
    label: str | None  # of classes
    part: str | None
    group: str | None
    left: tuple[tuple[str, str], ...] = ()  # not used, and why
    targets: tuple[str, ...] = ()
    specimen: str | None = None

    @property
    def unused(self) -> list[str]:
        """Return the columns from which `Aside` chooses."""
        return [*(name for name, _ in self.left), *([self.specimen] if self.specimen else ())]

    @property
    def all(self) -> tuple[str, ...]:
        """Return every column that is read."""
        return (*self.features, *self.others)

    @property
    def others(self) -> tuple[str, ...]:
        """Return those that are no features."""
        return tuple(name for name in (self.label, *self.targets, self.part, self.group) if name is not None)

    @classmethod
    def of(
        cls,
        names: Sequence[str],
        data: DataSection,
        findings: Findings,
        words: Sequence[str] = (),
        labels: Labels = Labels.CLASSES,
    ) -> Columns:
        """Choose among the columns of a table, of which `words` hold no numbers.

        Several columns of labels become targets.
        Names are taken whatever their case. Raises: UnreadableError where one is missing or stands there twice.
        """
        for name, count in sorted(Counter(names).items()):
            if name and count > 1:
                findings.say(f"column {name!r} appears {count} times", "give each column a unique name")

        def column_of(option: str, asked: str | None) -> str | None:
            found = None if asked is None else find_column(asked, names)
            if asked is None or found is not None or (option, asked, labels) == ("label", _LABEL, Labels.UNUSED):
                return found
            if (option, asked) == ("label", _LABEL):
                _say_unnamed_label(names, data, labels, findings)
            else:
                findings.say_missing(asked, option, meant(asked, names))
            return None

        wanted = () if labels is Labels.ELSEWHERE else label_names(data)
        answers = [found for asked in wanted if (found := column_of("label", asked)) is not None]
        part, group = column_of("split", data.split), column_of("group", data.owners)
        if (specimen := column_of("specimen", data.specimen)) in answers:
            findings.say(
                f"column {specimen!r} is the label", f"if another names specimens, {findings.remedies.specimen}"
            )
        taken = (*answers, part, group, specimen)
        chosen = [find_column(name, names) for name in data.features or ()]
        for asked, column in zip(data.features or (), chosen, strict=True):
            if column is None:
                findings.say_missing(asked, "features", meant(asked, names))
            elif column in taken:
                findings.say(
                    f"column {asked!r} is a feature, but also the label, group, specimen or split",
                    f"take it out of {findings.remedies.option('features')}",
                )
        assigned = {*taken, *chosen}
        rest = [name for name in names if name not in assigned]
        left = [(name, _reason(name, data, words, findings)) for name in rest]
        features = [name for name in chosen if name is not None]
        if data.features is None:
            features = [name for name, why in left if not why] or [name for name, why in left if why == WORDS]
            assigned.update(features)
            left = [(name, why) for name, why in left if name not in assigned]
        if not features:
            findings.say("there are no feature columns", "add columns of numbers")
        if findings:
            raise UnreadableError
        for name, why in left:
            if why and not data.features:
                shown = name or str(names.index(name) + 1)
                findings.notes.append(
                    LeftOut(f"column {shown} {why}: left out", shown, name or f"unnamed column {shown}")
                )
        unused = tuple((name, why) for name, why in left if why)
        unused += tuple((name, "the task has no labels") for name in answers if labels is Labels.UNUSED)
        if labels is Labels.CLASSES and len(answers) == 1:
            return cls(tuple(features), answers[0], part, group, unused, (), specimen)
        targets = () if labels is Labels.UNUSED else tuple(answers)
        return cls(tuple(features), None, part, group, unused, targets, specimen)


def _say_unnamed_label(names: Sequence[str], data: DataSection, labels: Labels, findings: Findings) -> None:
    """List the columns, and name the option that chooses the label among them."""
    remedies = findings.remedies
    mend = f"name the one to learn {remedies.label_place}"
    if labels is Labels.CLASSES:
        mend += remedies.or_class_columns + (remedies.or_file_names if len(data.file or ()) > 1 else "")
    findings.missing_columns.add(_LABEL)
    findings.say(no_label_among(names), mend)


def no_label_among(names: Sequence[str]) -> str:
    """Say that a table with these columns does not name its label."""
    return f"there is no column {_LABEL!r} among {_listing(names)}"


def find_column(asked: str, names: Sequence[str]) -> str | None:
    """Return the column of this name; else the only one that differs in case or spaces alone."""
    if asked in names:
        return asked
    alike = [name for name in names if folded(name) == folded(asked)]
    return alike[0] if len(alike) == 1 else None


def folded(name: str) -> str:
    """Return a name in the form in which it is compared: whatever its case, spaces and Unicode form."""
    return " ".join(normalize("NFKC", name).casefold().split())


def _reason(name: str, data: DataSection, words: Sequence[str], findings: Findings) -> str:
    """Tell why a column that has no other use is no feature; nothing if it is one."""
    if data.features is not None:
        return "data.features does not name it"
    if name in words and name in findings.empty_columns:
        return "is empty"
    if name in findings.choices:
        if findings.choices[name]:
            return ""
        return "holds text" if name in words else "is not wanted"
    if NAMELESS.fullmatch(name):
        return "has no name, like the row index that pandas saves"
    return WORDS if name in words else ""


def bare(column: str) -> str:
    """Return a column's name as the file has it: `column 'x'` is how findings call it."""
    quoted = column.removeprefix("column ")
    if _ESCAPED.fullmatch(quoted):
        with suppress(ValueError, SyntaxError):
            return str(literal_eval(quoted))
    return quoted.strip("'")


def meant(name: str, names: Sequence[str]) -> str:
    """Suggest the column that a name may have meant."""
    return did_you_mean(similar_names(name, names)) or f"it has {_listing(names)}"


def _listing(names: Sequence[str]) -> str:
    """List columns. Of a wide table, only both ends are shown, where its label usually is."""
    shown = [repr(name) for name in names if name]
    if len(shown) > 2 * _NAMES_AT_ENDS:
        shown[_NAMES_AT_ENDS:-_NAMES_AT_ENDS] = ["..."]
    return ", ".join(shown)
