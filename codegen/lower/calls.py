"""Define what lowering yields, and find the function that lowers an operator."""

from __future__ import annotations

import importlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import DType, Operator, OperatorError, Tensor
from gossamer.codegen.passes.refusals import unsupported

# The modules that register operators, one a family.
_FAMILIES = (
    "dense",
    "elementwise",
    "movement",
    "plain",
    "pooling",
    "products",
    "real_functions",
    "real_layers",
    "recurrent",
    "spectra",
    "streams",
    "tables",
)


@dataclass(frozen=True, eq=False)
class Table:
    """A constant array, emitted as `static const` and aligned to 16 bytes; its C type follows from the dtype."""

    values: NDArray[Any]  # int8, uint8, int16, uint16, int32, uint32 or float32; emitted flat
    role: str = "table"  # names it in C and in the account of flash: weights, bias, multipliers, shifts, ...
    begin: int = 0  # the element that is pointed to


class Function(ABC):
    """A function that is written for one layer, and that its kernel calls through a pointer."""

    ctype: str  # of the function, as its room of kernels declares it

    @property
    @abstractmethod
    def text(self) -> str:
        """Return the function's assembly, with @ for its name."""


type Field = int | float | Table | tuple[int, ...] | str | Function | list[Struct] | None
"""A member of a parameter struct: a number, an array, a small inline array, a C constant by name, a layer's routine, an
array of other structs (a list), or a null pointer."""


@dataclass(frozen=True)
class Struct:
    """Initialise a kernel's parameters: the C type, and its members by name; what is left out is zero."""

    ctype: str
    fields: Mapping[str, Field]

    def number(self, name: str) -> int:
        """Return a member that is a whole number."""
        value = self.fields[name]
        assert isinstance(value, int)
        return value

    def numbers(self, name: str) -> tuple[int, ...]:
        """Return a member that is an array of them."""
        value = self.fields[name]
        assert isinstance(value, tuple)
        return value

    def tables(self) -> Iterator[Table]:
        """List the tables of the members."""
        for field in self.fields.values():
            if isinstance(field, Table):
                yield field
            elif isinstance(field, list):
                for struct in field:
                    yield from struct.tables()


@dataclass(frozen=True, eq=False)
class Call:
    """Call one kernel."""

    operator: Operator
    kernel: str  # a function that a room of kernels declares
    parameters: Struct
    inputs: tuple[Tensor, ...]  # passed as pointers, in this order; constants among them become tables
    outputs: tuple[Tensor, ...]
    scratch_bytes: int = 0  # 16-byte aligned, only during the call
    in_place: tuple[int, ...] = ()  # positions of `inputs` whose storage output 0 may take over, if it is no larger
    reads_past: int = 0  # bytes behind its inputs that it may read, to no effect
    state: tuple[Tensor, ...] = ()  # variable tensors, passed after the outputs, read and written
    lead_bytes: int | None = None  # output 0 may overlap input 0 if it begins this far ahead of it


@dataclass(frozen=True, eq=False)
class Alias:
    """Do nothing: the output's elements are the input's, in the same order and with the same bits."""

    operator: Operator
    source: Tensor
    output: Tensor


Lowered = Call | Alias
Lowering = Callable[[Operator], Lowered]
_LOWERINGS: dict[str, Lowering] = {}
_REAL_LOWERINGS: dict[str, Lowering] = {}  # of operators that compute in float32
_PLAIN_LOWERINGS: dict[str, Lowering] = {}  # of those that know of no scales


def lowers(*kinds: str) -> Callable[[Lowering], Lowering]:
    """Register a function for operators of these kinds. It raises OperatorError for what it cannot do."""
    return _registering(kinds, _LOWERINGS)


def lowers_reals(*kinds: str) -> Callable[[Lowering], Lowering]:
    """Register a function for operators of these kinds whose first input or output is float32."""
    return _registering(kinds, _REAL_LOWERINGS)


def lowers_plain(*kinds: str) -> Callable[[Lowering], Lowering]:
    """Register a function for operators on numbers without a scale; of a kind that has other forms, for int32."""
    return _registering(kinds, _PLAIN_LOWERINGS)


def _registering(kinds: Iterable[str], known: dict[str, Lowering]) -> Callable[[Lowering], Lowering]:
    def register(function: Lowering) -> Lowering:
        for kind in kinds:
            assert kind not in known, kind
            known[kind] = function
        return function

    return register


def supported() -> tuple[str, ...]:
    """List the kinds of operators that can be lowered by themselves, in int8 or as they only move elements."""
    _import_families()
    return tuple(sorted(_LOWERINGS))


def supported_reals() -> tuple[str, ...]:
    """List the kinds of operators that compute in float32."""
    _import_families()
    return tuple(sorted(_REAL_LOWERINGS))


def supported_plain() -> tuple[str, ...]:
    """List the kinds of operators that compute with numbers without a scale."""
    _import_families()
    return tuple(sorted(_PLAIN_LOWERINGS))


def _import_families() -> None:
    for family in _FAMILIES:
        importlib.import_module(f"gossamer.codegen.lower.{family}")


def lower(operator: Operator) -> Lowered:
    """Turn one operator, whose shapes are known, into a call. Raises OperatorError."""
    _import_families()
    ends = (*operator.inputs[:1], operator.output)
    if operator.kind in _REAL_LOWERINGS and any(tensor and tensor.dtype is DType.FLOAT32 for tensor in ends):
        return _REAL_LOWERINGS[operator.kind](operator)
    has_other_forms = operator.kind in _LOWERINGS or operator.kind in _REAL_LOWERINGS
    if operator.kind in _PLAIN_LOWERINGS and (operator.output.dtype is DType.INT32 or not has_other_forms):
        return _PLAIN_LOWERINGS[operator.kind](operator)
    if operator.kind not in _LOWERINGS:
        if operator.kind not in _REAL_LOWERINGS:
            raise unsupported(operator)
        fix = "quantize the float32 model with --quantize, which leaves this operator in float32"
        raise OperatorError(operator, "this operator is supported for float32 only", fix)
    return _LOWERINGS[operator.kind](operator)


def as_int8(table: NDArray[Any], role: str) -> Table:
    """Make a table of int8; the values must fit."""
    assert table.min(initial=0) >= -128 and table.max(initial=0) <= 127, role
    return Table(np.ascontiguousarray(table, np.int8), role)
