"""Choose the learner that a fleet's program links, under ESP-IDF and in an Arduino library alike (see gs_uses.h)."""

from __future__ import annotations

from gossamer.spec.constants import Learner


def learner_macros(learner: Learner) -> dict[str, str]:
    """Return the C macros with which the linker drops all other learners."""
    return {"GS_ONLY_LEARNER": f"GS_LEARNER_{learner.name}"}


def learner_definitions(learner: Learner) -> list[str]:
    """Return the same macros in the form NAME=VALUE."""
    return [f"{name}={value}" for name, value in learner_macros(learner).items()]
