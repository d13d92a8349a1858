"""The parts of the table reader's messages that depend on the options that its caller offers."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Remedies:
    """The defaults name the options of an experiment. A clause with leading punctuation may be left empty."""

    label_place: str = "in data.label"
    named_by: str = ", which data.{option} names"
    or_class_columns: str = ", or list one column for each class"
    or_name_classes: str = ", or name the classes in data.classes"
    or_name_features: str = ", or name the columns to use in data.features"
    to_keep_column: str = "; to use it, name it in data.features"
    for_fractional_labels: str = 'set train.task = "regression"'
    for_many_labels: str = ' For measured values, set train.task = "regression"'
    for_rare_labels: str = 'set train.task = "regression"'
    for_decimal_mark: str = "set {option} = {first} for the former, or {second} for the latter"
