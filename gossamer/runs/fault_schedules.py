"""Draw schedules of faults, and vary them: what `gossamer experiment worst` searches among."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from random import Random
from typing import Any, Final

from gossamer.experiment import Experiment, FaultEvent

# What may befall nodes, and what ends it.
KINDS: Final = {"kill": "restart", "pause": "resume", "partition": "heal", "corrupt_link": "heal", "slow": "heal"}
RATES: Final = (0.1, 0.25, 0.5, 0.9)  # of corrupt_link
FACTORS: Final = (2.0, 4.0, 10.0)  # of slow
REACH: Final = 0.25  # of the nodes and of the rounds, by one trouble
_TRIES: Final = 200  # at drawing a trouble that fits beside others


@dataclass(frozen=True, order=True)
class Trouble:
    """Hold one trouble: what befalls some nodes from a round until another one begins."""

    first: int
    end: int
    do: str  # one of KINDS
    nodes: tuple[int, ...]  # ascending
    rate: float | None = None
    factor: float | None = None

    @property
    def node_rounds(self) -> int:
        """Return how much trouble it is."""
        return len(self.nodes) * (self.end - self.first)

    def meets(self, other: Trouble) -> bool:
        """Tell whether a node would have both at once, or one right behind the other."""
        return self.first <= other.end and other.first <= self.end and not set(self.nodes).isdisjoint(other.nodes)


Schedule = tuple[Trouble, ...]  # ascending; no node has two at once


@dataclass(frozen=True)
class Limits:
    """Say what a schedule may hold."""

    kinds: tuple[str, ...]
    troubles: int
    nodes: int  # of one trouble
    length: int  # in rounds
    all_nodes: int
    rounds: int  # of the run: all troubles are over before the last one begins

    def draw(self, random: Random) -> Schedule:
        """Draw a schedule with as many troubles as allowed."""
        return self._complete(random, ())

    def vary(self, random: Random, schedule: Schedule, other: Schedule) -> Schedule:
        """Change one trouble, or take some of another schedule."""
        if random.random() < 0.3:
            mixed = [trouble for pair in zip(schedule, other, strict=False) for trouble in random.sample(pair, 2)]
            return self._complete(random, _fitting(mixed)[: self.troubles])
        place = random.randrange(len(schedule))
        others = schedule[:place] + schedule[place + 1 :]
        changed = self._nudge(random, schedule[place])
        return self._complete(random, _fitting([*others, changed]))

    def _complete(self, random: Random, schedule: Schedule) -> Schedule:
        found = list(schedule)
        for _ in range(_TRIES):
            if len(found) == self.troubles:
                break
            new = self._trouble(random)
            if not any(new.meets(other) for other in found):
                found.append(new)
        return tuple(sorted(found))

    def _trouble(self, random: Random) -> Trouble:
        length = random.randint(1, self.length)
        first = random.randint(0, self.rounds - 1 - length)
        nodes = random.sample(range(self.all_nodes), random.randint(1, self.nodes))
        return self._of_kind(random, Trouble(first, first + length, "", tuple(sorted(nodes))))

    def _of_kind(self, random: Random, trouble: Trouble) -> Trouble:
        do = random.choice(self.kinds)
        rate = random.choice(RATES) if do == "corrupt_link" else None
        return replace(trouble, do=do, rate=rate, factor=random.choice(FACTORS) if do == "slow" else None)

    def _nudge(self, random: Random, trouble: Trouble) -> Trouble:
        """Return it with other nodes, at another time, or of another kind."""
        match random.choice(("kind", "time", "nodes", "new")):
            case "kind":
                return self._of_kind(random, trouble)
            case "time":
                length = min(max(trouble.end - trouble.first + random.randint(-2, 2), 1), self.length)
                first = min(max(trouble.first + random.randint(-3, 3), 0), self.rounds - 1 - length)
                return replace(trouble, first=first, end=first + length)
            case "nodes":
                nodes = set(trouble.nodes) ^ {random.randrange(self.all_nodes)}
                if 0 < len(nodes) <= self.nodes:
                    return replace(trouble, nodes=tuple(sorted(nodes)))
        return self._trouble(random)


def limits_of(experiment: Experiment, troubles: int, reach: float = REACH) -> Limits:
    """Return what may befall the nodes of an experiment: the share `reach` of them, for that share of the rounds."""
    head = experiment.experiment
    of_pace = ("slow",) if head.pace == "free" else ("kill", "pause")  # free nodes come and go by their own times
    allowed = {"partition", *of_pace, *(("corrupt_link",) if experiment.link.auth else ())}
    kinds = tuple(kind for kind in KINDS if kind in allowed)
    nodes, length = (max(min(int(reach * all_), all_ - 1), 1) for all_ in (head.nodes, head.rounds))
    return Limits(kinds, troubles, nodes, length, head.nodes, head.rounds)


def smaller(schedule: Schedule) -> Iterator[Schedule]:
    """Yield schedules with a little less in them: a trouble, a half of its rounds, or one of its nodes."""
    for place, trouble in enumerate(schedule):
        before, after = schedule[:place], schedule[place + 1 :]
        if len(schedule) > 1:
            yield before + after
        half = (trouble.end - trouble.first) // 2
        if half:
            yield (*before, replace(trouble, end=trouble.end - half), *after)
            yield tuple(sorted((*before, replace(trouble, first=trouble.first + half), *after)))
        if len(trouble.nodes) > 1:
            for node in trouble.nodes:
                yield (*before, replace(trouble, nodes=tuple(n for n in trouble.nodes if n != node)), *after)


def size(schedule: Schedule) -> tuple[int, int]:
    """Return what makes a schedule small: few troubles, then few nodes for few rounds."""
    return len(schedule), sum(trouble.node_rounds for trouble in schedule)


def with_troubles(experiment: Experiment, schedule: Schedule) -> Experiment:
    """Return the experiment with these faults in place of those it has; its liars stay."""
    faults = experiment.faults.model_copy(update={"groups": {}, "event": events(schedule)})
    return experiment.model_copy(update={"faults": faults})


def events(schedule: Schedule) -> tuple[FaultEvent, ...]:
    """Return the schedule as [[faults.event]] has it: what ends comes ahead of what begins."""
    found: list[tuple[int, int, dict[str, Any]]] = []
    for trouble in schedule:
        options = {"rate": trouble.rate, "factor": trouble.factor}
        begins = {"at": f"round {trouble.first}", "do": trouble.do, "nodes": trouble.nodes, **options}
        ends = {"at": f"round {trouble.end}", "do": KINDS[trouble.do], "nodes": trouble.nodes}
        found += [(trouble.first, 1, begins), (trouble.end, 0, ends)]
    return tuple(FaultEvent.model_validate(event) for *_, event in sorted(found, key=lambda item: item[:2]))


def _fitting(troubles: Iterable[Trouble]) -> Schedule:
    """Leave out what meets an earlier one."""
    found: list[Trouble] = []
    for trouble in troubles:
        if not any(trouble.meets(other) for other in found):
            found.append(trouble)
    return tuple(sorted(found))
