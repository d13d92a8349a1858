"""Run the code that `model.module` names, and describe the modules that it gives."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, replace
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from gossamer.errors import RunError
from gossamer.models.frameworks import keras
from gossamer.rules.reading.imported import noting_files, state_of
from gossamer.util.code_copy import CodeCopy
from gossamer.util.files import sha256_of
from gossamer.util.installing import install_extra
from gossamer.util.seeding import call_with_seed, is_seeded_function
from gossamer.util.user_code import reporting_errors, run_file

if TYPE_CHECKING:
    from torch import nn

_RAN: Final[set[str]] = set()  # The digests of the code that this process has run.
# A run asks for its modules several times. This has the last ones, with the files that building them has read.
_LAST: Final[dict[tuple[str, int], tuple[Sequence[nn.Module], set[str], Any]]] = {}


def require_torch(where: str) -> None:
    """Raise RunError unless PyTorch is installed."""
    if find_spec("torch") is None:
        raise RunError("needs PyTorch", where, install_extra("torch"))


@dataclass(frozen=True)
class ModuleCode:
    """A copy of the code of `model.module`."""

    file: Path
    name: str
    code: CodeCopy
    state: Path | None
    digest: str  # It covers the user's modules that the file imports, and `state`.

    @classmethod
    def of(cls, file: Path, name: str, code: CodeCopy, state: Path | None) -> ModuleCode:
        """Add the digest. Raises OSError."""
        texts = [code.content, *(part for one in code.modules for part in (one.name.encode(), one.content))]
        parts = name, [text.replace(b"\r\n", b"\n") for text in texts], state and sha256_of(state)
        return cls(file, name, code, state, hashlib.sha256(repr(parts).encode()).hexdigest())

    @property
    def has_run(self) -> bool:
        """Whether this process has run the same code, so that a folder's copy of it needs no trust."""
        return self.digest in _RAN

    def modules(self, seed: int) -> Sequence[nn.Module]:
        """Return the module, or those of a list, on the CPU and in float32. Do not change them. Raises RunError."""
        require_torch("model.module")
        _RAN.add(self.digest)
        modules, opened, state = _LAST.get((self.digest, seed), ((), set(), None))
        if not modules or state_of(opened) != state:
            _LAST.clear()
            modules, opened = _built(self, seed)
            _LAST[self.digest, seed] = modules, opened, state_of(opened)
        return modules

    def with_opened(self, seed: int) -> ModuleCode:
        """Return the copy with the user's other files that building the modules reads. Raises RunError."""
        self.modules(seed)
        return replace(self, code=self.code.with_opened(_LAST[self.digest, seed][1], self.file))


def _built(code: ModuleCode, seed: int) -> tuple[Sequence[nn.Module], set[str]]:
    import torch

    where = f"{code.file.name}:{code.name}"

    def build(value: Any) -> Any:
        return call_with_seed(value, seed) if is_seeded_function(value) else value

    def named() -> Any:
        names = vars(run_file(code.file, code.code.text, "model"))
        if code.name not in names:
            raise RunError(f"defines no {code.name!r}", str(code.file), "name a module, its class, or a function")
        return names[code.name]

    with reporting_errors(where), code.code.imported(anew=True), noting_files() as opened:
        found = build(call_with_seed(named, seed))  # A module at the top of the file draws its weights, too.
        modules = list(map(build, found)) if isinstance(found, list | tuple) else [found]
    if wrong := [one for one in modules or [found] if not isinstance(one, torch.nn.Module)]:
        what = f"gives a {type(wrong[0]).__name__}, not a PyTorch module"
        raise RunError(what, where, "name a module, its class, a function of the seed, or a list of these")
    check_trainable(modules)
    if code.state is not None:
        _load_state(torch.nn.ModuleList(modules) if isinstance(found, list | tuple) else found, code.state)
    return [module.to("cpu", torch.float32) for module in modules], opened


def check_trainable(modules: Sequence[nn.Module]) -> None:
    """Raise RunError for Keras, and for lazy layers, whose first weights would depend on which node runs first."""
    from torch.nn.parameter import is_lazy

    for module in modules:
        if keras.is_model(module):
            what = "is a Keras model, which ignores PyTorch's training mode, so the engine torch cannot train it"
            raise RunError(what, "model", "write it as a torch.nn.Module")
        if lazy := [name for name, tensor in module.state_dict(keep_vars=True).items() if is_lazy(tensor)]:
            what = f"has a lazy layer without a shape for {lazy[0]!r}"
            raise RunError(what, "model", "call it once on a batch first")


def _load_state(module: nn.Module, path: Path) -> None:
    import torch

    try:
        with np.load(path, allow_pickle=False) as arrays:
            module.load_state_dict({name: torch.from_numpy(arrays[name]) for name in arrays})
    except (OSError, ValueError, TypeError, RuntimeError) as error:
        fix = "save the arrays of the module's state_dict() with np.savez"
        raise RunError(f"does not fit the module: {error}", str(path), fix) from error
