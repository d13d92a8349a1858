"""The task `detection`: its loss against PyTorch, its F1 against a count with scipy and against cases by hand."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest
from scipy import ndimage, special

from gossamer.spec.tasks.detection import Detection

ROWS, COLUMNS, CHANNELS = 5, 7, 4


def random_case(images: int) -> tuple[Any, Any]:
    """Return logits [n, rows, columns, channels] with many touching cells, and targets [n, rows, columns]."""
    draw = np.random.default_rng(2)
    logits = 3 * draw.normal(size=(images, ROWS, COLUMNS, CHANNELS)).astype(np.float32)
    logits[..., 0] += draw.integers(-3, 6, (images, 1, 1))
    shape = logits.shape[:3]
    return logits, (draw.integers(1, CHANNELS, shape) * (draw.random(shape) < 0.3)).astype(np.uint8)


def columns(array: Any) -> Any:
    return array.reshape(len(array), -1).T[..., None]


def counted(logits: Any, targets: Any, tolerance: float) -> tuple[int, int]:
    """Count one image's true positives and its errors, with scipy's groups and one object at a time."""
    found = errors = 0
    for label in range(1, logits.shape[-1]):
        objects = np.argwhere(targets == label).tolist()
        groups, _ = ndimage.label(special.softmax(logits, axis=-1)[..., label] > 0.5, np.ones((3, 3)))
        for box in ndimage.find_objects(groups):
            y, x = ((side.start + side.stop - 1) / 2 for side in box)
            near = sorted((max(abs(row - y), abs(column - x)), [row, column]) for row, column in objects)
            if near and near[0][0] <= tolerance:
                objects.remove(near[0][1])
                found += 1
            else:
                errors += 1
        errors += len(objects)
    return found, errors


@pytest.mark.parametrize("tolerance", [0.1, 1, 2.5])
def test_f1_is_that_of_an_independent_count(tolerance: float) -> None:
    logits, targets = random_case(60)
    task = Detection(1, (ROWS, COLUMNS, CHANNELS), (1, tolerance))
    terms = np.array(task.evaluate(columns(logits), columns(targets))[1:])
    expected = np.array([counted(*pair, tolerance) for pair in zip(logits, targets, strict=True)])
    np.testing.assert_array_equal(terms[..., 0].T, expected)
    found, errors = expected.sum(axis=0)
    assert found and task.score(terms.sum(axis=1), np.float32(60)) == pytest.approx(2 * found / (2 * found + errors))


@pytest.mark.parametrize(
    ("predicted", "objects", "found", "errors"),
    [
        ("0111000", "0010000", 1, 0),  # touching cells are one detection
        ("0100000", "0010000", 1, 0),  # one cell off
        ("1000000", "0010000", 0, 2),
        ("0020000", "0010000", 0, 2),  # another class
        ("0101000", "0010000", 1, 1),  # an object is found once
        ("0011000", "0011000", 1, 1),  # and a detection finds one
        ("1111111", "1000000", 0, 2),  # covering everything does not find it
        ("0000000", "0000000", 0, 0),
    ],
)
def test_counts_by_hand(predicted: str, objects: str, found: int, errors: int) -> None:
    logits = 9 * np.eye(3, dtype=np.float32)[[list(map(int, predicted))]]
    targets = np.array([list(map(int, objects))], np.uint8)
    _, *terms = Detection(1, (1, 7, 3), (1, 1)).evaluate(columns(logits.reshape(1, -1)), columns(targets))
    assert [term.item() for term in terms] == [found, errors]


@pytest.mark.long
def test_loss_and_gradient_are_those_of_pytorch() -> None:
    torch = pytest.importorskip("torch")
    logits, targets = random_case(9)
    z = torch.tensor(logits, dtype=torch.float64, requires_grad=True)
    weight = torch.tensor([1, 7.5, 7.5, 7.5], dtype=torch.float64)
    each = torch.nn.functional.cross_entropy(z.movedim(3, 1), torch.tensor(targets).long(), weight, reduction="none")
    each.mean().backward()
    task = Detection(1, (ROWS, COLUMNS, CHANNELS), (7.5, 1))
    losses, slopes = task.gradient(columns(logits), columns(targets), np.float32(1 / 9))
    np.testing.assert_allclose(losses[:, 0], each.mean(dim=(1, 2)).detach().numpy(), rtol=1e-5)
    np.testing.assert_allclose(slopes, columns(z.grad.numpy()), rtol=1e-4, atol=1e-8)
