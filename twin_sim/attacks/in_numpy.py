"""Replace the messages of liars in the numpy engine."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

import numpy as np

from gossamer.rules.attack_view import Content, Traffic
from gossamer.rules.sharing import Policy, Round
from gossamer.spec.nn import F32
from gossamer.spec.sharing import Parts, encode
from gossamer.twin_sim.attacks.attacker import Attacker
from gossamer.twin_sim.own_rules import OwnRules, Sent, join_parts


def attacked(attacker: Attacker, state: Round, policy: Policy, sent: Sent) -> Sent:
    """Return what is sent under attack. Each forgery is a further column of the parts."""
    messages, parts = sent.messages, sent.parts
    packed = policy.packed_in(sent) if isinstance(policy, OwnRules) else []

    def weights(node: int) -> F32:
        return state.w[:, node]

    def read(row: int) -> Content:
        column = sent.column[row]
        if packed and (encoded := packed[column].encoded) is not None:
            if attacker.reads_draft:
                return Content.of_draft(encoded.payload)
            return Content.of_arrays(parts.weight[column], encoded.arrays)
        covered = parts.part[:, column] == messages.part[row]
        values = np.where(covered, parts.values[:, column], attacker.gaps(weights, messages.src[row]))
        return Content(float(parts.weight[column]), values, covered)

    payload = sent.column * len(parts.payload_bytes) + messages.part
    gaps = partial(attacker.gaps, weights)
    forged = attacker.forge(Traffic(state.number, messages.src, messages.dst, payload, read, weights, gaps))
    contents = {row: content for row, content in forged.items() if content is not None}
    column = sent.column.copy()
    if contents:
        added = _encoded(state, policy, sent, contents)
        if isinstance(policy, OwnRules):
            forgeries = [
                replace(packed[column[row]], weight=np.float32(content.field), encoded=content.encoded)
                for row, content in contents.items()
            ]
            policy.add_columns(forgeries, added)
        column[list(contents)] = len(parts.weight) + np.arange(len(contents))
        parts = join_parts([parts, added], len(state.w))
    is_sent = np.ones(len(column), np.bool_)
    is_sent[list(forged.keys() - contents.keys())] = False
    return Sent(messages.only(is_sent), column[is_sent], parts)


def _encoded(state: Round, policy: Policy, sent: Sent, contents: dict[int, Content]) -> Parts:
    """Quantize forgeries, given by the rows that they replace, into a column each."""
    rows = list(contents)
    part = sent.parts.part[:, sent.column[rows]]
    part[part != sent.messages.part[rows]] = -1
    plain = np.zeros(part.shape, np.float32)
    for column, content in enumerate(contents.values()):
        if content.encoded is None:
            plain[:, column] = content.arrays
    field = np.array([content.field for content in contents.values()], np.float32)
    count, is_indexed = len(sent.parts.payload_bytes), policy.is_indexed(state.settings)
    return encode(state.settings, state.units, part, count, plain, field, is_indexed)
