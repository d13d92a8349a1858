"""Judge a classifier by its accuracy, by the decisions that change, and by its worst class.

Accuracy alone can hide a lost class behind another that gains, and it needs labels. A changed decision is harmless if
the float32 model was undecided, so each also counts by the lead that the old class had in probability. For a model
whose probabilities are right, the mean of that is the accuracy that is lost.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final, NamedTuple

import numpy as np

from gossamer.codegen.ir import Array
from gossamer.codegen.quantization.tasks.task import DEVIATIONS, ENOUGH, Answers, TaskLoss, finite, is_sure

_ACCURACY_LOST: Final = 0.01  # A smaller loss gets no warning, however sure it is.
_LEAD_LOST: Final = 0.015
_CHANGED_MOST: Final = 0.1
_CLASS_LOST: Final = 0.2  # Of the class's samples.
_CLASS_DEVIATIONS: Final = 2.8  # The worst of many classes is tested.
_CHANGED_HARMLESS: Final = 0.01
_MEMBERS_LEAST: Final = 10  # Of each class, to show that no class is harmed.
# Errors in the logits cost about 0.6 times the squared distance of the probabilities in accuracy.
_DISTANCE_GOAL: Final = 0.01
# Skill is the mean recall of the classes, scaled so that guessing gives 0 and a perfect model 1.
_SKILL_NONE: Final = 0.1
# The samples must rule out a weak model. If it always chooses one class, they must only rule out a good one.
_SKILL_WEAK: Final = 0.3
_SKILL_GOOD: Final = 0.5
_TIMES_CHANCE_MOST: Final = 3  # Among many classes, a low skill is still far from guessing.
_NAMED_MOST: Final = 5  # Classes in one message.
_ABSENT: Final = -1  # The decision against a label, where several labels may hold at once.


class _ClassLoss(NamedTuple):
    """How many decisions for one class each model makes, or gets right if there are labels."""

    number: int
    before: int
    after: int
    members: int
    is_serious: bool


@dataclass(frozen=True, eq=False)
class Decisions:
    """A task that chooses a class, once or at each place of an output.

    `probabilities` turns the output into [samples, places, classes], and `labels` are [all samples, places]. With
    `is_multilabel`, each place is a class of its own that is present or absent.
    """

    output: int
    probabilities: Callable[[Array], Array]
    labels: Array | None = None
    is_multilabel: bool = False
    is_guess: bool = False  # The output may be something other than the scores of classes.

    @property
    def outputs(self) -> tuple[int, ...]:
        """Return the number of the output."""
        return (self.output,)

    def noise(self, answers: Answers) -> float:
        """Return the squared distance between the models' probabilities, relative to the goal."""
        exact, found = self._both(answers)
        return float(np.square(found - exact).sum(-1).mean()) / _DISTANCE_GOAL

    def loss(self, answers: Answers, count: str) -> TaskLoss:
        """Compare the decisions of both models."""
        exact, found = self._both(answers)
        lead = exact.max(-1) - np.take_along_axis(exact, found.argmax(-1)[..., None], -1)[..., 0]
        before = self._classes(exact.argmax(-1))
        after = self._classes(found.argmax(-1))
        changed = (before != after).mean(1)
        truth = None if self.labels is None else self._classes(self.labels[answers.rows])
        figures: dict[str, str | float] = {"kind": "classes", "changed_decisions": float(changed.mean())}
        symptoms = []

        changes = f"{changed.mean():.1%} of the decisions change"
        if truth is None:
            text = f"{'if the output scores classes, ' if self.is_guess else ''}{changes} over {count}"
        else:
            was_right = (before == truth).mean(1)
            is_right = (after == truth).mean(1)
            figures |= {"float32_accuracy": float(was_right.mean()), "accuracy": float(is_right.mean())}
            accuracy = f"accuracy {was_right.mean():.2%} -> {is_right.mean():.2%}"
            text = f"{accuracy} of {count}, and {changes}"
            if round(float((was_right - is_right).mean()), 9) > _ACCURACY_LOST and is_sure(was_right - is_right):
                symptoms.append(accuracy)

        chance = DEVIATIONS * np.sqrt(_CHANGED_MOST * (1 - _CHANGED_MOST) / len(changed))
        if changed.mean() > _CHANGED_MOST + chance or (lead.mean() > _LEAD_LOST and is_sure(lead.mean(1))):
            symptoms.append(changes)

        losses = _class_losses(before, after, truth)
        if worst := max(losses, key=lambda one: (one.is_serious, (one.before - one.after) / one.members), default=None):
            figures |= {"worst_class": worst.number, "worst_class_loss": (worst.before - worst.after) / worst.members}
            if worst.is_serious:
                symptoms.append(_described(worst, has_labels=truth is not None))

        members = np.bincount(exact.argmax(-1).ravel(), minlength=exact.shape[-1])
        is_shown = not self.is_guess and len(changed) >= ENOUGH and members.min() >= _MEMBERS_LEAST
        is_harmless = is_shown and exact.shape[1] == 1 and changed.mean() <= _CHANGED_HARMLESS
        symptom = f"{', and '.join(symptoms)}, over {count}" if symptoms else None
        doubt = gap = None
        if exact.shape[1] == 1 and not self.is_guess:
            doubt = None if truth is None else _guessing(before[:, 0], truth[:, 0])
            gap = _missing(before if self.labels is None else self.labels, exact.shape[-1])
        return TaskLoss(text, symptom, bool(is_harmless), figures, doubt, gap)

    def _both(self, answers: Answers) -> list[Array]:
        return [self.probabilities(finite(batch[self.output])) for batch in (answers.exact, answers.found)]

    def _classes(self, chosen: Array) -> Array:
        return np.where(chosen, np.arange(chosen.shape[1]), _ABSENT) if self.is_multilabel else chosen


def _guessing(chosen: Array, truth: Array) -> str | None:
    """Say that the float32 model does not follow the labels, if they are enough to show that."""
    classes, members = np.unique(truth, return_counts=True)
    if len(classes) < 2:
        return None
    recalls = sum(float((chosen[truth == number] == number).mean()) for number in classes)
    # Guesses give recalls that add up to 1, less the share that goes to classes without samples.
    chance = float(np.mean([np.isin(chosen[truth == number], classes).mean() for number in classes]))
    skill = (recalls - chance) / (len(classes) - chance)
    deviation = np.sqrt((0.25 / members).sum()) / (len(classes) - chance)
    useful = _SKILL_GOOD if (chosen == chosen[0]).all() else _SKILL_WEAK
    if skill > _SKILL_NONE or recalls > _TIMES_CHANCE_MOST or skill + DEVIATIONS * deviation > useful:
        return None
    return (
        f"the float32 model is right for {(chosen == truth).mean():.0%} of the samples, hardly better than guessing, "
        "so they may set wrong ranges; prepare x as in training, and number y in the order of the output"
    )


def _missing(seen: Array, classes: int) -> str | None:
    """Name the classes of which there is no sample."""
    missing = np.setdiff1d(np.arange(classes), seen)
    if not missing.size:
        return None
    named = f"{'class' if len(missing) == 1 else 'the classes'} {', '.join(map(str, missing))}"
    which = named if len(missing) <= _NAMED_MOST else f"{len(missing):,} of the {classes:,} classes"
    return f"no sample shows {which}, so a loss there would go unnoticed; give samples of every class"


def _class_losses(before: Array, after: Array, truth: Array | None) -> Iterator[_ClassLoss]:
    """Yield the loss of each class whose decisions [samples, places] change."""
    for number in np.setdiff1d(before[before != after], [_ABSENT]):
        is_member = np.True_ if truth is None else truth == number
        old = ((before == number) & is_member).sum(1)
        new = ((after == number) & is_member).sum(1)
        members = int(old.sum() if truth is None else is_member.sum())
        if members:
            is_serious = (old - new).sum() > _CLASS_LOST * members and is_sure(old - new, _CLASS_DEVIATIONS)
            yield _ClassLoss(int(number), int(old.sum()), int(new.sum()), members, bool(is_serious))


def _described(loss: _ClassLoss, *, has_labels: bool) -> str:
    if has_labels:
        return f"class {loss.number} is found {loss.after:,} instead of {loss.before:,} times in {loss.members:,}"
    return f"class {loss.number} is chosen {loss.after:,} instead of {loss.before:,} times"
