"""Replace the messages of liars in the outboxes of the native engine."""

from __future__ import annotations

from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.job import Job
from gossamer.rules.attack_view import Content, Traffic
from gossamer.spec.constants import MessageType, PolicyKind, Unit
from gossamer.spec.nn import Bool
from gossamer.spec.settings import Settings
from gossamer.spec.units import Units
from gossamer.twin_sim.attacks.attacker import Attacker
from gossamer.twin_sim.native_nodes import NativeNodes


class NativeAttack:
    """Let liars take back what they have sent, and send forgeries instead."""

    def __init__(self, job: Job, nodes: NativeNodes) -> None:
        settings = Settings.from_words(job.config)
        self.attacker = Attacker(job)
        self._nodes = nodes
        self._units = Units(settings.model, settings.unit if settings.policy is PolicyKind.GIST else Unit.PARAMETER)

    def forge(self, number: int) -> None:
        """Attack with the messages that were sent since the last turn. Raises RunError."""
        nodes, attacker = self._nodes, self.attacker
        listed = nodes.outgoing()
        rows = np.flatnonzero(listed["type"] == MessageType.SEGMENT)
        src, dst, payload = (listed[name][rows].astype(np.int64) for name in ("src", "dst", "payload"))
        gaps = partial(attacker.gaps, nodes.w_of)

        def read(row: int) -> Content:
            if nodes.has_arrays(int(rows[row])):
                if attacker.reads_draft:
                    return Content.of_draft(nodes.payload(int(rows[row])))
                return Content.of_arrays(*nodes.read_arrays(int(rows[row])))
            values = gaps(int(src[row]))
            field, covered = nodes.read(int(rows[row]), values)
            return Content(field, values, covered)

        found = attacker.forge(Traffic(number, src, dst, payload, read, nodes.w_of, gaps))
        forged = dict(zip(rows[list(found)].tolist(), found.values(), strict=True))
        for liar in np.unique(listed["src"][list(forged)]).tolist():
            self._send_anew(liar, listed, forged)

    def _send_anew(self, liar: int, listed: Any, forged: dict[int, Content | None]) -> None:
        nodes = self._nodes
        rows = np.flatnonzero(listed["src"] == liar).tolist()
        places = listed["payload"][rows].tolist()
        payloads = {place: nodes.payload(row) for place, row in dict(zip(places, rows, strict=True)).items()}
        units: dict[int, NDArray[np.uint32]] = {}
        nodes.take_back(liar)
        for row, place, dst in zip(rows, places, listed["dst"][rows].tolist(), strict=True):
            if row not in forged:
                nodes.send_payload(liar, int(listed["type"][row]), dst, payloads[place])
            elif (content := forged[row]) is None:
                continue
            elif content.encoded is not None:
                nodes.send_payload(liar, MessageType.SEGMENT, dst, content.encoded.payload)
            else:
                assert content.covered is not None
                if place not in units:
                    units[place] = self._units_in(content.covered)
                part = int.from_bytes(payloads[place][2:4], "little")
                nodes.send_values(liar, dst, part, content.field, content.arrays, units[place])

    def _units_in(self, covered: Bool) -> NDArray[np.uint32]:
        if self._units.kind is Unit.PARAMETER:
            return np.flatnonzero(covered).astype(np.uint32)
        return np.unique(self._units.of[covered]).astype(np.uint32)
