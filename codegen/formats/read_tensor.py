"""Read one tensor of a .tflite file: shape, type, quantization and constant data, all checked."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import Any, Final

import numpy as np
import tflite
from numpy.typing import NDArray

from gossamer.codegen.formats import schema, sparse
from gossamer.codegen.formats.vectors import FileError, Vectors
from gossamer.codegen.ir import DType, Quantization, Tensor, shape_text

_RANK_MOST: Final = 8
_SIZE_MOST: Final = 1 << 28  # elements: byte counts and offsets stay far from 2^31
_QUANTIZED: Final = {DType.INT8, DType.UINT8, DType.INT16, DType.INT32}
_WIDENED: Final = {tflite.TensorType.INT4: DType.INT8, tflite.TensorType.FLOAT16: DType.FLOAT32}
_INT8_MEND: Final = "quantize the model fully to int8 (TFLITE_BUILTINS_INT8)"


def read_tensor(
    table: Any, index: int, model: Any, vectors: Vectors, *, is_input: bool = False, is_unpacked: bool = False
) -> Tensor:
    """Return a tensor whose name may be empty. Raises FileError, or one of `DAMAGE`.

    Constants of float16 become float32, and sparse ones become dense. `is_unpacked` says that the caller will give the
    tensor the data of such a constant.
    """
    name = vectors.text(table.Name(), f"the name of tensor {index}")
    try:
        return _read(table, name, index, model, vectors, is_input, is_unpacked)
    except FileError as damaged:
        raise FileError(f"tensor {index}{f' ({name})' if name else ''}: {damaged.what}", damaged.mend) from None


def is_packed(table: Any) -> bool:
    """Tell whether a tensor is stored in a form that tflite-micro cannot read: as float16, or sparse."""
    return table.Type() == tflite.TensorType.FLOAT16 or table.Sparsity() is not None


def _read(table: Any, name: str, index: int, model: Any, vectors: Vectors, is_input: bool, is_unpacked: bool) -> Tensor:
    code = table.Type()
    four_bit = code == tflite.TensorType.INT4
    dtype = _WIDENED.get(code) or schema.DTYPES.get(code)
    if dtype is None:
        raise FileError(f"elements of type {schema.type_name(code)} are not supported", _INT8_MEND)
    shape = tuple(vectors.numbers(table, "Shape", _RANK_MOST))
    if min(shape, default=1) < 0:
        raise FileError(f"the shape {shape_text(shape)} has a negative dimension")
    if math.prod(filter(None, shape)) > _SIZE_MOST:
        raise FileError(f"the shape {shape_text(shape)} is beyond {_SIZE_MOST} elements")
    signature = vectors.numbers(table, "ShapeSignature", _RANK_MOST)
    if signature and len(signature) != len(shape):
        raise FileError(f"its shapes have {len(shape)} and {len(signature)} dimensions")
    raw = _data(table.Buffer(), model, vectors)
    tensor = Tensor(
        name,
        tuple(1 if open_end == -1 else length for length, open_end in zip(shape, signature or shape, strict=True)),
        dtype,
        bits=4 if four_bit else 8,
        variable=table.IsVariable(),
        dynamic=-1 in signature,
        index=index,
    )
    tensor.quantization = _quantization(table.Quantization(), tensor, vectors, is_input)
    if table.Sparsity() is not None:
        tensor.data = _expanded(raw, tensor, table, vectors)
    elif raw.size or 0 in tensor.shape:
        tensor.data = _constant(raw, tensor, _stored_type(table, tensor), vectors)
    elif code == tflite.TensorType.FLOAT16 and not is_unpacked:
        raise FileError(
            "activations of FLOAT16 are not supported", "convert the model so that only weights are float16"
        )
    elif four_bit:
        raise FileError("four-bit activations are not supported", _INT8_MEND)
    return tensor


def _data(number: int, model: Any, vectors: Vectors) -> NDArray[np.uint8]:
    """Return the bytes of a buffer: a view into the file, empty for what is no constant."""
    if number >= model.BuffersLength():
        raise FileError(f"its buffer {number} does not exist")
    buffer = model.Buffers(number)
    if buffer.Offset() > 1 or buffer.Size() > 1:  # 0 and 1 stand for none
        raise FileError("its data are outside the flatbuffer", "convert the model to a file below 2 GB")
    return vectors.array(buffer, "Data").view(np.uint8)


def _stored_type(table: Any, tensor: Tensor) -> np.dtype[Any]:
    return np.dtype("<f2") if table.Type() == tflite.TensorType.FLOAT16 else tensor.dtype.numpy.newbyteorder("<")


def _expanded(raw: NDArray[np.uint8], tensor: Tensor, table: Any, vectors: Vectors) -> NDArray[Any]:
    if tensor.bits == 4 or (tensor.quantization is not None and tensor.quantization.zero_points.any()):
        raise FileError("sparse tensors of four bits or with a zero point are not supported", "store it densely")
    stored = _stored_type(table, tensor)
    values = _constant(raw, replace(tensor, shape=(raw.size // stored.itemsize,)), stored, vectors)
    return sparse.expand(values, tensor.shape, table.Sparsity(), vectors)


def _constant(raw: NDArray[np.uint8], tensor: Tensor, stored: np.dtype[Any], vectors: Vectors) -> NDArray[Any]:
    if tensor.variable:
        raise FileError("it is both a constant and a variable")
    expected = (tensor.size + 1) // 2 if tensor.bits == 4 else tensor.size * stored.itemsize
    if raw.size != expected:
        raise FileError(
            f"its shape {shape_text(tensor.shape)} of {tensor.dtype.value} takes {expected} bytes, "
            f"its buffer holds {raw.size}"
        )
    if tensor.bits == 4:
        vectors.spend(tensor.size)
        values: NDArray[Any] = _unpack_nibbles(raw, tensor.size)
    elif tensor.dtype is DType.BOOL:
        vectors.spend(tensor.size)
        values = raw != 0
    else:
        values = raw.view(stored)
        if not values.flags.aligned or stored != tensor.dtype.numpy:
            vectors.spend(raw.size)
            values = values.astype(tensor.dtype.numpy)
    return values.reshape(tensor.shape)


def _unpack_nibbles(raw: NDArray[np.uint8], count: int) -> NDArray[np.int8]:
    """Return signed four-bit numbers, the low half of each byte first."""
    halves = np.empty(2 * raw.size, np.int8)
    halves[0::2] = (raw << 4).view(np.int8) >> 4
    halves[1::2] = raw.view(np.int8) >> 4
    return halves[:count]


def _quantization(table: Any, tensor: Tensor, vectors: Vectors, is_input: bool) -> Quantization | None:
    if table is None or tensor.dtype not in _QUANTIZED:
        return None
    if table.DetailsType() != 0:
        raise FileError("custom quantization is not supported", _INT8_MEND)
    scales, zero_points = vectors.array(table, "Scale"), vectors.array(table, "ZeroPoint")
    vectors.spend(scales.nbytes + zero_points.nbytes)
    if scales.size == 0:
        return None
    # A vector has one axis, whatever the file says: some converters let a bias name the axis of the weights.
    axis = table.QuantizedDimension() if len(tensor.shape) > 1 else 0
    if not 0 <= axis < max(len(tensor.shape), 1):
        raise FileError(f"its scales are for axis {axis}, the shape is {shape_text(tensor.shape)}")
    if scales.size not in (1, tensor.shape[axis] if tensor.shape else 1):
        raise FileError(f"{scales.size} scales for axis {axis} of the shape {shape_text(tensor.shape)}")
    if zero_points.size not in (1, scales.size):
        raise FileError(f"{zero_points.size} zero points for {scales.size} scales")
    wrong = scales[~(np.isfinite(scales) & (scales > 0))]
    if wrong.size:
        raise FileError(f"a scale of {wrong[0]}; scales are finite and above 0")
    # Only the caller uses the zero points of an input's channels, whose ranges need not include 0.
    limits = np.iinfo(np.int32 if is_input and scales.size > 1 else tensor.dtype.numpy)
    beyond = zero_points[(zero_points < limits.min) | (zero_points > limits.max)]
    if beyond.size:
        raise FileError(f"a zero point of {beyond[0]} is out of range for {tensor.dtype.value}")
    # One zero point may serve all channels.
    return Quantization(
        scales.astype(np.float32), np.broadcast_to(zero_points.astype(np.int32), scales.shape).copy(), axis
    )
