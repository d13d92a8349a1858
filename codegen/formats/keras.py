"""Read a saved Keras model, which TensorFlow converts to a float32 .tflite model.

Inputs and outputs keep their order and names. A file of Keras 2, such as Teachable Machine's, is loaded by `tf_keras`,
because Keras 3 refuses some of its layers and defines `hard_sigmoid` differently. `Embedding` takes no negative
indices; TensorFlow's own conversion of a Keras 3 model has a SELECT for them, which is refused.
"""

from __future__ import annotations

import re
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

from gossamer.codegen.formats.parse import parse_model
from gossamer.codegen.formats.reader import Reader
from gossamer.codegen.ir import ModelError

# An HDF5 file, or an archive that begins with one of the members that Keras 3 writes.
_BEGINNING: Final = re.compile(
    rb"\x89HDF\r\n\x1a\n|PK\x03\x04.{26}(metadata\.json|config\.json|model\.weights\.h5)", re.DOTALL
)


@cache
def _converted(path: Path, changed_ns: int) -> bytes:
    """Convert a model, once for each state of its file. Raises ModelError; GossamerError without TensorFlow.

    Recurrent layers stay loops, unless one of them cannot be read as such, as with a mask.
    """
    from gossamer.models.frameworks.keras import ConversionError, convert

    with suppress(ConversionError, ModelError):
        content = convert(path, loops=True)
        parse_model(content, str(path), keep_unsupported=True)
        return content
    try:
        return convert(path)
    except ConversionError as error:
        raise ModelError(error.what, error.where, error.mend) from error


READER: Final = Reader(
    lambda _, path: _converted(path.resolve(), path.stat().st_mtime_ns),
    (".h5", ".keras"),
    lambda data: _BEGINNING.match(data) is not None,
)
