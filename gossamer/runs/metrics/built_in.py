"""Define the metrics of `metrics.built_in`; each is a callback like a user's."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

import numpy as np

from gossamer.runs.metrics.view import Evaluation

Callback = Callable[[Evaluation], Mapping[str, Any] | None]


def consensus_distance(view: Evaluation) -> dict[str, Any]:
    """Return each node's squared Euclidean distance to the mean model.

    Source: Kong, Lin, Koloskova, Jaggi, Stich: "Consensus control for decentralized deep learning", ICML 2021; the
    mean over the nodes is their squared consensus distance.
    """
    apart = np.ascontiguousarray(view.weights.T, np.float64) - view.mean_weights
    return {"consensus_distance": (apart * apart).sum(axis=1)}


def mean_model(view: Evaluation) -> dict[str, Any]:
    """Evaluate the mean model on the common test samples."""
    loss, score = view.evaluate(*view.test, view.mean_weights)
    return {f"mean_model_{_metric(view)}": score, "mean_model_loss": loss}


def macro_f1(view: Evaluation) -> dict[str, Any]:
    """Return each node's unweighted mean of the classes' F1 scores on the common test samples.

    As in scikit-learn, a class counts if it is among the labels or among the node's predictions.
    """
    x, y = view.test
    classes = view.experiment.network.classes
    scores = []
    for predicted in view.predict(x):
        hits = np.bincount(y[predicted == y], minlength=classes)
        both = np.bincount(y, minlength=classes) + np.bincount(predicted, minlength=classes)
        scores.append(np.mean(2 * hits[both > 0] / both[both > 0]))
    return {"macro_f1": scores}


def local_test(view: Evaluation) -> dict[str, Any]:
    """Evaluate each node on its own test samples; a node without any has NaN."""
    found = [view.evaluate(x, y, node=node) for node, (x, y) in enumerate(view.local_tests)]
    losses, scores = zip(*found, strict=True)
    return {f"local_{_metric(view)}": scores, "local_loss": losses}


def _metric(view: Evaluation) -> str:
    return view.experiment.network.objective.metric.name


BUILT_IN: Final[dict[str, Callback]] = {
    function.__name__: function for function in (consensus_distance, mean_model, macro_f1, local_test)
}
