"""Tell which files hold trees, and whose. XGBoost and LightGBM save under any name, so their content tells."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from gossamer.codegen.forests.trees import ForestError
from gossamer.codegen.formats import c_array, keras
from gossamer.codegen.formats.model_file import find_reader
from gossamer.util.decoding import UTF8, UTF16, find_encoding, read_piece

PICKLES: Final = (".joblib", ".pkl", ".pickle")
_COMPRESSED: Final = (".z", ".gz", ".bz2", ".xz", ".lzma", ".lz4")  # joblib compresses by these endings
_ENDINGS: Final = (".json", ".ubj", ".txt", ".model", ".bst", ".xgb", ".lgb")
_HEAD_BYTES: Final = 1 << 13
_XGBOOST: Final = re.compile(rb'\{L\0|\s*\{\s*"')
_LIGHTGBM: Final = re.compile(rb"tree\r?\n")
_PICKLE: Final = re.compile(rb"\x80[\x02-\x05]")


def is_pickle(path: Path) -> bool:
    """Tell by the ending alone: a file that passes for data must not run code."""
    name = path.with_suffix("") if path.suffix.lower() in _COMPRESSED else path
    return name.suffix.lower() in PICKLES


def holds_trees(path: Path) -> bool:
    """Tell a file of trees from what else becomes C."""
    head = _head(path)
    if path.suffix.lower() == ".toml" or _is_network(path, head):
        return False
    head = without_mark(head)
    is_named = is_pickle(path) or path.suffix.lower() in _ENDINGS
    return is_named or any(begin.match(head) for begin in (_XGBOOST, _LIGHTGBM, _PICKLE))


def _is_network(path: Path, head: bytes) -> bool:
    """Tell whether a file is a network. For Keras and C, a suffix is not enough: trees are saved as .h5 too."""
    reader = find_reader(path, head)
    if reader in (c_array.READER, keras.READER):
        return reader.recognizes is not None and reader.recognizes(head)
    return reader is not None


def without_mark(data: bytes) -> bytes:
    """Return Unicode text as UTF-8 without a byte order mark. Other data may be binary, and stays as it is."""
    encoding = find_encoding(data)
    return data.decode(encoding).encode() if encoding in (UTF8, UTF16) else data


def library_of(data: bytes, where: str) -> str:
    """Return the package that saved a file's bytes. Raises ForestError."""
    if _XGBOOST.match(data):
        return "xgboost"
    if _LIGHTGBM.match(data):
        return "lightgbm"
    if _PICKLE.match(data):
        mend = "if you trust it, rename it to end in .joblib"
        raise ForestError("this is a pickle, and loading it can run arbitrary code", where, mend)
    mend = "save it with save_model, not dump_model; of XGBoost before 2.1 as 'model.json'"
    raise ForestError("this is neither an XGBoost nor a LightGBM model", where, mend)


def _head(path: Path) -> bytes:
    """Return a file's first bytes; none if it cannot be read, which its reader will report."""
    try:
        if path.is_file():
            with path.open("rb") as file:
                return read_piece(file, _HEAD_BYTES)
    except OSError:
        pass
    return b""
