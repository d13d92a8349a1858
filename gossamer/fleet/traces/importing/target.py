"""Describe what recordings are imported for."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.extras.typed.vocabulary import vocabulary_of
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.typed import text_encoder
from gossamer.fleet.traces.audio import AUDIO
from gossamer.fleet.traces.decoders import PHONE_AUDIO, PHONE_PICTURES
from gossamer.fleet.traces.formats import CAPTURES, TABLES
from gossamer.fleet.traces.pictures import PICTURES, Shape

ARRAYS: Final = ".npz"
NORMAL: Final = "normal"
Notes = list[tuple[str, str]]  # a file, and a warning about it


class Sense(Enum):
    """List the kinds of recordings by their files' extensions."""

    SOUND = (*AUDIO, *PHONE_AUDIO)
    PICTURES = (*PICTURES, *PHONE_PICTURES)
    READINGS = (*TABLES, *CAPTURES, ".json", ARRAYS)


@dataclass(frozen=True)
class Target:
    """Hold the sensor of a fleet; the defaults are for an import without a fleet file, which takes all classes."""

    sense: Sense
    fleet: Fleet | None = None
    classes: tuple[str, ...] = ()
    rate_hz: int = 8000
    channels: int = 1
    window: int = 10240  # readings; so the next
    step: int = 640
    mean_of: int = 1
    shape: Shape = (96, 96, 3)
    is_state: bool = False
    learn_s: int = 0  # above 0: the boards get no labels, and learn for so long what is normal

    @property
    def typed(self) -> dict[str, list[str]]:
        """Return the classes that boards know without a lesson, with their wordings."""
        if self.fleet is None:
            return {}
        commands = self.fleet.own.commands
        texts = {name: list(commands.texts_of(name)) for name in commands.names}
        for wording in vocabulary_of(commands, text_encoder(self.fleet.own.front)).wordings if texts else ():
            known = texts[commands.classes[wording.label]]
            if wording.text not in known:
                known.append(wording.text)
        return texts

    @classmethod
    def of(cls, fleet: Fleet, sense: Sense) -> Target:
        """Return what a fleet's file asks for. Pictures keep their colours, so that they also suit another model."""
        own, front = fleet.own, fleet.own.front
        height, width, _ = front.picture or cls.shape
        learn_s = own.learn_normal_s or 0
        is_state = own.labels == "state" or learn_s > 0
        sizes = front.rate_hz, front.channels, front.window, front.step, front.mean_of
        return cls(sense, fleet, own.truths, *sizes, (height, width, 3), is_state, learn_s)


@dataclass(frozen=True, eq=False)
class Example:
    """Hold readings [n, channels], or a picture [1, height, width, 3]; those from `first` to `end` are of the class.

    `name` is None for none of the classes. `group` is the person or place, `series` its folder or array.
    """

    values: NDArray[np.int16]
    first: int
    end: int
    name: str | None
    group: str
    series: str
    is_held_out: bool = False
