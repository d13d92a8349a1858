"""Apply the front end that a fleet file names."""

from __future__ import annotations

import struct
import warnings
import zlib
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.config.front import FrontSection
from gossamer.spec.fronts import F32, FrontEnd
from gossamer.spec.fronts.model import Model
from gossamer.spec.fronts.sound import Sound
from gossamer.spec.fronts.tables import features_crc

_CLAMPED_SHARE, _LEVELS_MIN = 0.25, 4


def front_tables(front: FrontSection) -> list[F32]:
    """Return the constant tables that the front end needs in the image."""
    return front.definition.tables()


def front_block(front: FrontSection) -> bytes:
    """Return the block FRONT (SPEC.md 15.1); it is empty for the options that earlier versions had."""
    options = front.model_dump(include={"pose", "shape"})
    if front.mean_of == 1 and front.file is None and not any(options.values()):
        return b""
    words = struct.pack("<2I", front.mean_of, front.file.crc if front.file else 0)
    tables = b"".join(table.astype("<f4").tobytes() for table in front_tables(front))
    return words + struct.pack("<I", zlib.crc32(meaning_of_block(words) + tables))


def meaning_of_block(block: bytes) -> bytes:
    """Return a block FRONT in a form that is equal for backbones whose features mean the same."""
    if not block:
        return block
    return block[:4] + struct.pack("<I", features_crc(int.from_bytes(block[4:8], "little"))) + block[8:]


def front_sources(front: FrontSection, *, for_chip: bool = False) -> tuple[Path, ...]:
    """Return the files that a board's program needs for its backbone, if any. Raises ModelError, BuildError."""
    if front.file is None:
        return ()
    from gossamer.fleet.image.backbone import backbone_sources

    return backbone_sources(front.file, for_chip=for_chip)


def front_features(front: FrontSection, windows: NDArray[np.int16]) -> F32:
    """Return the features [n, features] of single windows [n, window, channels], before scaling and `mean_of`."""
    definition = runnable_front(front)
    if isinstance(definition, Model) and not definition.picture:
        _warn_about_units(definition, windows)
    return definition.read(windows)[0]


def without_darkness(front: FrontSection, windows: NDArray[np.int16]) -> NDArray[np.int16]:
    """Leave out the pictures that a board finds too dark."""
    definition = front.definition
    return windows[~definition.is_dark(windows)] if isinstance(definition, Model) and front.low_light else windows


def _warn_about_units(model: Model, windows: NDArray[np.int16]) -> None:
    """Warn if the readings miss the range of the backbone's input, which would give features without meaning."""
    inputs, name = model.inputs(windows).astype(np.int16), model.backbone.name
    fix = "set fleet.front.counts_per_unit to the counts per unit of the model's input"
    if np.count_nonzero((inputs == -128) | (inputs == 127)) > inputs.size * _CLAMPED_SHARE:
        warnings.warn(f"many readings are beyond the input range of {name}; {fix}", stacklevel=3)
    elif np.ptp(inputs) < _LEVELS_MIN <= np.ptp(windows.astype(np.int32)):
        warnings.warn(f"the readings use almost none of the input range of {name}; {fix}", stacklevel=3)


def stream_features(front: FrontSection, samples: NDArray[np.int16]) -> F32:
    """Return such features of every window of a sound without gaps, which is at least a window long."""
    definition = runnable_front(front)
    assert isinstance(definition, Sound)
    features: F32 = definition.stream(samples.reshape(1, -1))[0][0]
    return features


def runnable_front(front: FrontSection) -> FrontEnd:
    """Return a front end that can run on the PC. Its backbone, if it has one, is compiled for that."""
    if front.file is None:
        return front.definition
    from gossamer.fleet.image.backbone import runnable

    return front.model_copy(update={"file": runnable(front.file)}).definition
