"""Turn phonemes into a prototype, with a small network that was fitted to one speech model.

The network gives each phoneme a vector that depends on its neighbours, spreads these vectors over a row of slots by the
time at which they are said, and combines the slots much as the speech model combines the parts of its window.

A file has the header, the duration in milliseconds of each phoneme, the five layers, and a CRC-32 of all that. A layer
has its numbers of rows and columns, an int32 multiplier and an int32 bias for each row, and the int8 weights by row.
Numbers are little-endian.
"""

from __future__ import annotations

import math
import struct
import zlib
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from operator import mul
from pathlib import Path
from typing import Final

from .errors import EncoderError, WordingError
from .pronouncing import PHONEMES, checked_phonemes

SUFFIX: Final = ".text"  # The encoder of speech.tflite is speech.text.
MAGIC: Final = b"GTX1"
HEADER: Final = struct.Struct(f"<4sIH{len(PHONEMES)}H")  # The magic, the model's CRC, the added time and the durations.
KINDS: Final = len(PHONEMES) + 1  # The number 0 stands for the silence around a command.
SLOTS: Final = 9
TAPS: Final = 3  # So many neighbouring slots are combined first.
SLOT_STEPS: Final = 64  # A position counts in this fraction of a slot.
ONE: Final = 256  # This integer stands for an activation of 1.
SHIFT: Final = 20  # A multiplier has so many bits after the point.
_LAYERS: Final = 5
_WINDOW_MS: Final = 900  # Phonemes that take longer than this are squeezed into the slots.
# A board multiplies a command's distance by its prototype's length over 256 (SPEC.md 15.22). Talk seldom resembles a
# long command, which also fills the window and so matches less exactly. These lengths even out the false alarms.
_LENGTH_AT_0_MS: Final = 230
_LENGTH_LOST_PER_S: Final = 62
_LENGTH_MIN: Final = 152
_LENGTH_MAX: Final = 208
_RETRAIN: Final = "copy the file that `gossamer models speech` wrote together with the model"


def positions(durations_ms: Sequence[int]) -> list[int]:
    """Return where the middle of each phoneme lies in the slots. A short command leaves the outer slots empty."""
    total_ms = sum(durations_ms)
    span_ms = max(total_ms, (total_ms + _WINDOW_MS) // 2)
    found = []
    elapsed_ms = 0
    for duration_ms in durations_ms:
        twice_middle_ms = span_ms - total_ms + 2 * elapsed_ms + duration_ms
        found.append(twice_middle_ms * (SLOTS - 1) * SLOT_STEPS // (2 * span_ms))
        elapsed_ms += duration_ms
    return found


def prototype_length(spoken_ms: int) -> int:
    """Return the length of the prototype of a command that takes so long to say."""
    return min(max(_LENGTH_AT_0_MS - _LENGTH_LOST_PER_S * spoken_ms // 1000, _LENGTH_MIN), _LENGTH_MAX)


def _rescaled(values: Sequence[int], numerator: int, denominator: int) -> list[int]:
    return [(2 * numerator * value + denominator) // (2 * denominator) for value in values]


@dataclass(frozen=True)
class _Layer:
    multipliers: Sequence[int]
    biases: Sequence[int]
    rows: Sequence[Sequence[int]]

    def linear(self, inputs: Sequence[int]) -> list[int]:
        return [
            (sum(map(mul, row, inputs)) * multiplier >> SHIFT) + bias
            for row, multiplier, bias in zip(self.rows, self.multipliers, self.biases, strict=True)
        ]

    def rectified(self, inputs: Sequence[int]) -> list[int]:
        return [max(0, value) for value in self.linear(inputs)]


class TextEncoder:
    """The contents of an encoder's file. `model_crc` is the CRC-32 of the .tflite file that it was fitted to."""

    def __init__(self, data: bytes) -> None:
        """Raises EncoderError."""
        if data[:4] != MAGIC:
            raise EncoderError("the file is not a text encoder that this version of Gossamer knows", _RETRAIN)
        if zlib.crc32(data[:-4]) != int.from_bytes(data[-4:], "little"):
            raise EncoderError("the text encoder is damaged", _RETRAIN)
        header = HEADER.unpack_from(data)
        self.data = data
        self.model_crc: int = header[1]
        self._added_ms: int = header[2]
        self._durations_ms: dict[str, int] = dict(zip(PHONEMES, header[3:], strict=True))
        self.layers = []
        offset = HEADER.size
        for _ in range(_LAYERS):
            rows, columns = struct.unpack_from("<2H", data, offset)
            layout = struct.Struct(f"<4x{2 * rows}i{rows * columns}b")
            numbers = layout.unpack_from(data, offset)
            weights = [numbers[first : first + columns] for first in range(2 * rows, len(numbers), columns)]
            self.layers.append(_Layer(numbers[:rows], numbers[rows : 2 * rows], weights))
            offset += layout.size

    def knows(self, phonemes: Sequence[str]) -> bool:
        """Tell whether the model was trained with all these phonemes."""
        return all(self._durations_ms[phoneme] for phoneme in phonemes)

    def seconds(self, phonemes: Sequence[str]) -> float:
        """Return how long it typically takes to say these phonemes as a command. Raises WordingError."""
        return (self._added_ms + sum(self._durations_of(phonemes))) / 1000

    def prototype(self, phonemes: Sequence[str]) -> list[int]:
        """Return the direction of the model's outputs less their zero point, from -127 to 127. Raises WordingError.

        The greater its length is, the more exactly a board wants the command to be matched.
        """
        context, sound, stretch, whole, output = self.layers
        places = positions(self._durations_of(phonemes))
        kinds = [0, *(PHONEMES.index(phoneme) + 1 for phoneme in phonemes), 0]
        width = len(sound.rows)
        slots = [0] * (SLOTS * width)
        for at, place in enumerate(places):
            neighbours = [ONE if kind == other else 0 for kind in kinds[at : at + 3] for other in range(KINDS)]
            slot, share = divmod(place, SLOT_STEPS)
            for channel, value in enumerate(sound.rectified(context.rectified(neighbours))):
                slots[slot * width + channel] += value * (SLOT_STEPS - share) // SLOT_STEPS
                slots[(slot + 1) * width + channel] += value * share // SLOT_STEPS
        stretches = []
        for first in range(SLOTS - TAPS + 1):
            stretches += stretch.rectified(slots[first * width : (first + TAPS) * width])
        direction = output.linear(whole.rectified(stretches))
        peak = max(1, *map(abs, direction))
        direction = _rescaled(direction, 127, peak)
        wanted = prototype_length(self._added_ms + sum(self._durations_of(phonemes)))
        return _rescaled(direction, wanted, max(wanted, math.isqrt(sum(map(mul, direction, direction)))))

    def _durations_of(self, phonemes: Sequence[str]) -> list[int]:
        for phoneme in checked_phonemes(phonemes, "the command"):
            if not self._durations_ms[phoneme]:
                what = f"the speech model was trained without the phoneme {phoneme}"
                raise WordingError(what, "choose other words, or teach the command instead")
        return [self._durations_ms[phoneme] for phoneme in phonemes]


def beside(model: Path) -> TextEncoder | None:
    """Return the encoder that lies beside a .tflite file, if there is one. Raises EncoderError, OSError."""
    path = model.with_suffix(SUFFIX)
    if not path.is_file():
        return None
    encoder = TextEncoder(path.read_bytes())
    if encoder.model_crc != zlib.crc32(model.read_bytes()):
        raise EncoderError(f"{path.name} belongs to another model than {model.name}", _RETRAIN)
    return encoder


@cache
def built_in(name: str) -> TextEncoder | None:
    """Return the encoder of a model that comes with Gossamer, such as `english_3`, if it has one."""
    models = _built_in_models()
    return beside(models[name]) if name in models else None


@cache
def built_in_for(model_crc: int) -> TextEncoder | None:
    """Return the encoder of the built-in model whose file has this CRC-32, if there is one."""
    names = [name for name, path in _built_in_models().items() if zlib.crc32(path.read_bytes()) == model_crc]
    return built_in(names[0]) if names else None


def _built_in_models() -> dict[str, Path]:
    package = Path(__file__).parents[2]
    root = package if (package / "models").is_dir() else package.parent  # A clone on Windows has no links.
    return {path.stem: path for path in (root / "models" / "speech").glob("*.tflite")}
