"""Apply the measured throughput and loss of ESP-NOW to an experiment.

The throughput is the pace of a sender, with the radio's retries in it, and the loss is what remains after them. So a
packet takes its time once, and is then lost with that probability, without being repeated.
"""

from __future__ import annotations

import math
from typing import Final

from gossamer.experiment.setup import Setup
from gossamer.spec.constants import HEADER_BYTES, SEGMENT_HEADER_BYTES, TAG_BYTES, PolicyKind

ESP_NOW_DATA_BYTES: Final = 242  # of a frame in each packet, as in gs_radio.h


def packets_of(experiment: Setup) -> str | None:
    """Return how nodes send over ESP-NOW, "unicast" or "broadcast"; None if they do not."""
    if experiment.radio.kind != "esp_now" or experiment.policy.kind is PolicyKind.LOCAL:
        return None
    return "unicast" if experiment.burst.speakers is None else "broadcast"


def _figure(experiment: Setup, suffix: str) -> float | None:
    packets = packets_of(experiment)
    return None if packets is None else getattr(experiment.time.measured, f"{packets}_{suffix}", None)


def measured_kbps(experiment: Setup) -> float | None:
    """Return the measured throughput, unless `radio.throughput_kbps` replaces it."""
    return _figure(experiment, "kbps") if experiment.radio.throughput_kbps is None else None


def measured_frame_loss(experiment: Setup) -> float | None:
    """Return the probability that a frame of a typical message loses one of its packets.

    A record leaves `link.loss` to this function, so its results must not change.
    """
    if (percent := _figure(experiment, "loss_percent")) is None:
        return None
    link, options = experiment.link, dict(experiment.policy)
    share = 1.0  # of the parameters in a message
    if experiment.policy.kind is not PolicyKind.RULES:
        share = options.get("ratio") or 1 / (options.get("segments") or 1)
    message_bytes = SEGMENT_HEADER_BYTES + math.ceil(experiment.network.parameters * share * options["bits"] / 8)
    overhead_bytes = HEADER_BYTES + TAG_BYTES * link.auth
    full_frames, rest_bytes = divmod(message_bytes, link.mtu_bytes - overhead_bytes)
    packets = full_frames * math.ceil(link.mtu_bytes / ESP_NOW_DATA_BYTES)
    if rest_bytes:
        packets += math.ceil((rest_bytes + overhead_bytes) / ESP_NOW_DATA_BYTES)
    return round(1 - math.pow(1 - percent / 100, packets / (full_frames + bool(rest_bytes))), 6)


def has_measured_loss(experiment: Setup) -> bool:
    """Tell whether `link.loss` is the measured one."""
    return experiment.link.loss == measured_frame_loss(experiment)
