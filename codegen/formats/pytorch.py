"""Recognize the files of PyTorch, and say how to export the model in them.

None of them is read: loading one can run code, and most hold only weights. Only the names in the archive are looked at.
"""

from __future__ import annotations

import io
import re
import zipfile
from pathlib import Path
from typing import Final, NoReturn

from gossamer.codegen.formats.reader import Reader
from gossamer.codegen.ir import ModelError

_BEGINNING: Final = re.compile(
    rb"PK\x03\x04.{26}[^/]{1,255}/(data\.pkl|data/)"  # an archive of torch.save, torch.jit.save or torch.export.save
    rb"|\x80[\x02-\x05].{0,9}\x8a\x0al\xfc\x9cF\xf9 j\xa8P\x19",  # the magic number of torch.save before PyTorch 1.6
    re.DOTALL,
)


def _advise(data: bytes, path: Path) -> NoReturn:
    names, file = _names(data), repr(str(path))
    trusted = "if you trust the file, export it from Python"
    building = "build the module in Python, then: {}; gs.export(module, example)"
    if path.suffix.lower() == ".safetensors":
        what = "a safetensors file holds weights, but not the layers"
        mend = building.format(f"safetensors.torch.load_model(module, {file})")
    elif "archive_format" in names or path.suffix.lower() == ".pt2":
        what = "this is a program of torch.export, and loading it can run pickled code"
        mend = f"{trusted}: gs.export(torch.export.load({file}))"
    elif "constants.pkl" in names:
        what = "this is a TorchScript module, which PyTorch cannot load from version 2.16 on"
        convert = f"torch.onnx.export(torch.jit.load({file}), example, 'model.onnx', dynamo=False)"
        mend = f"if you trust the file, convert it with an older PyTorch, and export the result: {convert}"
    else:
        what = "this is a PyTorch checkpoint, which is a pickle and needs the model's Python class"
        mend = building.format(f"module.load_state_dict(torch.load({file}, weights_only=True))")
    raise ModelError(what, str(path), mend)


def _names(data: bytes) -> set[str]:
    """List the members of an archive without its top folder; none if it is no archive."""
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            return {name.partition("/")[2] for name in archive.namelist()}
    except zipfile.BadZipFile, NotImplementedError, ValueError:
        return set()


READER: Final = Reader(
    _advise, (".pt", ".pth", ".pt2", ".ckpt", ".safetensors"), lambda data: _BEGINNING.match(data) is not None
)
