"""Run a float32 or quantized graph in real numbers, fast and without compiling it, to try many variants of a model.

A quantized tensor is computed in float32 and then rounded to its scale. That differs from the integer kernels by a
step now and then, so what is reported to the user comes from the generated C (`run_compiled`).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import host
from gossamer.codegen.inspection.accuracy import quantize
from gossamer.codegen.inspection.source import real
from gossamer.codegen.ir import SCAN, Activation, Array, DType, Graph, Operator, ScanOptions, Tensor
from gossamer.codegen.program import Settings, compile_graph
from gossamer.codegen.quantization.arithmetic import CLAMPS, rule_for

Batch = Sequence[Array]  # for each input or output of a model, the values [samples, *shape] as real numbers

_BATCH_ELEMENTS: Final = 1 << 19  # of the largest tensor over the samples that run together
_COMPILED: dict[bytes, host.HostModel] = {}  # single operators, by their .tflite file


class Simulator:
    """Run a folded graph; every sample starts from the initial state.

    `rounding` has tensors of the graph that are rounded as if they had the type and scale of another tensor. If
    `only` is given, no other activation is rounded.
    """

    def __init__(
        self, graph: Graph, rounding: Mapping[Tensor, Tensor] | None = None, *, only: Sequence[Tensor] | None = None
    ) -> None:
        self.graph = graph
        tensors = graph.tensors()
        self._rounding = {tensor: tensor for tensor in (tensors if only is None else only) if tensor.quantization}
        self._rounding |= rounding or {}
        self._reals = {tensor: _as_real(tensor) for tensor in tensors}
        self._last_readers = {tensor: operator for operator in graph.operators for tensor in operator.inputs}
        self._batch = max(1, _BATCH_ELEMENTS // max(tensor.size for tensor in tensors if tensor.data is None))

    def run(self, inputs: Batch) -> list[Array]:
        """Return the outputs."""
        found: dict[Tensor, list[Array]] = {tensor: [] for tensor in self.graph.outputs}
        for tensor, values in self.trace(inputs):
            if tensor in found:
                found[tensor].append(values)
        return [
            np.concatenate(found[tensor]) if found[tensor] else np.repeat(self.constant(tensor), len(inputs[0]), 0)
            for tensor in self.graph.outputs
        ]

    def batches(self, inputs: Batch) -> Iterator[Batch]:
        """Yield a few samples at a time, so that their tensors fit the processor's cache."""
        for start in range(0, len(inputs[0]), self._batch):
            yield [values[start : start + self._batch] for values in inputs]

    def trace(self, inputs: Batch, *, whole: bool = False) -> Iterator[tuple[Tensor, Array]]:
        """Yield each input and each computed tensor with its values [samples, *shape], in batches unless `whole`."""
        for batch in [inputs] if whole else self.batches(inputs):
            alive = self.given(batch)
            yield from alive.items()
            for operator in self.graph.operators:
                yield from zip(operator.outputs, self.step(operator, alive), strict=True)

    def trace_steps(self, inputs: Batch) -> Iterator[tuple[Tensor, Array]]:
        """Yield what `trace` does, and the tensors inside each SCAN, for which every step counts as a sample."""
        for batch in self.batches(inputs):
            alive = self.given(batch)
            yield from alive.items()
            for operator in self.graph.operators:
                if operator.kind == SCAN:
                    steps = list(self._steps(operator, alive))
                    yield from ((tensor, np.concatenate([step[tensor] for step in steps])) for tensor in steps[0])
                yield from zip(operator.outputs, self.step(operator, alive), strict=True)

    def given(self, inputs: Batch) -> dict[Tensor, Array]:
        """Return the inputs as the first operator gets them."""
        pairs = zip(self.graph.inputs, inputs, strict=True)
        return {tensor: self.rounded(tensor, values.reshape(-1, *tensor.shape)) for tensor, values in pairs}

    def step(self, operator: Operator, alive: dict[Tensor, Array]) -> list[Array]:
        """Compute one operator, add its outputs to `alive`, and drop the tensors that no later operator reads."""
        results = self.sums(operator, alive)
        if clamp := CLAMPS.get(getattr(operator.options, "activation", Activation.NONE)):
            results = [np.clip(values, *clamp).astype(values.dtype, copy=False) for values in results]
        results = list(map(self.rounded, operator.outputs, results, strict=True))
        alive.update(zip(operator.outputs, results, strict=True))
        for tensor in operator.inputs:
            if tensor is not None and self._last_readers[tensor] is operator:
                alive.pop(tensor, None)
        return results

    def sums(self, operator: Operator, alive: Mapping[Tensor, Array]) -> list[Array]:
        """Return the outputs of an operator before they are clamped and rounded."""
        if operator.kind == SCAN:
            return self._scan(operator, alive)
        inputs = [
            None if tensor is None else alive[tensor] if tensor in alive else self.constant(tensor)
            for tensor in operator.inputs
        ]
        mine = replace(
            operator,
            inputs=[tensor and self._reals[tensor] for tensor in operator.inputs],
            outputs=[self._reals[tensor] for tensor in operator.outputs],
        )
        rule = rule_for(mine)
        if rule is None:
            return _run_alone(mine, inputs)
        with np.errstate(all="ignore"):  # the C, too, computes with infinity and NaN
            return [np.asarray(rule(mine, inputs), mine.output.dtype.numpy).reshape(-1, *mine.output.shape)]

    def _scan(self, scan: Operator, alive: Mapping[Tensor, Array]) -> list[Array]:
        options = scan.options_as(ScanOptions)
        states = [[step[tensor] for tensor in options.body.outputs] for step in self._steps(scan, alive)]
        rows = [first for first, *_ in states[-scan.output.shape[0] :]]
        return [np.stack(rows[::-1] if options.is_reversed else rows, 1), *states[-1][1:]]

    def _steps(self, scan: Operator, alive: Mapping[Tensor, Array]) -> Iterator[dict[Tensor, Array]]:
        """Yield the tensors of each step; they are rounded if the output of the SCAN is."""
        options = scan.options_as(ScanOptions)
        inner = Simulator(options.body, only=None if scan.output in self._rounding else [])
        given = [alive[tensor] if tensor in alive else self.constant(tensor) for tensor in scan.inputs if tensor]
        sequence, *states = (np.broadcast_to(x, (max(map(len, given)), *x.shape[1:])) for x in given)
        for row in sequence.swapaxes(0, 1)[:: -1 if options.is_reversed else 1]:
            step = dict(inner.trace([row, *states], whole=True))
            states = [step[tensor] for tensor in options.body.outputs]
            yield step

    def constant(self, tensor: Tensor) -> Array:
        """Return the values [1, *shape] of a constant, or the zeros with which a state starts."""
        data = self._reals[tensor].data
        return np.zeros((1, *tensor.shape), np.float32) if data is None else data.reshape(1, *tensor.shape)

    def rounded(self, tensor: Tensor, values: Array) -> Array:
        """Return values [samples, *shape] as the tensor holds them."""
        like = self._rounding.get(tensor)
        if like is None:
            return values
        (scales, zeros), limits = like.scaling(), np.iinfo(like.dtype.numpy)
        with np.errstate(over="ignore"):
            steps: Array = np.rint(values / scales)
        np.clip(steps, limits.min - zeros, limits.max - zeros, out=steps)
        steps *= scales
        return steps


def run_compiled(model: host.HostModel, inputs: Batch) -> list[Array]:
    """Return the outputs of the generated C; every sample starts from the initial state."""
    rows = []
    for given in zip(*inputs, strict=True):
        model.forget()
        rows.append(invoke_real(model, given))
    return [np.stack(values) for values in zip(*rows, strict=True)]


def invoke_real(model: host.HostModel, sample: Sequence[Array]) -> list[Array]:
    """Run the generated C once, from real numbers to real numbers."""
    graph = model.program.graph
    return list(
        map(real, model.invoke(list(map(quantize, sample, graph.inputs, strict=True))), graph.outputs, strict=True)
    )


def _as_real(tensor: Tensor) -> Tensor:
    if tensor.quantization is None:
        return tensor
    scales, zeros = tensor.scaling()
    data = None if tensor.data is None else np.asarray((tensor.data.astype(np.float32) - zeros) * scales)
    return replace(tensor, dtype=DType.FLOAT32, quantization=None, bits=8, data=data)


def _run_alone(operator: Operator, inputs: Sequence[Array | None]) -> list[Array]:
    """Run an operator that numpy does not compute as generated C. Equal operators share their code."""
    copies = {t: replace(t, name=f"t{at}") for at, t in enumerate([*operator.inputs, *operator.outputs]) if t}
    given = {
        copies[tensor]: values
        for tensor, values in zip(operator.inputs, inputs, strict=True)
        if tensor is not None and values is not None and tensor.data is None and not tensor.variable
    }
    outputs = [copies[tensor] for tensor in operator.outputs]
    alone = replace(operator, inputs=[tensor and copies[tensor] for tensor in operator.inputs], outputs=outputs)
    graph = Graph("alone", [alone], list(given), outputs)
    key = write(graph)
    if key not in _COMPILED:
        (_COMPILED[key],) = host.build([compile_graph(graph, Settings(name="alone"))])
    return run_compiled(_COMPILED[key], list(given.values()))
