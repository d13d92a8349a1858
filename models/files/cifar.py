"""Read CIFAR-10 and CIFAR-100: the binary or the Python version, as batches or as the published archive.

Source: A. Krizhevsky: "The CIFAR-10 dataset", https://www.cs.toronto.edu/~kriz/cifar.html.
"""

from __future__ import annotations

import io
import pickle
import re
import tarfile
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePosixPath
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models.files.findings import Findings, UnreadableError
from gossamer.models.files.raw import Raw

_PIXELS: Final = 3 * 32 * 32
_PICKLE: Final = b"\x80"  # no label of the binary version is that large
_BATCH: Final = re.compile(r"(data_batch_\d|train|(?P<test>test_batch|test))(\.bin)?")


class _Batch(NamedTuple):
    name: str
    content: bytes
    is_test: bool


def read_cifar(contents: Sequence[bytes], data: DataSection, findings: Findings) -> Raw:
    """Read all files as one data set; of CIFAR-100 the fine labels. Raises: UnreadableError.

    A row of the result is [32, 32, 3]: colours are the last axis, as models have it.
    """
    classes = 10 if data.kind == "cifar10" else 100
    batches: list[_Batch] = []
    for number, (file, content) in enumerate(zip(data.files, contents, strict=True)):
        batch = _Batch(Path(file).name, content, number >= len(data.file or ()))
        batches += _members(batch, findings) if ".tar" in Path(file).suffixes else [batch]
    read = [(_pickled if one.content[:1] == _PICKLE else _binary)(one, classes, findings) for one in batches]
    if findings:
        raise UnreadableError
    planes = np.concatenate([pixels for pixels, _ in read])
    x = planes.reshape(-1, 3, 32 * 32).transpose(0, 2, 1).reshape(len(planes), -1)
    held_back = [batch.is_test for batch, (_, labels) in zip(batches, read, strict=True) for _ in labels]
    findings.unit, findings.rows = "image", range(len(x))
    names = [f"pixel {number // 3}, {'red green blue'.split()[number % 3]}" for number in range(_PIXELS)]
    y = [label for _, labels in read for label in labels]
    return Raw(x, names, y, parts=held_back if any(held_back) else None, classes=classes)


def _members(archive: _Batch, findings: Findings) -> list[_Batch]:
    """Return the batches of an archive in the order of their names. Nothing is written to disk."""

    def batches(tar: tarfile.TarFile) -> Iterator[_Batch]:
        for member in tar:
            name = PurePosixPath(member.name).name
            if (known := _BATCH.fullmatch(name)) and member.isfile() and (stream := tar.extractfile(member)):
                yield _Batch(name, stream.read(), archive.is_test or bool(known["test"]))

    try:
        with tarfile.open(fileobj=io.BytesIO(archive.content), mode="r:") as tar:
            found = sorted(batches(tar), key=lambda batch: (batch.is_test, batch.name))
    except tarfile.TarError as error:
        findings.say(f"{archive.name} is damaged: {error}", "download it again")
        return []
    if not found:
        findings.say(f"{archive.name} holds no batches of CIFAR", "give the published archive")
    return found


def _binary(batch: _Batch, classes: int, findings: Findings) -> tuple[NDArray[np.uint8], list[int]]:
    labels = 1 if classes == 10 else 2  # coarse, fine
    size, length = labels + _PIXELS, len(batch.content)
    if not length or length % size:
        what = f"{batch.name} has {length:,} bytes, which is not a multiple of the {size:,} bytes per image"
        findings.say(what, f"give the complete binary version of CIFAR-{classes}")
        return np.zeros((0, _PIXELS), np.uint8), []
    rows = np.frombuffer(batch.content, np.uint8).reshape(-1, size)
    return rows[:, labels:], rows[:, labels - 1].tolist()


class _Inert:
    """Stand in for numpy's arrays and types in a pickle: keep what they would be made of, and do nothing with it."""

    arguments: tuple[Any, ...] = ()
    state: Any = None

    def __init__(self, *arguments: Any) -> None:
        self.arguments = arguments

    def __setstate__(self, state: Any) -> None:
        self.state = state


class _ForeignError(Exception):
    """The pickle names something that a batch has no use for."""


class _Unpickler(pickle.Unpickler):
    """Build only Python's plain values. No name in the file is ever imported or called."""

    def find_class(self, module: str, name: str) -> Any:
        if module.partition(".")[0] == "numpy" and name in ("_reconstruct", "ndarray", "dtype"):
            return type(name, (_Inert,), {})  # a class of its own, since a pickle can set a class's attributes
        raise _ForeignError(f"{module}.{name}")


def _pickled(batch: _Batch, classes: int, findings: Findings) -> tuple[NDArray[np.uint8], list[int]]:
    mend = f"give the published batches of CIFAR-{classes}, without the file of class names"
    try:
        entries = _Unpickler(io.BytesIO(batch.content), encoding="bytes").load()
        entries = {key.decode() if isinstance(key, bytes) else key: value for key, value in entries.items()}
        labels = entries["labels" if classes == 10 else "fine_labels"]
        _, shape, kind, by_columns, pixels = entries["data"].state
        if shape == (len(labels), _PIXELS) and kind.arguments[0] in ("u1", b"u1") and set(map(type, labels)) == {int}:
            return np.frombuffer(pixels, np.uint8).reshape(shape, order="F" if by_columns else "C"), list(labels)
    except _ForeignError as error:
        findings.say(f"{batch.name} is a pickle that would call {str(error)!r}, so it is not loaded", mend)
        return np.zeros((0, _PIXELS), np.uint8), []
    except Exception:  # unpickling damaged bytes can raise nearly anything
        pass
    findings.say(f"{batch.name} is damaged, or is not a batch of CIFAR-{classes}", mend)
    return np.zeros((0, _PIXELS), np.uint8), []
