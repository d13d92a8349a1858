"""Say how a translated class relates to its Python draft."""

from __future__ import annotations

from gossamer.results.comparison import Comparison, PortCheck
from gossamer.util.text import counted


def port_text(comparison: Comparison, check: PortCheck) -> str:
    """Say in one sentence whether a translated class agrees with its draft, and with which tolerance."""
    first, second = comparison.first, comparison.second
    draft, port = (first, second) if first.untranslated else (second, first)
    if check.obstacle is not None:
        return f"{port.folder} cannot be checked against the draft {draft.folder}: {check.obstacle}"
    tolerance = f"the tolerance of {check.tolerance:g} of a node's largest weight per round"
    if comparison.parting is not None:
        where = f"first in {comparison.parting}, by {check.difference:.2g}"
        return f"{port.folder} differs from the draft {draft.folder} beyond {tolerance}: {where}"
    extent = f"{counted(port.nodes, 'node')} and {counted(comparison.rounds, 'round')}"
    text = f"{port.folder} agrees with the draft {draft.folder} within {tolerance}, over {extent}"
    if check.sensitive:
        where = counted(check.sensitive, "node-round")
        text += f", except for up to {check.difference:.2g} in {where}, where rounding alone moves it about as far"
    return text
