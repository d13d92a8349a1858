"""Define how the boards of a fleet learn (SPEC.md 15.11). Each member of `constants.Learner` has a module here."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.constants import Learner
from gossamer.spec.registry import implementation

F32 = NDArray[np.float32]
U8 = NDArray[np.uint8]


@dataclass(frozen=True)
class FleetLearner:
    """Describe a `gs_learner_t` of the firmware.

    The fields that a subclass adds are its options in the section [fleet] of a fleet file; each needs a default.
    Other modules ask for the properties below, and never which learner a fleet has.
    """

    features: int  # of a window
    classes: int
    keep: int  # samples

    unused: ClassVar[tuple[str, ...]] = ()  # the options of [fleet] that have no effect with this learner
    # Boards train the layers of [model] in rounds. They have checkpoints, held-out samples and training settings, and
    # a guess is judged by its probability. Otherwise they learn from their samples at once, and judge by a distance.
    trains: ClassVar[bool] = False
    learns_normal: ClassVar[bool] = False  # boards need no labels, and their classes are "normal" and "anomaly"
    shares_samples: ClassVar[bool] = False  # all boards hold the same samples, so each can withdraw another's
    takes_given: ClassVar[bool] = False  # An image may hold examples and typed commands (SPEC.md 15.21).
    requests: ClassVar[tuple[str, ...]] = ()  # which of `normal`, `undo` and `forget` the firmware's table has

    def problems(self) -> Iterator[tuple[str, str]]:
        """Yield each field that has a wrong value, with the values that are allowed."""
        yield from ()

    def options(self) -> bytes:
        """Return what the firmware finds at `learning->options`: whole 32-bit words."""
        return b""

    def solve(self, features: U8, labels: U8) -> F32 | None:
        """Return the dense layer [P] that a board makes of samples [n, features] and their labels [n].

        `fleet replay` and `fleet fetch` use it on journals. None: the learner does not work that way.
        """
        return None


def learner_class(kind: Learner) -> type[FleetLearner]:
    """Return the class of a learner."""
    return implementation(FleetLearner, kind)


def learner_named(name: object) -> type[FleetLearner]:
    """Return the class of the learner that a file names; the base class if there is no such learner."""
    return next((learner_class(kind) for kind in Learner if kind.name.lower() == name), FleetLearner)
