"""Hold the twin of a board, which does what notes say: its node (firmware/port/replay), or its learner in numpy."""

from __future__ import annotations

import zlib
from collections.abc import Collection, Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet.image.image import F32
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.native import FAST, FIRMWARE, core_sources, declarations, shared_library
from gossamer.native.units import tuning_flags
from gossamer.spec.constants import KEY_BYTES, Note
from gossamer.spec.given import Row
from gossamer.spec.learners import FleetLearner
from gossamer.spec.nn import Model

KEY: Final = bytes(KEY_BYTES)  # of the frames of twins: nobody needs the fleet's
_PORT: Final = FIRMWARE / "port" / "replay"
_COACH: Final = [FIRMWARE / f"fleet/learners/network/gs_{name}.c" for name in ("coach", "rehearsal")]


@cache
def _library(rules: tuple[Path, ...], tuning: tuple[str, ...]) -> tuple[Any, Any]:
    folders = [f"-I{FIRMWARE / name}" for name in ("fleet", "fleet/include", "port/bare")]
    cdef = declarations(_PORT / "gs_replay.h")
    sources = [*core_sources(), *_COACH, _PORT / "gs_replay.c", *rules]
    return shared_library("replay", sources, cdef, (*FAST, *tuning, *folders))


def tensor_crcs(model: Model, weights: F32) -> list[int]:
    """Return the CRCs of W and b, layer by layer, of weights [P]."""
    return [zlib.crc32(weights[place].tobytes()) for _, place in model.tensors]


class Twin:
    """Follow notes; the data frames that come of them are added to `sent`.

    `rules` are the C files of the image's rule file, if it has one. Raises RunError, BuildError.
    """

    def __init__(self, image: bytes, model: Model, sent: list[bytes], rules: tuple[Path, ...] = ()) -> None:
        self._ffi, self._lib = ffi, lib = _library(rules, tuning_flags(image))
        self._weights_bytes = 4 * model.parameters
        self._image = ffi.from_buffer(image)
        size_bytes = lib.gs_replay_bytes(self._image, len(image))
        if not size_bytes:
            raise RunError(
                "is not an image that this version can read",
                "experiment.bin",
                "restore it, or use the gossamer that wrote it",
            )
        self._memory = ffi.new("uint64_t[]", size_bytes // 8 + 1)
        self._send = ffi.callback("void(const uint8_t *, size_t)", lambda at, n: sent.append(ffi.buffer(at, n)[:]))
        self._state = lib.gs_replay_begin(self._memory, self._image, len(image), self._send)

    def follow(self, kind: Note, data: bytes) -> bool:
        """Do what a note says; return whether the node can."""
        return bool(self._lib.gs_replay_note(self._state, kind, data, len(data)))

    def weights(self) -> F32:
        """Return the weights [P]; a chapter has begun."""
        return self._copy(self._lib.gs_replay_weights(self._state))

    def classifier(self) -> F32:
        """Return the weights [P] that the board answers with. With means, they are computed from the trained ones."""
        return self._copy(self._lib.gs_replay_classifier(self._state))

    def _copy(self, weights: Any) -> F32:
        return np.frombuffer(self._ffi.buffer(weights, self._weights_bytes)[:], np.float32)


class SolvingTwin:
    """Follow the notes of a learner that solves its weights from `samples`, a view of its notes SAMPLE.

    `given` are the examples that the board's image holds.
    """

    def __init__(self, learner: FleetLearner, samples: Collection[bytes], given: Sequence[Row] = ()) -> None:
        self._learner = learner
        self._samples = samples
        self._given = b"".join(SAMPLE.pack(0, label, 0) + features for label, features in given)

    def follow(self, kind: Note, data: bytes) -> bool:
        """Return whether a board can have written a note."""
        if kind is not Note.SAMPLE or len(data) == SAMPLE.size:
            return kind in (Note.CHAPTER, Note.SAMPLE)
        return len(data) == SAMPLE.size + self._learner.features and data[2] < self._learner.classes

    def weights(self) -> F32 | None:
        """Return the weights [P]; None if the learner solves none."""
        content = self._given + b"".join(self._samples)
        notes = np.frombuffer(content, np.uint8).reshape(-1, SAMPLE.size + self._learner.features)
        return self._learner.solve(notes[:, SAMPLE.size :], notes[:, 2])
