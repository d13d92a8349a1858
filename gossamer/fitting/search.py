"""Search for architectures by regularized evolution, in which children inherit their parents' weights.

The amount of work is fixed in advance, every candidate has its own seed, and a generation is complete before the next
is bred. So the result depends neither on the clock nor on the number of workers.

The search starts from the widest *plain perceptron* (one hidden layer) and *plain CNN* (two convolutions with pooling)
that fit, and evolves 96 candidates with up to four convolutions and two hidden dense layers.

Source: Real, Aggarwal, Huang, Le: "Regularized Evolution for Image Classifier Architecture Search", AAAI 2019.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from random import Random
from typing import Final

from gossamer.errors import GossamerError, RunError
from gossamer.experiment import MisfitError
from gossamer.fitting import jobs, space
from gossamer.fitting.limits import Limits, Size, learning_bytes
from gossamer.fitting.problem import Problem
from gossamer.fitting.samples import derived_seed, shuffled
from gossamer.fitting.space import Architecture
from gossamer.fitting.trainer import BATCH
from gossamer.spec.nn import F32, Model

_GENERATIONS, CHILDREN = 12, 8
_POPULATION, _TOURNAMENT = 16, 4  # the newest candidates, and how many of them compete to be a parent
_PROPOSALS, _MEASURED = 60, 6  # for one child, and how many of them the planners look at
_EPOCHS, _STEPS_MIN, _WORK_NS = (
    8,
    100,
    600_000_000,
)  # of one candidate, which takes fewer epochs to stay within the work
_USEFUL_STEPS: Final = 200  # a model that cannot take so many within that work is too large to be judged
_VALIDATED_MAX, _PLANNED = 1000, 16  # samples that judge a candidate, and that calibrate a prediction of size


@dataclass(frozen=True, eq=False)
class Candidate:
    """Hold a trained float model, its size as predicted with random weights, and its scores on validation samples."""

    number: int
    parent: int | None
    architecture: Architecture
    size: Size
    weights: F32
    accuracy: float
    loss: float


def multiply_adds(model: Model) -> int:
    """Count the multiply-adds of one inference."""
    return sum(block.weights * model.shapes[block.layer + 1].numbers // block.outputs for block in model.blocks)


def _sample_ns(architecture: Architecture) -> int:
    """Estimate, within a factor of two, the time that one x86-64 core takes to train on a sample."""
    model = architecture.model
    by_sample = model.parameters * bool(architecture.convs)  # perceptrons read their weights once per batch
    return 250 + multiply_adds(model) // 7 + sum(shape.numbers for shape in model.shapes) + by_sample * 3 // 4


class Search:
    """Hold the state of a search. Its candidates, and the training of each, grow with the square root of `effort`."""

    def __init__(self, problem: Problem, limits: Limits, effort: float, seed: int, work: jobs.Jobs) -> None:
        self.problem, self.limits, self.seed, self.work = problem, limits, seed, work
        self._scale = math.sqrt(effort)
        self.total = CHILDREN * max(2, round(_GENERATIONS * self._scale))
        self.candidates: list[Candidate] = []
        self.plain: dict[str, Architecture] = {}
        self._sizes: dict[Architecture, Size] = {}
        self._learning_bytes: dict[Architecture, int | RunError] = {}

    def generations(self) -> Iterator[None]:
        """Add one generation after the other to `candidates`. Raises GossamerError if nothing fits."""
        self._add([(architecture, None) for architecture in self._founders()])
        yield
        while len(self.candidates) < self.total:
            population = self.candidates[-_POPULATION:]
            randoms = self._randoms(min(CHILDREN, self.total - len(self.candidates)))
            parents = [best([space.pick(random, population) for _ in range(_TOURNAMENT)]) for random in randoms]
            children = self._first_fitting(
                [space.mutated(parent.architecture, random) for _ in range(_PROPOSALS)]
                for parent, random in zip(parents, randoms, strict=True)
            )
            self._add([(child or parent.architecture, parent) for child, parent in zip(children, parents, strict=True)])
            yield

    def training(self, architecture: Architecture, weights: F32, times: int, *purpose: object) -> jobs.Call:
        """Return the arguments of `jobs.train` for so many times the training of a candidate."""
        samples, seed = self.problem.train, derived_seed(self.seed, "order", *purpose)
        affordable = _WORK_NS // (BATCH * _sample_ns(architecture))
        steps = times * max(_STEPS_MIN, round(self._scale * min(_EPOCHS * len(samples) // BATCH, affordable)))
        if steps * BATCH < len(samples):  # send a worker only what it will read
            samples = samples[shuffled(seed, len(samples))[: steps * BATCH]]
        return architecture, weights, samples, self.problem.validation[:_VALIDATED_MAX], steps, seed

    def is_trainable(self, architecture: Architecture, times: int = 1) -> bool:
        """Tell whether the effort suffices for so many times this model."""
        try:
            return times * _sample_ns(architecture) * _USEFUL_STEPS * BATCH <= self._scale * _WORK_NS
        except MisfitError:
            return False

    def on_board(self, architecture: Architecture, size: Size) -> Size:
        """Replace the RAM of inference by that of learning, if the model is for a fleet. Raises RunError."""
        if self.problem.fleet is None:
            return size
        if architecture not in self._learning_bytes:
            try:
                self._learning_bytes[architecture] = learning_bytes(self.problem.fleet, architecture)
            except RunError as error:
                self._learning_bytes[architecture] = error
        if isinstance(found := self._learning_bytes[architecture], RunError):
            raise found
        return size._replace(ram_bytes=found)

    def _randoms(self, count: int) -> list[Random]:
        return [Random(derived_seed(self.seed, "genes", len(self.candidates) + at)) for at in range(count)]

    def _founders(self) -> list[Architecture]:
        """Return the widest plain models that fit, and drawn ones; or else the smallest."""
        linear = self.problem.linear
        ladders = {"plain perceptron": space.plain_perceptrons(linear), "plain CNN": space.plain_cnns(linear)}
        widest = self._first_fitting(ladders.values(), measured=None)
        self.plain = {name: found for name, found in zip(ladders, widest, strict=True) if found is not None}
        randoms = self._randoms(CHILDREN - len(self.plain))
        drawn = self._first_fitting([space.drawn(linear, random) for _ in range(_PROPOSALS)] for random in randoms)
        return [*self.plain.values(), *filter(None, drawn)] or self._smallest()

    def _smallest(self) -> list[Architecture]:
        """Return the smallest architectures that fit, however long they take to train. Raises GossamerError."""
        valid = [one for one in space.smallest(self.problem.linear) if self.is_trainable(one, times=0)]
        if not valid:
            what = f"samples of {self.problem.linear.input} are too large for any model"
            raise GossamerError(what, self.problem.name, "use fewer features")
        self._measure(valid)
        broken, refusals = {}, []
        for architecture in valid:
            try:
                broken[architecture] = self.limits.broken_by(self.on_board(architecture, self._sizes[architecture]))
            except RunError as error:
                refusals.append(error)
        if not broken:
            raise refusals[0]
        if fitting := [architecture for architecture, options in broken.items() if not options]:
            return fitting
        nearest = min(broken, key=lambda architecture: max(broken[architecture].values()))
        needs = " and ".join(words for _, words in broken[nearest].values())
        what = f"no model fits; the smallest ({nearest}) needs {needs}"
        raise GossamerError(what, self.problem.name, f"raise {' and '.join(broken[nearest])}")

    def _first_fitting(
        self, choices: Iterable[Sequence[Architecture]], measured: int | None = _MEASURED
    ) -> list[Architecture | None]:
        """Return the first of each list that keeps the limits; the planners see at most `measured` of a list."""
        queues = {at: islice(filter(self._may_fit, dict.fromkeys(own)), measured) for at, own in enumerate(choices)}
        found: list[Architecture | None] = [None] * len(queues)
        while heads := {at: head for at, queue in queues.items() if found[at] is None and (head := next(queue, None))}:
            self._measure(heads.values())
            for at, head in heads.items():
                if not self.limits.broken_by(self.on_board(head, self._sizes[head])):
                    found[at] = head
        return found

    def _may_fit(self, architecture: Architecture) -> bool:
        """Rule out by lower bounds, which cost nothing."""
        if not self.is_trainable(architecture):
            return False
        model = architecture.model
        least = Size(max(shape.numbers for shape in model.shapes), model.parameters, multiply_adds(model) // 16)
        try:
            return not self.limits.broken_by(self.on_board(architecture, least))
        except RunError:
            return False

    def _measure(self, architectures: Iterable[Architecture]) -> None:
        new = [architecture for architecture in dict.fromkeys(architectures) if architecture not in self._sizes]
        calls = [(architecture, self.problem.train[:_PLANNED], self.limits.ms is not None) for architecture in new]
        for architecture, (numbers,) in zip(new, self.work.stored(jobs.predict_size, calls), strict=True):
            ram_bytes, flash_bytes, cycles = numbers.tolist()
            self._sizes[architecture] = Size(ram_bytes, flash_bytes, cycles or None)

    def _add(self, children: Sequence[tuple[Architecture, Candidate | None]]) -> None:
        calls = []
        for number, (architecture, parent) in enumerate(children, len(self.candidates)):
            inherited = None if parent is None else (parent.architecture, parent.weights)
            weights = space.initial_weights(architecture, derived_seed(self.seed, "weights", number), inherited)
            calls.append(self.training(architecture, weights, 1, number))
        for (architecture, parent), (weights, scores) in zip(
            children, self.work.stored(jobs.train, calls), strict=True
        ):
            size = self.on_board(architecture, self._sizes[architecture])
            numbers = len(self.candidates), None if parent is None else parent.number
            self.candidates.append(Candidate(*numbers, architecture, size, weights, *scores.tolist()))


def best(candidates: Iterable[Candidate]) -> Candidate:
    """Return the one with the lowest validation loss, which is less noisy than accuracy."""
    return min(candidates, key=lambda candidate: (candidate.loss, candidate.number))
