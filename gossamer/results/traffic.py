"""Warn about runs in which sharing did little or nothing: they end like any other, but the nodes learned alone."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from numpy.typing import NDArray

from gossamer.experiment import Experiment, broken_assumptions, ranges
from gossamer.experiment.derived import default_buffer
from gossamer.experiment.frames import can_have_independent_frames, has_independent_frames
from gossamer.results.arrivals import arrival_warnings
from gossamer.spec.constants import PolicyKind

# The columns of the metrics that tell, each summed over the rounds. Trials store them in this order, so only append.
COUNTED: Final = (
    *("present", "frames_sent", "frames_lost", "messages_merged", "messages_evicted", "messages_rejected"),
    *("dropped_reassembly", "frames_received", "dropped_tag"),
)
_DIVERGED: Final = 0.1  # of all nodes' rounds
_UNPLANNED: Final = 0.05  # of messages evicted, where the queue should have room for all
_TOO_LATE: Final = 0.5  # of frames, which reached no node before its last round ended


def traffic_warnings(experiment: Experiment, sums: Mapping[str, NDArray[Any]], of_fleet: bool = False) -> list[str]:
    """Say what went wrong with a run's messages; `sums` holds each of `COUNTED` by node, [N]."""
    policy, present = experiment.policy, sums["present"] > 0
    if policy.kind is PolicyKind.LOCAL or present.sum() < 2:
        return []
    own = policy.kind is PolicyKind.RULES
    silent = (present & (sums["frames_sent"] == 0)).nonzero()[0].tolist()
    fix = "check that the nodes have peers"
    if own:
        fix += ", and that `share` calls send(index), or gives `send` the number that a pack method returned"
    if len(silent) == present.sum():
        return [f"no message was sent, so each node learned alone; {fix}"]
    if experiment.data.partition == "nodes":  # Nodes without samples only merge, and have a warning of their own.
        silent = [node for node in silent if not sums["messages_merged"][node]]
    found = []
    if 2 * len(silent) > present.sum():
        found.append(f"{len(silent)} of {present.sum()} nodes never sent a message ({ranges(silent)}); {fix}")
    return found + _of_receivers(experiment, {name: int(column.sum()) for name, column in sums.items()}, own, of_fleet)


def experiment_warnings(experiment: Experiment, sums: Mapping[str, NDArray[Any]], rounds: int) -> list[str]:
    """Say how the rounds so far departed from what an experiment's options promise. `sums` may lack later columns."""
    totals = {name: int(column.sum()) for name, column in sums.items()}
    totals["absent"] = rounds * experiment.experiment.nodes - totals["present"]
    found = list(broken_assumptions(experiment, totals))
    if experiment.experiment.pace == "free" and "frames_received" in totals:
        found += _dropped(experiment, totals["dropped_reassembly"])
        found += _too_late(totals) if rounds == experiment.experiment.rounds else ()
    return found


def _dropped(experiment: Experiment, dropped: int) -> Iterator[str]:
    """Name what breaks up the messages of free-running nodes, other than the losses that the experiment asks for."""
    if not dropped:
        return
    link, what = experiment.link, f"{dropped:,} frames or incomplete messages were dropped in reassembly"
    needed = default_buffer(experiment, "link.reassembly")
    if (link.reassembly or needed) < needed:
        yield f"{what}, which has room for {link.reassembly} of {needed} senders; raise link.reassembly to {needed}"
    elif link.jitter_ms or link.overtaking:
        can_slice = can_have_independent_frames(experiment) and not has_independent_frames(experiment)
        fix = 'set policy.frames = "independent"' if can_slice else "raise link.mtu_bytes"
        yield f"{what}, because link.jitter_ms or link.overtaking reorders a message's frames; {fix}"


def _too_late(totals: Mapping[str, int]) -> Iterator[str]:
    sent = totals["frames_sent"]
    late = sent - totals["frames_lost"] - totals["frames_received"] - totals["dropped_reassembly"]
    if late > sent * _TOO_LATE:
        yield (
            f"{late:,} of {sent:,} frames arrived only after their receivers' last round; "
            "lower link.delay_ms, or make the nodes' speeds more alike"
        )


def divergence_warnings(diverged: NDArray[Any], present: NDArray[Any]) -> list[str]:
    """Warn if training often diverged, which the scores hide: such a round is undone. Both count rounds, [N]."""
    lost, total = int(diverged.sum()), int(present.sum())
    if lost <= total * _DIVERGED:
        return []
    return [f"training diverged and was undone in {lost:,} of the nodes' {total:,} rounds; lower train.lr"]


def _of_receivers(experiment: Experiment, total: Mapping[str, int], own: bool, of_fleet: bool) -> list[str]:
    merged, evicted, rejected = (total[f"messages_{fate}"] for fate in ("merged", "evicted", "rejected"))
    arrived, policy = merged + evicted + rejected, experiment.policy
    if 2 * rejected > arrived:
        cause, fix = "their values were not finite", "lower train.lr"
        if policy.max_norm is not None:
            cause += f" or exceeded policy.max_norm ({policy.max_norm:g})"
            fix += ", or raise policy.max_norm"
        return [f"{rejected:,} of {arrived:,} messages were rejected: {cause}; {fix}"]
    planned = not of_fleet and (own or experiment.experiment.pace == "free")
    if evicted > arrived * (_UNPLANNED if planned else 0.5):
        return [
            f"{evicted:,} of {arrived:,} messages were evicted from a full queue before they could be merged; "
            f"raise policy.fifo{', or return more from `most_messages`' if own else ''}"
        ]
    scarce = [] if of_fleet else arrival_warnings(experiment, total)
    if merged:
        return scarce
    fix = "check [link], [faults] and [churn]"
    if policy.kind is PolicyKind.GIST:
        fix = f"lower policy.threshold, the number of messages that a merge waits for, or {fix}"
    lost = f"{total['frames_lost']:,} of {total['frames_sent']:,} frames were lost"
    return [f"no message was merged, so each node learned alone ({lost}); {fix}", *scarce]
