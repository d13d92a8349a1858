"""Recognize the operators of a group normalization between two int8 tensors, and lower them as one call.

`quantization/norm.py` writes these operators. The kernel does the same arithmetic in the same order, but keeps no
tensor of floats.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

from gossamer.codegen.ir import Activation, DType, FusedOptions, Operator, Tensor
from gossamer.codegen.lower.calls import Call, Field, Struct, Table, lower
from gossamer.codegen.lower.pooling import reduced_axes

_SCRATCH_BYTES, _CHANNEL_BYTES = 192, 8
_AXES: Final = (1, 3)  # of [1, pixels, groups, channels of a group]


@dataclass(frozen=True, eq=False)
class Normalization:
    """Hold what the operators from a DEQUANTIZE to a QUANTIZE compute."""

    first: Operator
    last: Operator
    gamma: Tensor
    beta: Tensor
    epsilon: Tensor
    has_relu: bool

    @property
    def source(self) -> Tensor:
        """Return the int8 input."""
        return self.first.input(0)

    def call(self) -> Call:
        """Lower it. Raises OperatorError."""
        source, output = self.source, self.last.output
        assert self.gamma.data is not None and self.beta.data is not None and self.epsilon.data is not None
        fields: dict[str, Field] = {
            "gamma": Table(self.gamma.data, "weights"),
            "beta": Table(self.beta.data, "bias"),
            **dict(zip(("pixels", "groups", "run"), source.shape[1:], strict=True)),
            "epsilon": float(self.epsilon.data.reshape(-1)[0]),
            "least": output.zero_point if self.has_relu else -128,
        }
        for name, conversion in (("source", lower(self.first)), ("result", lower(self.last))):
            assert isinstance(conversion, Call)
            fields |= {f"{name}.{member}": value for member, value in conversion.parameters.fields.items()}
        operator = replace(self.last, kind="NORMALIZATION", inputs=[source])
        scratch_bytes = _SCRATCH_BYTES + _CHANNEL_BYTES * self.gamma.size
        struct = Struct("gs_q8_normalize_t", fields)
        return Call(operator, "gs_q8_normalize", struct, (source,), (output,), scratch_bytes, in_place=(0,))


class _MismatchError(Exception):
    """Say that operators are no normalization."""


def _expect(condition: bool) -> None:
    if not condition:
        raise _MismatchError


def find_normalization(last: Operator, makers: Mapping[int, Operator]) -> Normalization | None:
    """Return the normalization that ends in an operator, if any; `makers` are by the identity of their outputs."""
    try:
        _expect(last.kind == "QUANTIZE" and last.output.dtype is DType.INT8)
        return _matched(last, makers)
    except _MismatchError:
        return None


def _matched(last: Operator, makers: Mapping[int, Operator]) -> Normalization:
    def maker(tensor: Tensor, kind: str, *activations: Activation) -> Operator:
        found = makers.get(id(tensor))
        if found is None or found.kind != kind or tensor.dtype is not DType.FLOAT32:
            raise _MismatchError
        if isinstance(found.options, FusedOptions):
            _expect(found.options.activation in (Activation.NONE, *activations))
        _expect(kind != "MEAN" or (len(tensor.shape) == 4 and sorted(reduced_axes(found)) == [*_AXES]))
        return found

    def operands(tensor: Tensor, kind: str) -> tuple[Tensor, Tensor]:
        found = maker(tensor, kind)
        return found.input(0), found.input(1)

    def origin(tensor: Tensor) -> Tensor:
        found = makers.get(id(tensor))
        return origin(found.input(0)) if found and found.kind == "RESHAPE" else tensor

    added = maker(last.input(0), "ADD", Activation.RELU)
    reals, factor = operands(added.input(0), "MUL")
    beta, shift = operands(added.input(1), "SUB")
    same_factor, mean = operands(shift, "MUL")
    gamma, inverse = operands(factor, "MUL")
    variance, epsilon = operands(maker(inverse, "RSQRT").input(0), "ADD")
    measured, same_mean = operands(maker(variance, "MEAN").input(0), "SQUARED_DIFFERENCE")
    _expect(same_factor is factor and same_mean is mean and maker(mean, "MEAN").input(0) is measured)

    first = maker(reals, "DEQUANTIZE")
    x, other = first.input(0), maker(measured, "DEQUANTIZE").input(0)
    _expect(origin(x) is origin(other) and x.dtype is DType.INT8 and x.quantization is not None)
    _expect((x.shape, x.scale, x.zero_point) == (other.shape, other.scale, other.zero_point))
    _expect(x.shape[0] == 1 and x.size > 0 and gamma.shape == beta.shape == (1, 1, *x.shape[2:]) and epsilon.size == 1)
    _expect(gamma.data is not None and beta.data is not None and epsilon.data is not None and epsilon.data.min() > 0)
    has_relu = added.options_as(FusedOptions).activation is Activation.RELU
    return Normalization(first, last, gamma, beta, epsilon, has_relu)
