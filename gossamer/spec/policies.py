"""The policies (SPEC.md 6), under the name that programs know; they are carried out in `gossamer.rules`."""

from gossamer.rules import (
    DPSGD,
    ONE,
    POLICIES,
    Choco,
    Epidemic,
    FedAvg,
    Gist,
    GossipFL,
    Local,
    Memory,
    Policy,
    Round,
    SegmentedGossip,
    TopK,
    fresh_memory,
    sharpen,
)

__all__ = [
    "Choco",
    "DPSGD",
    "Epidemic",
    "FedAvg",
    "Gist",
    "GossipFL",
    "Local",
    "Memory",
    "ONE",
    "POLICIES",
    "Policy",
    "Round",
    "SegmentedGossip",
    "TopK",
    "fresh_memory",
    "sharpen",
]
