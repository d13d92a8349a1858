"""Name the faults of earlier versions that a recorded run has: it keeps its own bits, also when it is resumed."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from numpy.typing import NDArray

from gossamer.experiment import (
    FREE_CORRECTED,
    HEALS_NAMED,
    METHODS_CORRECTED,
    PRIVACY_CORRECTED,
    TESTS_DRAWN,
    WIFI_LOSSLESS,
    Experiment,
    RulesPolicy,
    has_partial_heal,
)
from gossamer.experiment._data import STATISTICS_APART
from gossamer.experiment._frames import statistics_fault
from gossamer.experiment._setup import sends_over_wifi

# Policies as a run's folder names them.
_KRUM: Final = "byzantine.py:Krum"
_NOT_CONVEX: Final = (
    *("dpsgd", "dp_gaussian.py:DpGaussian", "jwins.py:Jwins", "gradient_tracking.py:GradientTracking"),
    *("byzantine.py:ClippedGossip", "byzantine.py:Alie", "byzantine.py:Ipm"),
)
_WITHOUT_DECAY: Final = (
    *("push_sum.py:PushSum", "gradient_tracking.py:GradientTracking", "beer.py:Beer", "dfedavgm.py:DFedAvgM"),
)


def corrected_since(experiment: Experiment, reading: int, merged: NDArray[Any], tested: int = 0) -> list[str]:
    """Say what went wrong in a run that began with a `reading`.

    `merged` counts the messages of each merge, and `tested` the test samples.
    """
    policy, faults = experiment.policy, []
    name = policy.name.rpartition("/")[2]
    if reading < FREE_CORRECTED and experiment.experiment.pace == "free":
        if not experiment.radio.on:
            faults.append("senders did not wait for their links")
        if name in _NOT_CONVEX:
            faults.append("a merge could give a node's own model a negative weight")
    if reading < METHODS_CORRECTED and isinstance(policy, RulesPolicy):
        if name in _WITHOUT_DECAY and experiment.train.weight_decay:
            faults.append("the method left weight decay out of the gradient that it scales or tracks")
        if name == _KRUM and _kept_suspects(policy.own, merged):
            faults.append("Krum left out fewer models than policy.suspects")
    if reading < STATISTICS_APART and (fault := statistics_fault(experiment)):
        faults.append(fault)
    if reading < HEALS_NAMED and has_partial_heal(experiment.faults, experiment.experiment.rounds):
        faults.append("heal also healed nodes that it did not name")
    data = experiment.data
    is_in_file_order = bool(data.test_file or data.split) and data.score_on == "test"
    if 1 < reading < TESTS_DRAWN and is_in_file_order and tested == data.most_tests(experiment.experiment.nodes):
        faults.append("a limited test set held the first test samples instead of random ones")
    if reading < PRIVACY_CORRECTED and experiment.train.is_private:
        faults += _privacy_faults(experiment)
    if reading < WIFI_LOSSLESS and sends_over_wifi(experiment):
        if experiment.experiment.pace == "free":
            faults.append("collisions on Wi-Fi took too long, and could lose frames that TCP would deliver")
        else:
            faults.append("collisions on Wi-Fi added too much to the modelled seconds and joules")
    return faults


def _privacy_faults(experiment: Experiment) -> Iterator[str]:
    data = experiment.data
    fits_features = data.scaling not in ("none", "bytes", "sample") if data.file else data.set == "breast_cancer"
    if fits_features or experiment.train.task == "regression":
        yield "epsilon did not cover any scaling that was fitted to the private samples"
    if data.common_validation:
        yield "epsilon did not cover the training samples that were taken for common validation"


def _kept_suspects(options: Mapping[str, Any], merged: NDArray[Any]) -> bool:
    keep, suspects = options.get("keep", 1), options.get("suspects", 1)
    return bool(keep > 1 and suspects and ((merged > 0) & (merged + 1 < keep + suspects)).any())
