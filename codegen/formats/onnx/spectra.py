"""Convert Fourier transforms of real signals to tflite-micro's SignalRfft, which runs on the FFT kernels."""

from __future__ import annotations

from typing import Final

import numpy as np

from gossamer.codegen.formats import schema
from gossamer.codegen.formats.onnx.builder import Builder, converts
from gossamer.codegen.formats.onnx.movement import join, pick
from gossamer.codegen.formats.onnx.network import Node, NodeError, require
from gossamer.codegen.formats.onnx.products import dense
from gossamer.codegen.formats.onnx.views import View
from gossamer.codegen.ir import SCAN, Array, DType, Graph, Operator, ScanOptions, SignalOptions, Tensor
from gossamer.codegen.passes.signal_rules import has_fft

_MATRIX_MOST: Final = 512  # Up to this length, a dense layer replaces a missing FFT. It then takes 1 MiB.
_REAL: Final = "transform a real signal, in the forward direction"


@converts("STFT")
def _stft(builder: Builder, node: Node) -> View:
    """Transform one frame in each step of a SCAN, whose second state holds the samples that frames share."""
    x = builder.real(node)
    if x.shape[2:] not in ((), (1,)):
        raise NodeError("its signal is complex", _REAL)
    batch, samples = x.shape[:2]
    hop = int(node.scalar(1, 0))
    window = node.constant(2) if node.optional(2) else None
    length = int(node.scalar(3, samples if window is None else window.size))
    require(hop > 0 and 0 < length <= samples, f"it takes frames of {length} every {hop} of {samples} samples")
    require(window is None or window.shape == (length,), "its window is not as long as a frame")
    x = x.reshaped((batch, samples))
    frames = 1 + (samples - length) // hop
    if frames == 1:
        return _spectrum(builder, node, builder.slice(x, 1, 0, length), window).reshaped(
            (batch, 1, _bins(node, length), 2)
        )

    shared = length - hop  # If this is negative, samples are skipped between frames.
    if shared < 0:
        x = join(builder, [View.of(builder.constant(np.zeros((batch, -shared)))), x], 1)
    rows = builder.slice(x, 1, max(shared, 0), frames * hop).reshaped((batch, frames, hop))
    shape = (batch, 2 * _bins(node, length))
    inputs = [builder.arranged(rows, (1, 0, 2)), builder.constant(np.zeros(shape))]
    if shared > 0:
        inputs.append(builder.arranged(builder.slice(x, 1, 0, shared)))
    shapes = [(frames, *shape), *(tensor.shape for tensor in inputs[2:])]
    outputs = [Tensor(builder.name, one, DType.FLOAT32) for one in shapes]
    options = ScanOptions(_step(f"{builder.name}/frame", node, inputs, length, window))
    builder.operators.append(Operator(SCAN, [*inputs], outputs, options))
    return builder.transposed(View.of(outputs[0]), (1, 0, 2)).reshaped((batch, frames, shape[1] // 2, 2))


def _step(name: str, node: Node, given: list[Tensor], length: int, window: Array | None) -> Graph:
    """Return the body of the SCAN that has the `given` inputs. It does not read its first state, the last spectrum."""
    builder = Builder()
    builder.name = name
    inputs = [Tensor(name, tensor.shape[-2:], DType.FLOAT32) for tensor in given]
    row, _, *earlier = map(View.of, inputs)
    hop = row.shape[1]
    frame = join(builder, [*earlier, row], 1) if earlier else builder.slice(row, 1, hop - length, length)
    later = [builder.slice(frame, 1, hop, length - hop)] if earlier else []
    outputs = [builder.arranged(view) for view in (_spectrum(builder, node, frame, window), *later)]
    return Graph(name, builder.operators, inputs, outputs)


@converts("DFT")
def _dft(builder: Builder, node: Node) -> View:
    x = builder.real(node)
    if x.shape[-1] != 1 or node.attributes["inverse"]:
        raise NodeError("it is an inverse transform, or its signal is complex", _REAL)
    axis = node.axis(int(node.scalar(2, node.attributes.get("axis", -2))))
    require(axis < x.rank - 1, "it transforms its last axis")
    length = int(node.scalar(1, x.shape[axis]))
    require(length > 0, f"its length is {length}")
    others = [one for one in range(x.rank - 1) if one != axis]
    x = builder.transposed(builder.slice(x, axis, 0, min(length, x.shape[axis])), (*others, axis, x.rank - 1))
    rows = x.reshaped((x.tensor.size // x.shape[-2], x.shape[-2]))
    found = _spectrum(builder, node, rows, None, length).reshaped((*x.shape[:-2], _bins(node, length), 2))
    return builder.transposed(found, tuple(np.argsort([*others, axis, x.rank - 1]).tolist()))


def _bins(node: Node, length: int) -> int:
    return length // 2 + 1 if node.attributes["onesided"] else length


def _spectrum(builder: Builder, node: Node, rows: View, window: Array | None, length: int | None = None) -> View:
    """Transform each row, with zeros behind it up to `length`. Real and imaginary parts alternate in the result."""
    length = length or rows.shape[1]
    bins = np.arange(_bins(node, length))
    if window is not None:
        rows = builder.combine("MUL", rows, window)
    if not has_fft(length):
        if length > _MATRIX_MOST:
            mend = f"use an even length without prime factors above 5, such as {1 << (length - 1).bit_length()}"
            raise NodeError(f"there is no FFT of {length:,} samples", mend)
        angles = -2 * np.pi / length * np.outer(bins, np.arange(rows.shape[1]))
        weights = np.stack([np.cos(angles), np.sin(angles)], 1).reshape(-1, rows.shape[1])
        return dense(builder, rows, builder.constant(weights))
    options = SignalOptions({"T": schema.TYPE_OF[DType.FLOAT32], "fft_length": length})
    half = View.of(builder.emit("SignalRfft", [builder.arranged(rows)], options))
    if node.attributes["onesided"]:
        return half
    # The upper bins are the complex conjugates of the lower ones.
    places = 2 * np.minimum(bins, length - bins)[:, None] + [0, 1]
    signs = np.where((2 * bins > length)[:, None], [1, -1], 1)
    return builder.combine("MUL", pick(builder, half, 1, places.reshape(-1)), signs.reshape(-1))
