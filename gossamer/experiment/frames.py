"""Decide whether the frames of a message are independent of each other (SPEC.md 10.6), and check that they can be."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from gossamer.experiment._explain import Finding
from gossamer.experiment._sections import LinkSection
from gossamer.experiment.policies import PolicySection
from gossamer.experiment.setup import Setup
from gossamer.spec.constants import (
    ARRAYS_BYTES_MAX,
    HEADER_BYTES,
    RICE_BITS_MAX,
    SEAL_BYTES,
    SEGMENT_HEADER_BYTES,
    SLICE_HEADER_BYTES,
    SLICE_ROOM_MIN,
    SLICE_SKIP_BYTES,
    STATISTIC_BITS,
    TAG_BYTES,
)
from gossamer.spec.nn import Model

_FRAGMENTS_MAX: Final = 65535
_SCALED_BELOW_BITS: Final = 16
_SHARED_SCALE: Final = (
    "the running statistics of batch normalization share a scale with the weights, which can ruin the model"
)
# A full slice spends at most this much on its header, on naming its first unit again, and on padding.
_SLICE_LOSS_BYTES: Final = SLICE_HEADER_BYTES + SLICE_SKIP_BYTES + (1 + RICE_BITS_MAX + STATISTIC_BITS) // 8


def has_independent_frames(experiment: Setup) -> bool:
    """Tell whether frames are independent: by the option, or in a fleet where that keeps statistics out of a scale."""
    if experiment.policy.frames is not None:
        return experiment.policy.frames == "independent"
    return scales_statistics(experiment) and can_have_independent_frames(experiment)


def can_have_independent_frames(experiment: Setup) -> bool:
    """Tell whether the experiment would be accepted with independent frames."""
    least_bytes = _least_mtu_bytes(experiment.link, experiment.network, experiment.policy.bits, is_sliced=True)
    return experiment.link.mtu_bytes >= least_bytes and not _needs_whole_messages(experiment)


def scales_statistics(experiment: Setup) -> bool:
    """Tell whether joined frames would quantize running statistics with the same scale as weights."""
    policy = experiment.policy
    if policy.bits >= _SCALED_BELOW_BITS or policy.name == "local" or not experiment.network.statistics.size:
        return False
    return policy.program is None or policy.program.name != "FedBN"  # That method does not send them.


def check_frame_size(link: LinkSection, network: Model, policy: PolicySection) -> Iterator[Finding]:
    """Yield a finding if frames are too small for the model's messages."""
    is_sliced = policy.frames == "independent"
    if link.mtu_bytes >= (least_bytes := _least_mtu_bytes(link, network, policy.bits, is_sliced)):
        return
    what = f"a message would need over {_FRAGMENTS_MAX} fragments"
    if is_sliced and link.mtu_bytes < _overhead_bytes(link) + SLICE_ROOM_MIN:
        what = "an independent frame would have too little room beside its own scale and positions"
    yield ("link", "mtu_bytes"), f"is {link.mtu_bytes}: {what}", f"allowed {least_bytes} or more for this model"


def check_partial_messages(experiment: Setup) -> Iterator[Finding]:
    """Yield a finding if the policy's rules would merge a partial message as if it were whole."""
    if experiment.policy.frames == "independent" and (name := _needs_whole_messages(experiment)):
        what = f"{name} packs arrays of its own and merges them itself, so it cannot tell which values were lost"
        yield ("policy", "frames"), what, 'choose "joined", or let the class send its arrays with pack_units'


def check_statistics(experiment: Setup) -> Iterator[Finding]:
    """Yield a finding if running statistics would share a scale with the weights, and the user has not chosen that."""
    if "frames" not in experiment.policy.model_fields_set and _shares_scale(experiment):
        what = f"is {experiment.policy.bits}, and the frames cannot be independent, so {_SHARED_SCALE}"
        yield ("policy", "bits"), what, "use 16 bits"


def frames_warnings(experiment: Setup) -> Iterator[str]:
    """Warn if the chosen frames make running statistics share a scale with the weights."""
    if _shares_scale(experiment):
        fix = 'set policy.frames = "independent"' if can_have_independent_frames(experiment) else "use 16 bits"
        yield f"policy.bits: with {experiment.policy.bits} bits and joined frames, {_SHARED_SCALE}; {fix}"


def _shares_scale(experiment: Setup) -> bool:
    return scales_statistics(experiment) and not has_independent_frames(experiment)


def _needs_whole_messages(experiment: Setup) -> str | None:
    """Return the name of the policy's class if nothing can stand in for the lost values of its messages."""
    program = experiment.policy.program
    if program is None or "merge" not in program.entries or "own values" not in program.uses:
        return None
    return None if program.indexed else program.name


def longest_message_bytes(link: LinkSection) -> int:
    """Return the length of the longest message of arrays that joined frames can carry."""
    return min(ARRAYS_BYTES_MAX, _FRAGMENTS_MAX * (link.mtu_bytes - _overhead_bytes(link) - SEAL_BYTES))


def _overhead_bytes(link: LinkSection) -> int:
    return HEADER_BYTES + (TAG_BYTES if link.auth else 0)


def _least_mtu_bytes(link: LinkSection, network: Model, bits: int, is_sliced: bool) -> int:
    """Return the smallest frame that can carry a message of all parameters with an index."""
    body_bytes = -(-network.parameters * bits // 8) + -(-network.parameters // 8)
    if not is_sliced:
        return _overhead_bytes(link) + -(-(SEGMENT_HEADER_BYTES + body_bytes) // _FRAGMENTS_MAX)
    body_bytes += network.statistics.size * STATISTIC_BITS // 8
    return _overhead_bytes(link) + max(SLICE_ROOM_MIN, _SLICE_LOSS_BYTES + 1 + body_bytes // _FRAGMENTS_MAX)
