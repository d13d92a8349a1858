"""Turn the messages that policies address to their peers into broadcasts, for the numpy engine (SPEC.md 4.7)."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from gossamer.spec.nn import I64
from gossamer.spec.plan import Peers
from gossamer.spec.sharing import Messages, Parts


def broadcast(messages: Messages, contents: I64, neighbours: Peers) -> tuple[Messages, I64]:
    """Return a copy of each message for each neighbour of its source, and the row of `messages` that each copies.

    A message is left out if its source has just sent the same `contents` [M].
    """
    src = messages.src
    is_new = np.ones(len(src), np.bool_)
    is_new[1:] = (src[1:] != src[:-1]) | (contents[1:] != contents[:-1])
    pairs = [(row, dst) for row in np.flatnonzero(is_new).tolist() for dst in neighbours[int(src[row])].tolist()]
    rows, dst = np.array(pairs, np.int64).reshape(-1, 2).T
    return Messages(src[rows], dst, messages.part[rows]), rows


def contents_of(parts: Parts, columns: I64, numbers: Sequence[int | bytes]) -> I64:
    """Number the messages that rules packed as these parts and columns, [M] each, so that equal ones count as one.

    A message of arrays has its payload in the place of a part's number.
    """
    found: dict[tuple[int | bytes, bytes, bytes, bytes], int] = {}
    contents = []
    for column, number in zip(columns.tolist(), numbers, strict=True):
        covers = parts.part[:, column] == 0
        key = number, covers.tobytes(), parts.values[covers, column].tobytes(), parts.weight[column].tobytes()
        contents.append(found.setdefault(key, len(found)))
    return np.array(contents, np.int64)
