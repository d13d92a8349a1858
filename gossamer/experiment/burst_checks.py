"""Check the table [burst] against the rest of an experiment."""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.experiment._explain import Finding
from gossamer.experiment.free_checks import FREE_POLICIES
from gossamer.experiment.policies import RulesPolicy
from gossamer.experiment.setup import Setup


def unfit_for_burst(setup: Setup) -> Iterator[Finding]:
    """Yield what keeps the nodes of a complete experiment from following its [burst]."""
    burst, policy = setup.burst, setup.policy
    if not burst.on:
        return
    program = policy.program
    if policy.asks if isinstance(policy, RulesPolicy) else policy.name not in FREE_POLICIES:
        yield (
            ("policy", "name"),
            "waits for answers, which a burst has no time for",
            "choose another, or remove [burst]",
        )
    if setup.train.is_private:
        yield ("burst",), "cannot be combined with private training", "remove it"
    if burst.speakers is not None and program is not None and program.tells_peers_apart:
        yield ("burst", "speakers"), f"cannot be used, because {program.name} tells its peers apart", "remove it"
    if burst.speakers is not None and setup.plan().topology.directed:
        yield ("burst", "speakers"), "needs links in both directions", "choose another topology"
    if burst.gain is not None and (setup.network.statistics.size or setup.boards.groups):
        yield ("burst", "gain"), "cannot be combined with batch normalization or [[boards]]", "remove it"
