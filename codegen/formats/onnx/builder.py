"""Build our graph from views, and hold the table of converters."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from typing import Final

import numpy as np
from numpy.typing import ArrayLike

from gossamer.codegen.formats.limits import ONNX_OPERATORS_MAX
from gossamer.codegen.formats.onnx.network import Node, NodeError, Value, require
from gossamer.codegen.formats.onnx.views import Layout, View, best_layout, laid_out
from gossamer.codegen.ir import DType, FusedOptions, Operator, Options, Quantization, ReshapeOptions, Tensor
from gossamer.codegen.passes import shapes  # noqa: F401 (registers every shape rule)
from gossamer.codegen.passes.shape_rules import Shape, output_shapes

Converter = Callable[["Builder", Node], View | Sequence[View]]
Operand = View | ArrayLike
CONVERTERS: Final[dict[str, Converter]] = {}

_FUSING: Final = ("ADD", "SUB", "MUL", "DIV")
_MISMATCH: Final = "the shapes of its inputs are incompatible"
# Our graph computes with int8 in place of uint8, and with int32 in place of int64.
_DTYPES: Final = {
    "float32": DType.FLOAT32,
    "int8": DType.INT8,
    "uint8": DType.INT8,
    "int32": DType.INT32,
    "int64": DType.INT32,
    "bool": DType.BOOL,
}


def converts(kinds: str) -> Callable[[Converter], Converter]:
    """Register a function for these ONNX operators, named in one string. It returns a view of each output."""

    def register(function: Converter) -> Converter:
        CONVERTERS.update(dict.fromkeys(kinds.split(), function))
        return function

    return register


def dtype_of(value: Value) -> DType:
    """Return the type that a tensor of the file has in our graph. Raises NodeError."""
    if value.dtype.name not in _DTYPES:
        raise NodeError(f"{value.name} is {value.dtype.name}", "export the model in float32, or quantize it to int8")
    return _DTYPES[value.dtype.name]


def per_tensor(scale: float | np.float32, zero_point: int) -> Quantization:
    """Return the quantization with one scale."""
    return Quantization(np.array([scale], np.float32), np.array([zero_point], np.int32))


def unscaled(value: Value) -> Quantization | None:
    """Return the quantization under which the bytes of a tensor stand for themselves; None for other types."""
    return per_tensor(1, -128 * (value.dtype == np.uint8)) if dtype_of(value) is DType.INT8 else None


class Builder:
    """Collect operators. Every method raises NodeError or OperatorError for what cannot be built."""

    def __init__(self, needed: Collection[Value] = ()) -> None:
        self.needed = needed  # the values that a node reads, and the model's outputs
        self.operators: list[Operator] = []
        self.views: dict[Value, View] = {}
        self.squares: dict[Tensor, Tensor] = {}  # The square of each norm, from which it was computed.
        self.name = ""  # of the tensors that are made next
        self._integers: dict[tuple[Shape, bytes], Tensor] = {}  # many layers repeat them
        self._made: dict[View, Tensor] = {}

    def view(self, value: Value) -> View:
        """Return the view of a tensor of the file."""
        if 0 in value.shape:
            raise NodeError(f"{value.name} has no elements")
        if value not in self.views:
            assert value.data is not None, value.name
            dtype, grid = dtype_of(value), unscaled(value) or value.grid
            data = value.data.astype(np.int16) - 128 if value.dtype == np.uint8 else value.data
            self.views[value] = View.of(Tensor(value.name, value.shape, dtype, grid, data.astype(dtype.numpy)))
        return self.views[value]

    def take(self, node: Node, position: int = 0) -> View:
        """Return the view of an input of any type."""
        return self.view(node.input(position))

    def real(self, node: Node, position: int = 0) -> View:
        """Return the view of an input that must be float32."""
        value = node.input(position)
        if dtype_of(value) is not DType.FLOAT32:
            raise NodeError(f"it computes with {value.dtype.name}", "let the model cast to float32 first")
        return self.view(value)

    def constant(self, values: ArrayLike, dtype: DType = DType.FLOAT32, grid: Quantization | None = None) -> Tensor:
        """Return a constant. One of float32 has a `grid` if the file stores it as integers."""
        data = np.array(values, dtype.numpy, order="C")
        return Tensor(f"{self.name}/constant", data.shape, dtype, grid, data)

    def integers(self, values: ArrayLike) -> Tensor:
        """Return a constant of int32, such as a shape."""
        tensor = self.constant(values, DType.INT32)
        return self._integers.setdefault((tensor.shape, np.asarray(tensor.data).tobytes()), tensor)

    def emit(
        self, kind: str, inputs: Sequence[Tensor | None], options: Options | None = None, dtype: DType | None = None
    ) -> Tensor:
        """Append an operator and return its output, which has the first input's type unless `dtype` is given."""
        if len(self.operators) >= ONNX_OPERATORS_MAX:
            mend = "if the exporter unrolled a loop, use LSTM, GRU or RNN, or export one step with its state"
            raise NodeError(f"the model takes more than {ONNX_OPERATORS_MAX:,} operators", mend)
        first = inputs[0]
        assert first is not None
        output = Tensor(self.name, (), dtype or first.dtype)
        output.quantization = first.quantization if output.dtype is DType.INT8 else None
        operator = Operator(kind, list(inputs), [output], options or (FusedOptions() if kind in _FUSING else Options()))
        (output.shape,) = output_shapes(operator)
        self.operators.append(operator)
        return output

    def reshape(self, tensor: Tensor, shape: Shape) -> Tensor:
        """Append a RESHAPE."""
        return self.emit("RESHAPE", [tensor, self.integers(shape)], ReshapeOptions(shape))

    def arranged(self, view: View, layout: Layout | None = None) -> Tensor:
        """Return a tensor that holds a view's elements in this layout, or else in the file's."""
        view = view if layout is None else self.transposed(view, layout)
        if view not in self._made:
            self._made[view] = self._dense(view)
        return self._made[view]

    def transposed(self, view: View, layout: Layout) -> View:
        """Return a view with its axes in another order."""
        if layout == tuple(range(view.rank)):
            return view
        found = view.transposed(layout) or View.of(self.arranged(view)).transposed(layout)
        assert found is not None
        return found

    def _dense(self, view: View) -> Tensor:
        tensor = view.tensor
        stored = sorted(view.runs, key=lambda run: -run[1])
        lengths, order = tuple(length for length, _ in stored), [stored.index(run) for run in view.runs]
        if tensor.data is not None:
            data = tensor.data.reshape(lengths).transpose(order).reshape(view.shape)
            return replace(tensor, shape=view.shape, data=data.copy())
        if not view.is_dense:
            source = self.arranged(View.of(tensor).reshaped(lengths))
            tensor = self.emit("TRANSPOSE", [source, self.integers(order)])
        return tensor if tensor.shape == view.shape else self.reshape(tensor, view.shape)

    def map(self, kind: str, x: View, options: Options | None = None, dtype: DType | None = None) -> View:
        """Apply a function to each element, wherever it lies."""
        return replace(x, tensor=self.emit(kind, [x.tensor], options, dtype))

    def combine(self, kind: str, *operands: Operand, dtype: DType | None = None) -> View:
        """Apply a function of several tensors, which are broadcast; plain numbers and arrays are float32."""
        views = [one if isinstance(one, View) else View.of(self.constant(one)) for one in operands]
        rank = max(view.rank for view in views)
        views = [view.reshaped((1,) * (rank - view.rank) + view.shape) for view in views]
        shape = tuple(map(max, zip(*(view.shape for view in views), strict=True)))
        require(all(n in (1, most) for view in views for n, most in zip(view.shape, shape, strict=True)), _MISMATCH)
        whole = [view for view in views if view.tensor.size > 1] or views[:1]
        if len({view.runs for view in whole}) == 1 and all(view.shape == shape for view in whole):
            alike = whole[0].tensor.shape  # the elements match one to one, whatever their order is
            forms = [alike if view in whole else (1,) * len(alike) for view in views]
            tensors = [
                self.arranged(View.of(view.tensor).reshaped(own)) for view, own in zip(views, forms, strict=True)
            ]
            return replace(whole[0], tensor=self.emit(kind, tensors, dtype=dtype))
        layout = best_layout(views)
        tensors = [self.arranged(view, layout) for view in views]
        return View.of(self.emit(kind, tensors, dtype=dtype), layout)

    def slice(self, x: View, axis: int, start: int, length: int) -> View:
        """Take a range of one axis."""
        if length == x.shape[axis]:
            return x
        layout = best_layout([x])
        begin = [start if place == axis else 0 for place in layout]
        size = laid_out([length if place == axis else whole for place, whole in enumerate(x.shape)], layout)
        return View.of(self.emit("SLICE", [self.arranged(x, layout), *map(self.integers, (begin, size))]), layout)
