"""Warn about runs in which lost frames kept most messages from arriving. One lost frame discards its whole message."""

from __future__ import annotations

import math
from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from gossamer.errors import GossamerError
from gossamer.experiment import Experiment
from gossamer.experiment.frames import can_have_independent_frames, has_independent_frames
from gossamer.spec.constants import MTU_MAX, PolicyKind

_MOST: Final = 0.5
_FEWEST_FRAMES: Final = 50  # With fewer, the share that arrives is a matter of luck.
_NEEDLESS: Final = 0.75  # The share of messages that arrive is worth a warning below this multiple of that of frames.


def arrival_warnings(experiment: Experiment, totals: Mapping[str, int]) -> list[str]:
    """Give the share of the messages that arrived, if it is less than half, or much less than that of the frames.

    `totals` are sums of `COUNTED`.
    """
    sent = totals["frames_sent"]
    gone = totals["frames_lost"] + totals.get("dropped_tag", 0)
    if "frames_received" not in totals or sent < _FEWEST_FRAMES or not 0 < gone < sent:
        return []
    frame_share = 1 - gone / sent
    cause = f"{100 * gone / sent:.2g} % of the frames were lost"
    arrived = totals["messages_merged"] + totals["messages_evicted"] + totals["messages_rejected"]
    if has_independent_frames(experiment):
        return [f"{cause}; check [link], [faults] and [churn]"] if frame_share < _MOST else []
    messages = max(_messages_sent(experiment, totals, arrived, frame_share), 1)
    share = arrived / messages
    what = f"only about {100 * share:.2g} % of the messages arrived"
    if share < _NEEDLESS * frame_share:
        return [f"{what}: {cause}, and one lost frame discards its message; {_remedy(experiment, sent / messages)}"]
    return [f"{what}, because {cause}; check [link], [faults] and [churn]"] if share < _MOST else []


def _messages_sent(experiment: Experiment, totals: Mapping[str, int], arrived: int, frame_share: float) -> float:
    """Estimate how many messages were sent, which nodes do not count. `frame_share` of the frames arrived."""
    if experiment.policy.kind is PolicyKind.FEDAVG:
        return totals["present"]  # The server owes each node one message per round.
    link, accepted = experiment.link, totals["frames_received"]
    # Reassembly counts each incomplete message whose first frame arrived, and each stray frame after a gap. A first
    # frame is as likely to arrive as any other.
    stray = (totals["frames_sent"] * frame_share - accepted) * (1 + link.duplication)
    messages = (arrived + max(totals["dropped_reassembly"] - stray, 0)) / frame_share
    if experiment.experiment.pace == "lockstep":
        return messages
    # Frames that are still under way at the end look like stray ones, and hide incomplete messages. But a receiver
    # accepts a message's frames until the first loss, so the links' own losses give a lower bound.
    link_share = max((1 - link.loss) * (1 - link.corruption), frame_share)
    return max(messages, arrived + accepted * (1 - link_share) / link_share)


def _remedy(experiment: Experiment, frames_per_message: float) -> str:
    with suppress(GossamerError):  # A draft in a run's folder is not loaded, so what it packs is unknown.
        if can_have_independent_frames(experiment):
            return 'set policy.frames = "independent", so that it costs only its own values'
    # Messages differ in length, so the suggested frame has some room to spare.
    mtu_bytes = min(math.ceil(1.25 * frames_per_message) * experiment.link.mtu_bytes, MTU_MAX)
    return f"shorten the messages, or set link.mtu_bytes = {mtu_bytes} if your network carries such frames"
