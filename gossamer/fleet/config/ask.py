"""The `fleet.ask` table of a fleet file."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from gossamer.experiment.section import Count, Real, Section


class AskSection(Section):
    """An unsure board asks for the class of a window. Without this table, boards never ask. Only for `model.kind =
    "network"`.
    """

    below: Annotated[Real, Field(gt=0, le=1)] = 0.5
    """A board asks if the probability of the likeliest class exceeds that of the next by less than this. With 1, it
    asks about every window."""
    wait_ms: Annotated[int, Field(ge=20, le=60_000)] = 200
    """Longest time from the end of a window until `on_answer` is called."""
    most_a_minute: Count = 6
    """Maximum number of questions per board and minute."""
    learn: bool = True
    """Store each answered window as a labelled sample."""
    models: Annotated[str, Field(min_length=1)] | None = None
    """Output folder of `gossamer fit --boards N`, relative to the fleet file. Boards 0 to N - 1 then answer with its
    models. By default, `gossamer fleet answer` is asked."""
