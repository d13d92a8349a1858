"""Write the C of the rules that every node has, so that firmware builds need no Python.

Run: python -m codegen.built_in_rules [--check]
"""

from __future__ import annotations

import sys

from gossamer.codegen._tools._generated import keep
from gossamer.native import FIRMWARE
from gossamer.rules import built_in, load, policies
from gossamer.rules import c_policy as _c_policy
from gossamer.rules.many_policies import read_policy
from gossamer.rules.rates import Rate

RATES = FIRMWARE / "core" / "gs_rates.c"
POLICIES = FIRMWARE / "core" / "gs_policies.h"
_CLASSES = {  # by what their functions' names begin with
    "dpsgd": policies.DPSGD,
    "epidemic": policies.Epidemic,
    "fedavg": policies.FedAvg,
    "gossipfl": policies.GossipFL,
    "segmented": policies.SegmentedGossip,
    "topk": policies.TopK,
    "gist": policies.Gist,
}


def rates() -> str:
    """Return the C of the learning rates."""
    program = load(Rate, role="schedule")
    return built_in(program.read, program.hash, "rate")


def sharing() -> str:
    """Return the C of the policies."""
    return _c_policy.source({prefix: read_policy(cls) for prefix, cls in _CLASSES.items()})


def main() -> int:
    """Write the files, or check that they are up to date."""
    return keep("built_in_rules", {RATES: rates(), POLICIES: sharing()}, __doc__)


if __name__ == "__main__":
    sys.exit(main())
