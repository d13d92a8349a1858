"""What a model is taken to be for, and what counts as a loss there, on outputs that are made up by hand."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest

from gossamer.codegen.ir import Activation, Array, DenseOptions, DType, Graph, ModelError, Operator, Tensor
from gossamer.codegen.quantization.samples import Samples
from gossamer.codegen.quantization.tasks.decisions import Decisions
from gossamer.codegen.quantization.tasks.finding import Tasks, find_tasks
from gossamer.codegen.quantization.tasks.task import Answers, TaskLoss
from gossamer.codegen.quantization.tasks.values import Values

CLASSES = np.arange(12) % 3
WINNERS = np.eye(3)[CLASSES]
RAMP = np.arange(12.0)[:, None]
DENSE = "FULLY_CONNECTED"


def tasks_of(kind: str, typical: Array, labels: Any = None, x: Array | None = None, fused: str = "NONE") -> Tasks:
    """The model is a dense layer, an operator of this kind, and a reshape."""
    x, shape, rows = np.ones((12, 7)) if x is None else x, (1, *typical.shape[1:]), np.arange(12)
    tensors = [Tensor("t", each, DType.FLOAT32) for each in ((1, x.shape[1]), (1, 3), shape, shape)]
    steps, options = zip((DENSE, kind, "RESHAPE"), tensors, tensors[1:], strict=False), DenseOptions(Activation[fused])
    graph = Graph("m", [Operator(name, [a], [b], options) for name, a, b in steps], tensors[:1], tensors[-1:])
    return find_tasks(graph, Samples([x], labels, rows, rows, rows), [typical])


def probabilities(tasks: Tasks, values: Array) -> Array:
    (task,) = tasks.found
    return task.probabilities(values)


@pytest.mark.parametrize(
    ("kind", "typical", "are_classes"),
    [
        (DENSE, WINNERS, True),
        (DENSE, WINNERS + RAMP / 5, True),  # the differences have a variance of 2 / 9, and what is common 0.48
        (DENSE, WINNERS + RAMP / 4, False),  # now 0.74
        (DENSE, RAMP, False),
        (DENSE, np.eye(256)[CLASSES], True),
        (DENSE, np.eye(257)[CLASSES], False),
        (DENSE, np.eye(32)[CLASSES] + np.eye(32)[CLASSES + 3] * 0.85, True),
        (DENSE, np.eye(33)[CLASSES] + np.eye(33)[CLASSES + 3] * 0.85, True),  # the deviation is 0.22
        (DENSE, np.eye(33)[CLASSES] + np.eye(33)[CLASSES + 3] * 0.9, False),
        (DENSE, np.stack([WINNERS] * 2, 1), False),
        ("TANH", WINNERS, False),
        ("LOGISTIC", RAMP / 12, True),
    ],
)
def test_guesses_without_labels(kind: str, typical: Array, are_classes: bool) -> None:
    assert [task.is_guess for task in tasks_of(kind, typical).found] == [True] * are_classes


def test_probabilities_of_each_kind_of_output() -> None:
    far = (WINNERS[:, :1] - 0.5) * [80, -80]  # a deviation of 40 is scaled down to 10
    assert probabilities(tasks_of(DENSE, far), np.log([[81, 1]])).ravel() == pytest.approx([0.75, 0.25])
    assert not tasks_of(DENSE, WINNERS, fused="RELU").found
    assert np.array_equal(probabilities(tasks_of("SOFTMAX", WINNERS), WINNERS)[:, 0], WINNERS)
    for tasks in (tasks_of("ARG_MAX", CLASSES[:, None], labels) for labels in (None, CLASSES)):
        assert np.array_equal(probabilities(tasks, CLASSES)[:, 0], WINNERS * 0.3)
    one = WINNERS[:, :1]
    logit, score = (tasks_of(DENSE, typical, one) for typical in (one * 2 - 1, one * 0.8 + 0.1))
    assert probabilities(logit, np.log([[3]])).ravel() == pytest.approx([0.25, 0.75])
    assert probabilities(score, np.array([[0.75]])).ravel().tolist() == [0.25, 0.75]
    several = tasks_of("LOGISTIC", WINNERS, 1 - WINNERS)
    assert [tasks.found[0].is_multilabel for tasks in (score, several)] == [False, True]


def test_labels_in_each_form() -> None:
    for kind, labels in (DENSE, CLASSES), (DENSE, WINNERS), ("SOFTMAX", WINNERS * 0.7 + 0.1):
        tasks = tasks_of(kind, WINNERS, labels)
        assert (tasks.found[0].labels.ravel().tolist(), tasks.doubts) == (CLASSES.tolist(), ())
    places = np.stack([WINNERS] * 2, 1)
    for typical in places, places.swapaxes(1, 2):
        assert probabilities(tasks_of(DENSE, typical, np.stack([CLASSES] * 2, 1)), typical).shape == (12, 2, 3)
    for labels in CLASSES + 1, CLASSES - 1:
        assert "classes are 0 to 2" in tasks_of(DENSE, WINNERS, labels).doubts[0]
    assert "classes are 0 to 1" in tasks_of(DENSE, RAMP, CLASSES % 2 + 1).doubts[0]
    for typical, labels in (WINNERS, CLASSES + 0.5), (places, places.swapaxes(1, 2)), (WINNERS, np.zeros((12, 2))):
        with pytest.raises(ModelError, match="for each sample"):
            tasks_of(DENSE, typical, labels)


def test_regressions_and_reconstructions() -> None:
    """The ramp lies 3 from its mean on average, and 5.5 from 0."""
    for width, channels in (32, 32), (33, 1):
        wide = RAMP.repeat(width, 1)
        assert tasks_of(DENSE, wide + 6, wide).found[0].labels.shape[2] == channels
    assert "by 6.5 on average, though y varies only by 3," in tasks_of(DENSE, RAMP + 6.5, RAMP).doubts[0]
    x = RAMP.repeat(2, 1)
    for offset, error, is_rebuilt in (0, 2.3, True), (0, 2.5, False), (34.5, 9.9, True), (34.5, 10, False):
        found = tasks_of(DENSE, x + offset + error, x=x + offset).found
        assert [task.is_reconstruction for task in found] == [True] * is_rebuilt
    assert [tasks_of(DENSE, x, y, x).found[0].is_reconstruction for y in (x, x + 1)] == [True, False]


def loss_of(before: Array, after: Array, labels: Array | None = None, lead: float = 0.01) -> TaskLoss:
    exact, found = (np.eye(3)[chosen] * lead + (1 - lead) / 3 for chosen in (before, after))
    task = Decisions(0, lambda values: values[:, None], None if labels is None else labels[:, None])
    answers = Answers([exact], [found], np.arange(len(before)))
    assert task.noise(answers) == pytest.approx(100 * 2 * lead**2 * np.mean(before != after))
    return task.loss(answers, "all")


@pytest.mark.parametrize(
    ("changed", "has_labels", "lead", "symptom"),
    [
        (4, True, 0.01, None),
        (6, True, 0.01, None),  # chance gives 2.5 * sqrt(6)
        (7, True, 0.01, "accuracy 100.00% -> 98.25%"),
        (7, False, 0.8, None),
        (7, False, 0.9, "1.8% of the decisions change"),
        (54, False, 0.01, None),  # chance gives 10 % + 2.5 * 1.5 %
        (56, False, 0.01, "14.0% of the decisions change"),
    ],
)
def test_changed_decisions(changed: int, has_labels: bool, lead: float, symptom: str | None) -> None:
    before = np.arange(400) % 3
    loss = loss_of(before, (before + (np.arange(400) < changed)) % 3, before if has_labels else None, lead)
    assert (loss.symptom, loss.is_harmless) == (symptom and f"{symptom}, over all", changed == 4)
    assert (loss.doubt, loss.gap) == (None, None)


def test_rare_classes_and_guessing() -> None:
    before = np.repeat([2, 1, 0], [40, 10, 50])
    for lost in (8, 9):
        loss = loss_of(before, np.where(np.arange(100) < lost, 0, before))
        assert (loss.figures["worst_class"], loss.figures["worst_class_loss"]) == (2, lost / 40)
        assert loss.symptom == ("class 2 is chosen 31 instead of 40 times, over all" if lost == 9 else None)
    assert loss_of(before, before).is_harmless and not loss_of(before[1:], before[1:]).is_harmless
    assert "shows class 1," in loss_of(before & 2, before & 2).gap
    # Of two classes with n samples in all, the skill is 2 * accuracy - 1, with a deviation of 1 / sqrt(n).
    for count, right, is_doubted in (1000, 540, True), (1000, 560, False), (100, 52, True), (100, 54, False):
        truth = np.arange(count) % 2
        chosen = np.where(np.arange(count) < right, truth, 1 - truth)
        assert bool(loss_of(chosen, chosen, truth).doubt) == is_doubted


@pytest.mark.parametrize(("more", "symptom"), [(0.1, None), (0.75, "of channel 1 grows by 38%, from 2 to 2.75")])
def test_errors_of_a_regression(more: float, symptom: str | None) -> None:
    labels = (RAMP + np.array([50, 70]))[:, None]
    task, answers = Values(0, labels), Answers(*([labels + np.array([5, n])] for n in (2, 2 + more)), np.arange(12))
    loss = task.loss(answers, "all")
    assert task.noise(answers) == pytest.approx((more / 2 * 4) ** 2)
    assert (loss.figures["float32_error"], loss.figures["error"]) == pytest.approx((3.5, 3.5 + more / 2))
    assert (loss.symptom, loss.is_harmless) == (symptom and f"the mean error {symptom}, over all", not symptom)
