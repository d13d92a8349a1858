"""Read the JSON files of LEAF: `{"users": [...], "user_data": {USER: {"x": [...], "y": [...]}}}`.

Source: Caldas and others: "LEAF: a benchmark for federated settings", 2018.
"""

from __future__ import annotations

import json
from typing import Any, NoReturn

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models.files.findings import Findings, UnreadableError
from gossamer.models.files.raw import Labels, Raw


def read_leaf(content: bytes, data: DataSection, findings: Findings, labels: Labels) -> Raw:
    """Read all users' samples, in the file's order; each user is a group. Raises: UnreadableError."""

    def refuse(what: str, mend: str) -> NoReturn:
        findings.say(what, mend)
        raise UnreadableError

    try:
        users = {user: (own["x"], own["y"]) for user, own in json.loads(content)["user_data"].items()}
    except (ValueError, RecursionError) as error:
        refuse(f"is not valid JSON: {error}", "give a file that LEAF's preprocess.sh wrote")
    except KeyError, TypeError, AttributeError:
        refuse("is not in LEAF's format", 'it needs "user_data", with "x" and "y" for each user')
    features: list[NDArray[np.float64]] = []
    y: list[Any] = []
    groups: list[str] = []
    for user, (own_x, own_y) in users.items():
        if not (isinstance(own_x, list) and isinstance(own_y, list) and len(own_x) == len(own_y)):
            refuse(f'user {user!r}: "x" and "y" are not lists of equal length', "give one label for each sample")
        if not own_x:
            continue
        if (x := _numbers(own_x)) is None or (features and x.shape[1] != features[0].shape[1]):
            mend = "give the same number of values for every sample; text and file names must be converted first"
            refuse(f'user {user!r}: "x" does not hold equally long rows of numbers', mend)
        features.append(x)
        y += own_y
        groups += [user] * len(x)
    if not features:
        refuse("has no samples", "give a file with users")
    targets = _numbers(y) if labels is Labels.NUMBERS else None
    if labels is Labels.NUMBERS and targets is None:
        refuse('"y" holds neither numbers nor equally long rows', "give numbers as targets")
    if "partition" not in data.model_fields_set:
        findings.note('its users are mixed at random: data.partition = "groups" gives each node whole users')
    findings.unit, findings.rows = "sample", range(len(y))
    return Raw(
        x=np.concatenate(features),
        columns=[f"feature {number}" for number in range(features[0].shape[1])],
        y=y if labels is Labels.CLASSES else [],
        groups=groups if data.owners is not None else None,
        targets={} if targets is None else {"y": targets},
    )


def _numbers(rows: list[Any]) -> NDArray[np.float64] | None:
    """Return nested lists as [n, numbers]; None if they are not numbers of one shape."""
    try:
        values = np.array(rows)
    except ValueError:
        return None
    return values.astype(np.float64).reshape(len(rows), -1) if values.dtype.kind in "biuf" and values.size else None
