"""Compile programs for this machine and run them: the generated C itself, called from Python."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.arena.ends import Ends
from gossamer.codegen.arena.storage import Region
from gossamer.codegen.emit import emit, prototype, weights_file
from gossamer.codegen.ir import Tensor
from gossamer.codegen.kernels import sources_of
from gossamer.codegen.program import Program
from gossamer.native import FAST, FIRMWARE, shared_library

Array = NDArray[Any]
_ALIGN = 16
_GUARD_BYTES = 64
_GUARD = 0xA5
_COMPILED_BYTES_MOST = 256 << 10
_LOADED: dict[tuple[Any, str], _Memory] = {}  # the weights files that loaded libraries point into


class HostModel:
    """Run one program that `build` compiled; its inputs and outputs lie in the arena where `ends` says so."""

    def __init__(self, program: Program, ffi: Any, library: Any, ends: Ends | None = None) -> None:
        self.program = program
        self._ffi = ffi
        self._library = library
        self._ends = ends
        self._file: _Memory | None = None
        self._invoke = getattr(library, f"{program.settings.name}_invoke")
        self._arena = _Memory(ends.size_bytes if ends else program.arena.peak_bytes)
        self._memories = [self._arena, *([_Memory(program.psram.peak_bytes)] if program.settings.psram else [])]
        if program.layout.state_bytes:
            self._reset = getattr(library, f"{program.settings.name}_reset")
        if program.settings.weights_file and (status := self.load(weights_file(program))):
            raise MemoryError(f"{program.settings.name}_load returned {status}")
        self.forget()

    def load(self, content: bytes) -> int:
        """Give the model a weights file, and return the status."""
        self._file = _Memory(len(content))
        self._file.bytes[:] = np.frombuffer(content, np.uint8)
        return self._load(self._file)

    def _load(self, file: _Memory) -> int:
        name = self.program.settings.name
        _LOADED[self._library, name] = file
        return int(getattr(self._library, f"{name}_load")(self._pointer(file.bytes), file.bytes.size))

    def _use_own_file(self) -> None:
        """Load the weights again if others were loaded since: models with equal code share one library."""
        if self._file is not None and _LOADED[self._library, self.program.settings.name] is not self._file:
            self._load(self._file)

    def inside(self) -> HostModel:
        """Return the same model with an arena of its own, which also holds inputs and outputs."""
        assert self.program.ends is not None
        return HostModel(self.program, self._ffi, self._library, self.program.ends)

    def reset(self) -> None:
        """Forget the state of earlier invocations."""
        self._use_own_file()
        self._reset(*(self._pointer(memory.bytes) for memory in self._memories))

    def forget(self) -> None:
        """Reset the state, if there is one."""
        if self.program.layout.state_bytes:
            self.reset()

    def invoke(self, inputs: Sequence[Array]) -> list[Array]:
        """Run the model once; arrays have the tensors' shapes and types.

        Raises MemoryError when the program wrote outside its arena or its outputs, which is a defect of the generator.
        """
        graph = self.program.graph
        inputs = [_as(array, tensor) for array, tensor in zip(inputs, graph.inputs, strict=True)]
        outputs = [_Memory(tensor.bytes) for tensor in graph.outputs]
        given, taken = inputs, [output.bytes for output in outputs]
        if self._ends:
            given = [self._in_arena(*place) for place in zip(self._ends.inputs, graph.inputs, strict=True)]
            taken = [self._in_arena(*place) for place in zip(self._ends.outputs, graph.outputs, strict=True)]
            for array, place in zip(inputs, given, strict=True):
                place[:] = array.reshape(-1).view(np.uint8)
        self._use_own_file()
        status = self._invoke(
            *(self._pointer(array) for array in (*given, *taken)),
            *(self._pointer(memory.bytes) for memory in self._memories),
        )
        if status != 0:
            raise MemoryError(f"{self.program.settings.name}_invoke returned {status}")
        for memory in (*self._memories, *outputs):
            memory.check()
        return [_view(array, tensor).copy() for array, tensor in zip(taken, graph.outputs, strict=True)]

    def prepared(self, inputs: Sequence[Array]) -> Callable[[], int]:
        """Return a call that runs the model on these inputs whenever it is made; to be timed, so nothing is checked."""
        graph = self.program.graph
        inputs = [_as(array, tensor) for array, tensor in zip(inputs, graph.inputs, strict=True)]
        outputs = [_Memory(tensor.bytes).bytes for tensor in graph.outputs]
        arrays = [*inputs, *outputs, *(memory.bytes for memory in self._memories)]
        pointers = [self._pointer(array) for array in arrays]

        def call(_held: Sequence[Array] = arrays) -> int:
            status: int = self._invoke(*pointers)
            return status

        return call

    def tensor(self, tensor: Tensor) -> Array | None:
        """Return what a tensor holds after `invoke`, or None if it has no place in the arena.

        Only a program compiled with `keep_all` keeps every tensor to the end.
        """
        if not self.program.layout.has(tensor):
            return None
        place = self.program.layout.of(tensor)
        if place.region is not Region.ARENA:
            return None
        return _view(self._arena.bytes[place.offset : place.offset + tensor.bytes], tensor).copy()

    def _in_arena(self, offset: int, tensor: Tensor) -> Array:
        return self._arena.bytes[offset : offset + tensor.bytes]

    def _pointer(self, array: Array) -> Any:
        return self._ffi.cast("void *", array.ctypes.data)


class _Memory:
    """Hold aligned bytes between two guards."""

    def __init__(self, size_bytes: int) -> None:
        self._all = np.full(size_bytes + 2 * _GUARD_BYTES + _ALIGN, _GUARD, np.uint8)
        start = _GUARD_BYTES + -(self._all.ctypes.data + _GUARD_BYTES) % _ALIGN
        self.bytes: Array = self._all[start : start + size_bytes]
        self._guards = (self._all[:start], self._all[start + size_bytes :])

    def check(self) -> None:
        if any((guard != _GUARD).any() for guard in self._guards):
            raise MemoryError("the model wrote outside its memory")


def build(programs: Sequence[Program], flags: Sequence[str] = FAST, *, as_exported: bool = False) -> list[HostModel]:
    """Compile programs of different names into one library, and load it. Raises BuildError.

    Large constants bypass the compiler as a weights file, unless the C must be `as_exported`.
    """
    programs = [
        replace(program, settings=replace(program.settings, weights_file=True))
        if not as_exported and program.flash_bytes > _COMPILED_BYTES_MOST
        else program
        for program in programs
    ]
    cdef = []
    with tempfile.TemporaryDirectory() as folder:
        sources = []
        for program in programs:
            for name, text in emit(program).items():
                path = Path(folder) / name
                path.write_text(text, "utf-8", newline="\n")
                if path.suffix == ".c":
                    sources.append(path)
            cdef.append(_untyped(program))
        name = programs[0].settings.name
        ffi, library = shared_library(name, sources, "\n".join(cdef), flags, base=_kernels(programs))
    return [HostModel(program, ffi, library) for program in programs]


def _kernels(programs: Sequence[Program]) -> Sequence[Path]:
    """List the C files that the programs call. Their objects are cached, so other models share them."""
    sources = sources_of(call.kernel for program in programs for call in program.calls)
    return sources or [FIRMWARE / "node/base/gs_err.c"]  # a library needs one source


def _untyped(program: Program) -> str:
    """Declare the functions with void pointers, which is what Python passes."""
    name = program.settings.name
    count = prototype(program).count("*")
    lines = [f"int {name}_invoke({', '.join(['void *'] * count)});"]
    if program.layout.state_bytes:
        lines.append(f"void {name}_reset({', '.join(['void *'] * (2 if program.settings.psram else 1))});")
    if program.settings.weights_file:
        lines.append(f"int {name}_load(const void *, size_t);")
    return "\n".join(lines)


def _as(array: Array, tensor: Tensor) -> Array:
    given = np.ascontiguousarray(array)
    if given.dtype != tensor.dtype.numpy or given.size != tensor.size:
        raise ValueError(f"{tensor.name} is {tensor.dtype.value} of {tensor.shape}, not {given.dtype} of {given.shape}")
    return given


def _view(data: Array, tensor: Tensor) -> Array:
    return data.view(tensor.dtype.numpy).reshape(tensor.shape)
