"""The cases of the ONNX standard, converted, and run by tflite-micro."""

from __future__ import annotations

from tests.onnx import backend


def test_each_case_is_refused_or_right() -> None:
    """All inputs but the first are constants, as they are in most models."""
    cases = [case for case in backend.cases() if "/" not in case.name]
    outcomes = backend.outcomes(cases, in_c=False)
    assert {name: outcome for name, outcome in outcomes.items() if outcome.startswith("wrong")} == {}
    right = [case.model.graph.node[0].op_type for case in cases if outcomes[case.name] == "equal"]
    assert backend.KINDS - set(right) <= {"And", "Or", "Cast", "CastLike"}  # no kernel takes these cases' types
    assert len(right) >= 423
