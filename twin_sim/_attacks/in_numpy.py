"""Replace the messages of liars in the numpy engine."""

from __future__ import annotations

from functools import partial

import numpy as np

from gossamer.rules._attack_view import Content, Traffic
from gossamer.rules._sharing import Round
from gossamer.spec.nn import F32, I64
from gossamer.spec.sharing import encode
from gossamer.twin_sim._attacks.attacker import Attacker
from gossamer.twin_sim.own_rules import Sent, join_parts


def attacked(attacker: Attacker, state: Round, sent: Sent, indexed: bool) -> tuple[Sent, I64]:
    """Return what is sent under attack. Each forgery is a further column; the second result has the column it replaces.

    `indexed` says whether messages name their units.
    """
    messages, parts = sent.messages, sent.parts
    count = len(parts.payload_bytes)

    def weights(node: int) -> F32:
        return state.w[:, node]

    def read(row: int) -> Content:
        column = sent.column[row]
        covered = parts.part[:, column] == messages.part[row]
        values = np.where(covered, parts.values[:, column], attacker.gaps(weights, messages.src[row]))
        return Content(float(parts.weight[column]), values, covered)

    payload = sent.column * count + messages.part
    gaps = partial(attacker.gaps, weights)
    forged = attacker.forge(Traffic(state.number, messages.src, messages.dst, payload, read, weights, gaps))
    contents = {row: content for row, content in forged.items() if content is not None}
    rows = np.array(list(contents), np.int64)
    replaced, column = sent.column[rows], sent.column.copy()
    if contents:
        part = parts.part[:, replaced]
        part[part != messages.part[rows]] = -1
        plain = np.stack([content.arrays for content in contents.values()], axis=1)
        field = np.array([content.field for content in contents.values()], np.float32)
        column[rows] = len(parts.weight) + np.arange(len(rows))
        parts = join_parts([parts, encode(state.settings, state.units, part, count, plain, field, indexed)], len(plain))
    is_sent = np.ones(len(column), np.bool_)
    is_sent[list(forged.keys() - contents.keys())] = False
    return Sent(messages.only(is_sent), column[is_sent], parts), replaced
