"""Say how a run relates to its Python draft, or to a run of the engine torch."""

from __future__ import annotations

from gossamer.results.comparison import Comparison, PortCheck, reference_and_port
from gossamer.util.text import counted


def port_text(comparison: Comparison, check: PortCheck) -> str:
    """Say in one sentence whether the runs agree, and with which tolerance."""
    reference, port = reference_and_port(comparison)
    is_draft = bool(reference.untranslated) and not port.untranslated
    other = f"the {'draft' if is_draft else 'PyTorch run'} {reference.folder}"
    if check.obstacle is not None:
        return f"{port.folder} cannot be checked against {other}: {check.obstacle}"
    tolerance = f"the tolerance of {check.tolerance:g} of a node's largest weight per round"
    if comparison.parting is not None:
        if comparison.parting.tensor == "test_loss":
            return f"{port.folder} has the weights of {other}, but not its test loss: first in {comparison.parting}"
        where = f"first in {comparison.parting}, by {check.difference:.2g}"
        return f"{port.folder} differs from {other} beyond {tolerance}: {where}"
    extent = f"{counted(port.nodes, 'node')} and {counted(comparison.rounds, 'round')}"
    text = f"{port.folder} agrees with {other} within {tolerance}, over {extent}"
    if check.sensitive:
        where = counted(check.sensitive, "node-round")
        text += f", except for up to {check.difference:.2g} in {where}, where rounding alone moves it about as far"
    return text
