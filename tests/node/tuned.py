"""Cases for the training code that is tuned for the ESP32-S3 (gs_tuned.h), which tuned_cases.c runs.

The reference is the build with vectors, which shares no product with it, and which test_nn_core.py holds against the
slow reading of SPEC.md. Its gradients of the random models are also compared with numpy here.
"""

from __future__ import annotations

import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.native import executable
from gossamer.spec.constants import CONFIG_WORDS
from tests.node.naive_nn import Layer, Net, Shape, dense, model_words, perceptron
from tests.node.nn_cases import AVERAGE, CASES, FLOAT, MAX, SAME, U8, Samples, conv, dropout, pool
from tests.node.parts import BASE, LAYERS
from tests.node.tuned_shapes import Drawn, drawn_model, listed_model, long_filter_model

HERE = Path(__file__).parent
SOURCES = [HERE / "tuned_cases.c", *LAYERS, *(path for path in BASE if path.stem in ("gs_math", "gs_model", "gs_rng"))]
TUNED = ("-DGS_LANES=1", "-DGS_TUNED=1")
HALVES = pool(MAX, (2, 2), (2, 2))
LOGITS = dense(3, relu=False)
OPTIMIZERS = (
    ".kind = GS_OPTIMIZER_SGD",
    ".momentum = 0.5f",
    ".weight_decay = 0.125f",
    ".momentum = 0.9f, .weight_decay = 0.01f",
    ".kind = GS_OPTIMIZER_ADAM, .beta1 = 0.9f, .beta2 = 0.999f, .epsilon = 1e-7f",
    ".kind = GS_OPTIMIZER_ADAM, .beta1 = 0.5f, .beta2 = 0.75f, .epsilon = 1e-3f, .weight_decay = 0.25f",
)
# These cross the sizes of the lists, strips and pieces of gs_conv_lists.c, gs_sparse.c and gs_sparse_perceptron.c.
# fmt: off
MORE: dict[str, tuple[Shape, list[Layer], int, int]] = {
    "lists": ((1, 1, 70), perceptron(70, 23, 10), 12, U8),
    "deep lists": ((1, 1, 9), perceptron(9, 8, 17, 6, 4), 9, FLOAT),
    "lists that outgrow the scratch": ((1, 1, 90), perceptron(90, 12, 3), 13, U8),
    "many floats": ((1, 1, 35), perceptron(35, 5, 3), 67, FLOAT),
    "long dense": ((1, 1, 5), [dense(135), dense(34), dropout(0.25), LOGITS], 2, U8),
    "digits": ((8, 8, 1), [conv(8, 3, padding=SAME), HALVES, conv(16, 3, padding=SAME), HALVES, LOGITS], 2, U8),
    "small": ((4, 4, 1), [conv(8, 2, padding=SAME), HALVES, conv(8, 2, relu=False), dense(4), LOGITS], 2, FLOAT),
    "long windows": (
        (4, 6, 2),
        [conv(23, 1), dropout(0.5), conv(8, (3, 4), stride=(1, 2), padding=SAME), pool(MAX, (2, 3), (2, 3)), LOGITS],
        2, FLOAT,
    ),
    "long strips": ((3, 5, 9), [conv(8, (2, 4), stride=(2, 1), padding=SAME), LOGITS], 2, FLOAT),
    "many filters": ((8, 6, 1), [conv(5, 1), conv(38, (2, 1), padding=SAME), HALVES, dropout(0.3), LOGITS], 2, U8),
    "tall windows": ((21, 1, 1), [conv(5, (17, 1), padding=SAME), conv(6, (16, 1), padding=SAME), LOGITS], 2, U8),
    "wide rows": ((5, 44, 4), [conv(16, (4, 1), relu=False), pool(AVERAGE, (2, 44), (2, 44))], 2, FLOAT),
    "one channel": ((20, 5, 1), [conv(1, (16, 1), padding=SAME, relu=False), conv(1, 3, relu=False), LOGITS], 2, FLOAT),
    "wide pools": ((6, 7, 1), [conv(5, 1), pool(MAX, (2, 5), (1, 2), SAME), pool(AVERAGE, (3, 2), (3, 2))], 2, U8),
}
# fmt: on


@dataclass
class Case:
    name: str
    samples: Samples | Drawn


def drawn(name: str, zeros: float, seed: int = 0) -> Samples:
    """Draw a case in which a share of the features is zero; its batch is all its samples."""
    shape, layers, batch, kind = (CASES | MORE)[name]
    samples = Samples(shape, layers, batch, kind, count=batch)
    samples.stored[np.random.default_rng(seed).random(samples.stored.shape) < zeros] = 0
    samples.rows = np.arange(batch, dtype=np.uint16)[::-1]
    return samples


def ordinary() -> list[Case]:
    cases = [Case(f"{name}, {zeros} zeros", drawn(name, zeros)) for name in CASES | MORE for zeros in (0.0, 0.6)]
    outgrowing = drawn("lists that outgrow the scratch", 0.0)
    outgrowing.stored[outgrowing.rows[:3], 5:] = 0
    infinite = drawn("many floats", 0.0)
    infinite.stored[5, 7] = np.inf
    return [Case("a sample whose list does not fit", outgrowing), *cases, Case("an infinite feature", infinite)]


def special() -> Iterator[Case]:
    """Put what a skipped product would hide into one weight, bias or feature at a time."""
    for name in ("deep lists", "small", "flatten and dropout", "conv stride over kernel"):
        for seed, value in enumerate([np.inf, -np.inf, np.nan, 3e38, -3e38, 1e30, -0.0, 1e-42] * 2):
            random = np.random.default_rng(seed)
            for where in ("w", "stored"):
                samples = drawn(name, 0.6, seed)
                numbers = getattr(samples, where).reshape(-1)
                if numbers.dtype == np.float32:
                    numbers[random.integers(len(numbers), size=3 if np.isfinite(value) else 1)] = value
                    yield Case(f"{name}, {value} in {where}, seed {seed}", samples)
        for scale in (1e12, 1e19, 1e25):  # the activations, or only the gradients by them, overflow
            for layer in range(len(drawn(name, 0).layers)):
                samples = drawn(name, 0.6)
                parts = Net.parts_of(samples.shape, samples.layers)
                first = sum(part.weights + part.biases for part in parts[:layer])
                samples.w[first:] *= np.float32(scale)
                samples.w[:first] *= np.float32(1 / scale)
                yield Case(f"{name}, times {scale} from layer {layer}", samples)


def write_cases(cases: Sequence[Case], folder: Path) -> None:
    arrays: dict[bytes, str] = {}

    def array(values: NDArray[Any]) -> str:
        return "(const void *)" + arrays.setdefault(values.tobytes(), f"array{len(arrays)}")

    rows = []
    for number, case in enumerate(cases):
        samples = case.samples
        words: Mapping[str, int | float] = (
            samples.network.model.words() if isinstance(samples, Drawn) else model_words(samples.shape, samples.layers)
        )
        fields = [
            array(np.array([words.get(name, 0) for name in CONFIG_WORDS], np.uint32)),
            *(array(samples.w), array(samples.frozen), array(samples.rows)),
            f"{{{array(samples.stored)}, {array(samples.labels)}",
            f"{samples.feature_type}, 0.00390625f, {-0.125 * (number % 7 == 6)}f}}",
            f"{samples.batch}, {{{OPTIMIZERS[number % 7 % 6]}}}",
        ]
        rows.append(f"{{{', '.join(fields)}}},\n")
    numbers = {name: np.frombuffer(data + bytes(4 - len(data) % 4), np.uint32) for data, name in arrays.items()}
    text = "".join(f"static const uint32_t {name}[] = {{{str(x.tolist())[1:-1]}}};\n" for name, x in numbers.items())
    (folder / "cases.h").write_text(f"{text}static const case_t cases[] = {{\n{''.join(rows)}}};\n")


def _words(written: bytes) -> NDArray[np.uint32]:
    numbers = np.frombuffer(written, np.float32)
    return np.where(np.isnan(numbers), np.uint32(0x7FC00000), numbers.view(np.uint32))


class Cases:
    """Write all cases into a folder, and know what the reference makes of them."""

    def __init__(self, folder: Path, seeds: range = range(40)) -> None:
        drawn_models = [Case(f"random model {seed}", drawn_model(seed)) for seed in seeds]
        drawn_models += [Case(f"listed model {seed}", listed_model(seed)) for seed in seeds]
        drawn_models += [Case(f"long filters {seed}", long_filter_model(seed)) for seed in range(6)]
        self.folder = folder
        self._cases = [*ordinary(), *special(), *drawn_models]
        write_cases(self._cases, folder)
        self._expected = _words(self.run_here("-O0"))
        self._ends = np.cumsum([3 * len(case.samples.w) + 6 for case in self._cases])
        assert self._ends[-1] == len(self._expected)
        for case, first in zip(self._cases[1:], self._ends, strict=False):
            if isinstance(case.samples, Drawn):  # Its first step wrote the test's loss, the loss, a count and g.
                found = np.delete(self._expected[first : first + 3 + len(case.samples.w)], [0, 2])
                assert np.array_equal(found, _words(case.samples.expected().tobytes())), case.name

    def run_here(self, *flags: str) -> bytes:
        program = executable("tuned", SOURCES, (*flags, f"-I{self.folder}"))
        return subprocess.run([program], capture_output=True, check=True).stdout

    def differing(self, written: bytes) -> list[str]:
        """Name the cases for which a build wrote other bits; all NaNs count as equal."""
        found = _words(written)
        assert len(found) == len(self._expected)
        wrong = np.searchsorted(self._ends, np.flatnonzero(found != self._expected), side="right")
        return [self._cases[number].name for number in np.unique(wrong)]
