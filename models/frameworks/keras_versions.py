"""Find out whether Keras 2 saved a model, and whether it could load that without running code from the file.

Keras 3 refuses many files of Keras 2, and computes others differently. `tf_keras` loads them, but has no safe mode for
HDF5 files, so the layers are examined here first.
"""

from __future__ import annotations

import json
import re
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

_HDF5: Final = b"\x89HDF\r\n\x1a\n"
_MODULES: Final = re.compile(r"(tf_|tensorflow\.)?keras(\.\w+)*")
# An expression such as `x / 255` becomes a layer that calls a function of TensorFlow by its name. These only compute.
_FUNCTIONS: Final = re.compile(
    r"(compat\.v1\.)?((math|nn|linalg|signal|image|__operators__)\.\w+|broadcast_to|cast|clip_by_value|concat"
    r"|convert_to_tensor|einsum|expand_dims|fill|gather|gather_nd|identity|norm|ones|ones_like|pad|range|repeat|reshape"
    r"|reverse|shape|slice|split|squeeze|stack|stop_gradient|strided_slice|tensordot|tile|transpose|unstack|where|zeros"
    r"|zeros_like)"
)


def keras2_config(path: Path) -> str | None:
    """Return the JSON that describes the layers if Keras 2 or 1 saved the file, and otherwise None."""
    with path.open("rb") as file:
        is_hdf5 = file.read(len(_HDF5)) == _HDF5
    if is_hdf5:
        import h5py  # Keras depends on it.

        with h5py.File(path, "r") as content:
            version = content.attrs.get("keras_version", "")
            config = content.attrs.get("model_config", "{}")
    elif zipfile.is_zipfile(path):
        with zipfile.ZipFile(path) as archive:
            version = json.loads(archive.read("metadata.json")).get("keras_version", "")
            config = archive.read("config.json")
    else:
        return None
    return _text(config) if _text(version).startswith(("1.", "2.")) else None


def _text(value: bytes | str) -> str:
    return value.decode() if isinstance(value, bytes) else value


def code_in(config: Any) -> Iterator[str]:
    """Name the parts of a parsed configuration that hold Python code, or refer to code outside of Keras."""
    if isinstance(config, dict):
        kind = str(config.get("class_name"))
        module = config.get("module")
        function = config.get("function") or config.get("cls_symbol")
        if kind.endswith("Lambda") and not kind.endswith("OpLambda"):
            yield "a Lambda layer"
        elif kind == "__lambda__" or "lambda" in (config.get("function_type"), config.get("output_shape_type")):
            yield "a lambda function"
        elif module and not _MODULES.fullmatch(module) and (module, kind) != ("builtins", "function"):
            yield f"{kind} of the module {module}"
        elif function and not _FUNCTIONS.fullmatch(str(function)):
            yield f"a call of {function}"
        # Losses and metrics are not loaded.
        config = [value for key, value in config.items() if key != "compile_config"]
    if isinstance(config, list):
        for part in config:
            yield from code_in(part)
