"""List what each `--cut` of a model would send from its head to its tail."""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.codegen.ir import Graph, ModelError
from gossamer.codegen.passes import cutting

HEAD = ("--cut", "after", "tensors to send", "bytes to send", "of the input", "constants of the head, bytes")


def cut_rows(graph: Graph) -> Iterator[tuple[str, ...]]:
    """Yield a row of `HEAD` for each operator of the file that leaves a tail."""
    input_bytes = max(1, sum(tensor.bytes for tensor in graph.inputs))
    for operator in {operator.index: operator for operator in cutting.candidates(graph)}.values():
        try:
            head, _ = cutting.split(graph, operator.outputs)
        except ModelError:
            continue
        read = {x for one in head.all_operators() for x in one.inputs if x and x.data is not None}
        sent, constants = (sum(tensor.bytes for tensor in tensors) for tensors in (head.outputs, read))
        if operator.index >= 0:
            sizes = f"{sent:,}", f"{sent / input_bytes:.0%}", f"{constants:,}"
            yield str(operator.index), operator.kind, str(len(head.outputs)), *sizes
