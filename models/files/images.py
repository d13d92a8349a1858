"""Read images as MNIST publishes them (IDX): bytes, with their shape in a header."""

from __future__ import annotations

import math
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files.findings import Findings, UnreadableError
from gossamer.models.files.raw import Raw

# Code in the third byte of an IDX file -> what it holds, big end first.
_IDX_TYPES: Final = {0x08: "u1", 0x09: "i1", 0x0B: ">i2", 0x0C: ">i4", 0x0D: ">f4", 0x0E: ">f8"}


def read_idx(images: bytes, labels: bytes, files: Sequence[str], findings: Findings) -> Raw:
    """Read a pair of IDX files. Raises: UnreadableError.

    Source: "The MNIST database of handwritten digits", http://yann.lecun.com/exdb/mnist, file formats.
    """
    image_name, label_name = (Path(file).name for file in files)
    x, y = _idx(images, image_name, findings), _idx(labels, label_name, findings)
    if findings:
        raise UnreadableError
    swapped = "are data.file and data.labels_file swapped?"
    if x.ndim < 2 or not x.size:
        findings.say(f"{image_name} has the shape {list(x.shape)}", f"allowed [images, rows, columns]; {swapped}")
    if y.ndim != 1:
        findings.say(f"{label_name} has the shape {list(y.shape)}", f"allowed [images]; {swapped}")
    if findings:
        raise UnreadableError
    x = x.reshape(len(x), -1)
    findings.unit, findings.rows = "image", range(len(x))
    x = x if x.dtype == np.uint8 else x.astype(np.float64)
    return Raw(x, [f"pixel {number}" for number in range(x.shape[1])], y.tolist())


def _idx(content: bytes, name: str, findings: Findings) -> NDArray[Any]:
    """Return the array of an IDX file, or an empty one and what is wrong with it."""
    nothing = np.zeros(0, np.uint8)
    if len(content) < 4 or content[:2] != b"\0\0" or content[2] not in _IDX_TYPES or not 1 <= content[3] <= 8:
        findings.say(f"{name} does not start with an IDX header", "give the published file")
        return nothing
    kind = np.dtype(_IDX_TYPES[content[2]])
    start = 4 + 4 * content[3]
    if len(content) < start:
        findings.say(f"{name} ends within its header", "fetch it again")
        return nothing
    shape = [int.from_bytes(content[at : at + 4], "big") for at in range(4, start, 4)]
    told, there = math.prod(shape) * kind.itemsize, len(content) - start
    if told != there:
        what = f"{name} holds {there:,} bytes after its header, which declares {' x '.join(map(str, shape))}: {told:,}"
        findings.say(what, "fetch it again")
        return nothing
    return np.frombuffer(content, kind, offset=start).reshape(shape)
