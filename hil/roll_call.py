"""Find out which boards of an experiment wait at their broker."""

from __future__ import annotations

import time
from contextlib import suppress
from typing import Final

from gossamer.job import Job
from gossamer.link.mqtt import open_carrier
from gossamer.spec.constants import MessageType
from gossamer.spec.errors import FrameError
from gossamer.spec.wire import parse_frame
from gossamer.util.broker import Address

_CALL_AGAIN_S: Final = 3.0  # A board that is just reconnecting misses a call.


def absent_nodes(job: Job, address: Address, run: str, key: bytes, timeout_s: float) -> list[int]:
    """Wait until all nodes have said HELLO with this key, and return those that have not. Raises RunError.

    Boards restart if they are still in a run whose coordinator has died.
    """
    nodes = job.experiment.experiment.nodes
    absent = set(range(nodes))
    with open_carrier(address, run, key, nodes, int(job.config["mtu"])) as carrier:
        call_s = time.monotonic()
        end_s = call_s + max(timeout_s, _CALL_AGAIN_S)
        while absent and (now_s := time.monotonic()) < end_s:
            if now_s >= call_s:
                carrier.restart_boards()
                call_s = now_s + _CALL_AGAIN_S
            for node, data in carrier.receive(min(call_s, end_s) - now_s):
                with suppress(FrameError):
                    if parse_frame(data, key if job.config["auth"] else None).type == MessageType.HELLO:
                        absent.discard(node)
    return sorted(absent)
