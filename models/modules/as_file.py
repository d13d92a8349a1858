"""Write a module that was made in a notebook or a script as code and an array file, which a run can store."""

from __future__ import annotations

import base64
import io
import pickle
import sys
import textwrap
import zipfile
from collections.abc import Sequence
from functools import partial
from types import FunctionType
from typing import Any, Final

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn.utils import parametrize

from gossamer.errors import GossamerError
from gossamer.models.modules.loading import check_trainable
from gossamer.rules.drafts.as_file import SourceWriter
from gossamer.rules.drafts.usage import is_authors

NAME: Final = "build_model"
_BUILDER: Final = '''def {name}():
    """Return the module with zeros as its tensors, which `model.state` then replaces."""
    unpickler = pickle.Unpickler(io.BytesIO(base64.b64decode(_STRUCTURE)))
    unpickler.persistent_load = [{members}].__getitem__
    return unpickler.load()'''
# PyTorch refuses to pickle a layer with a parametrization such as `weight_norm`, because it makes up its class.
_PARAMETRIZED: Final = """def _parametrized(kind, names):
    members = {name: property(lambda self, name=name: self.parametrizations[name]()) for name in names}
    return object.__new__(type(f"Parametrized{kind.__name__}", (kind,), members))"""


def _parametrized() -> None:
    """Stand for the function of that text in a pickle."""


def module_as_files(model: nn.Module | Sequence[nn.Module]) -> tuple[bytes, bytes]:
    """Return a Python file whose function `NAME` builds the module or the list, and its `state`.

    Raises GossamerError if the module cannot be written.
    """
    whole = model if isinstance(model, nn.Module) else nn.ModuleList(model)
    check_trainable([model] if isinstance(model, nn.Module) else model)
    state = whole.state_dict(keep_vars=True)
    own = [type(part) for part in whole.modules() if is_authors(type(part))]
    writer = SourceWriter(own[0] if own else module_as_files)
    pickler = _Pickler(structure := io.BytesIO(), state, own[0].__module__ if own else "__main__")
    try:
        pickler.dump(model if isinstance(model, nn.Module) else list(model))
    except Exception as error:  # Any object may refuse in its own way.
        fix = 'build it in a file, and name that as "FILE.py:FUNCTION"'
        raise GossamerError(f"cannot be stored with the run: {error}", "model", fix) from error
    members = ", ".join(one.__name__ if one is _parametrized else writer.expression(one) for one in pickler.members)
    writer.parts += [_PARAMETRIZED] * (_parametrized in pickler.members)
    writer.imports |= dict.fromkeys(f"import {module}" for module in ("base64", "io", "pickle", *pickler.modules))
    lines = "\n".join(textwrap.wrap(base64.b64encode(structure.getvalue()).decode(), 116))
    writer.parts += [_BUILDER.format(name=NAME, members=members), f'_STRUCTURE = """\n{lines}\n"""']
    return writer.text().encode(), _npz({name: _array(tensor) for name, tensor in state.items()})


def _array(tensor: Any) -> Any:
    if not isinstance(tensor, Tensor):
        fix = 'build the module in a file, and name that as "FILE.py:FUNCTION"'
        raise GossamerError(f"has a {type(tensor).__name__} in its state_dict", "model", fix)
    return (tensor.float() if tensor.is_floating_point() else tensor).numpy(force=True)


def _npz(arrays: dict[str, Any]) -> bytes:
    """Do what `np.savez` does, for any names. Equal arrays give equal bytes."""
    with zipfile.ZipFile(content := io.BytesIO(), "w") as archive:
        for name, array in arrays.items():
            with archive.open(f"{name}.npy", "w", force_zip64=True) as member:
                np.save(member, array, allow_pickle=False)
    return content.getvalue()


class _Pickler(pickle.Pickler):
    """Pickle a module without the values of its state, and without the classes and functions of its author's file."""

    def __init__(self, file: io.BytesIO, state: dict[str, Any], home: str) -> None:
        super().__init__(file, protocol=5)
        self._state, self._homes = {id(tensor) for tensor in state.values()}, (home, "__main__")
        self.members: list[Any] = []  # These are written as source code.
        self.modules: dict[str, None] = {}  # The user's other modules. A study copies those that a file imports.

    def persistent_id(self, obj: Any) -> int | None:
        if not isinstance(obj, type | FunctionType):
            return None
        is_written = obj is _parametrized or obj.__module__ in self._homes
        if not (is_written or ("<" in obj.__qualname__ and is_authors(obj))):
            if (module := sys.modules.get(obj.__module__)) and is_authors(module):
                self.modules[obj.__module__] = None
            return None
        if obj not in self.members:
            self.members.append(obj)
        return self.members.index(obj)

    def reducer_override(self, obj: Any) -> Any:
        """Describe a tensor by documented functions. PyTorch's own pickles hold addresses, so they differ each time."""
        if isinstance(obj, nn.Module) and parametrize.is_parametrized(obj):
            state = vars(obj) | {"_load_state_dict_pre_hooks": {}}  # These convert the keys of older checkpoints.
            return _parametrized, (parametrize.type_before_parametrizations(obj), list(obj.parametrizations)), state
        if not isinstance(obj, Tensor):
            return NotImplemented
        if id(obj) in self._state:
            values = partial(torch.zeros, dtype=obj.dtype), (tuple(obj.shape),)
        else:
            values = torch.tensor, (_array(obj),)
        return (nn.Parameter, (_Call(*values), obj.requires_grad)) if isinstance(obj, nn.Parameter) else values


class _Call:
    """An object that is unpickled as the result of a call."""

    def __init__(self, function: Any, arguments: tuple[Any, ...]) -> None:
        self._call = function, arguments

    def __reduce__(self) -> Any:
        return self._call
