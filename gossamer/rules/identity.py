"""Identify a rule class: by its text, which may be stored, or by its tree, which must not be (SPEC.md 14.7)."""

from __future__ import annotations

import ast
import hashlib
from typing import Final, NamedTuple

import numpy as np

from gossamer.rules.declare import TYPE_NAMES
from gossamer.rules.layout import metrics
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.constants import constants_of
from gossamer.rules.reading.scored import scored_of
from gossamer.rules.reading.stored import OWN, Stored
from gossamer.rules.reading.values import is_constant


class Label(NamedTuple):
    """What was recorded of a class; 0 where nothing was."""

    hash: int = 0
    digest: int = 0  # of the text that got this hash
    is_copy: bool = False  # The file lies in the folder that has the record.


UNLABELLED: Final = Label()


def hash_of(text: str) -> int:
    """Return a nonzero 32-bit hash."""
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:4], "little") or 1


def meaning_of(read: ReadClass) -> int:
    """Return a hash of a class's tree, fields and tables. Compare it only with others that this process computes."""
    fields = [(name, item.home, TYPE_NAMES[item.type], item.size is None) for name, item in read.fields.items()]
    firsts = [np.array(item.value, item.type).item() for item in read.fields.values() if item.home == "kept"]
    meant = repr((fields, firsts, read.sizes, read.written, scored_of(read.cls), list(metrics(read))))
    for name, values in read.tables.items():
        canonical = np.where(np.isnan(values), np.float32("nan"), values) if values.dtype.kind == "f" else values
        meant += f" {name} {canonical.astype(values.dtype.newbyteorder('<')).tobytes().hex()}"
    return hash_of(meant)


def text_digest(read: ReadClass, text: str) -> int:
    """Return a hash of the text of a class's copy, and of the code and constants that it takes from the user's modules.

    Folders store the result, so it must not change.
    """
    parts = [read.cls.__name__, text.rstrip()]
    for one in (*read.texts, *read.functions):
        if _is_users_module(one.scope.get("__name__", "gossamer")):
            parts.append(code := "\n".join(one.source.lines))
            parts.append(Stored({}, {OWN: constants_of(ast.parse(code), one.scope, set())}).block(""))
    for cls in read.cls.__mro__:
        if _is_users_module(cls.__module__):
            constants = {name: value for name, value in vars(cls).items() if name[:2] != "__" and is_constant(value)}
            parts.append(Stored({}, {OWN: constants}).block(""))
    return hash_of("\0".join(parts))


def _is_users_module(name: str) -> bool:
    """Tell whether a module is neither Gossamer's, Python's nor the rule file itself."""
    return name.partition(".")[0] not in ("gossamer", "builtins") and not name.startswith("rules of ")
