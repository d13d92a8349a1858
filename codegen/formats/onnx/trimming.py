"""End a model before the nodes that cannot be converted, so that `--cut` can choose among the others."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

import onnx

from gossamer.codegen.formats.onnx import folding
from gossamer.codegen.formats.onnx.network import Network, Node


def end_model_before(model: onnx.ModelProto, refused: Iterable[onnx.NodeProto]) -> None:
    """Remove these nodes and all that depend on them, unless nothing would be left."""
    graph = model.graph
    links = [(list(folding.read_by(node)), list(node.output)) for node in graph.node]
    lost = {name for node in refused for name in node.output}
    kept, ends = _remaining(links, lost, [one.name for one in graph.output])
    if ends:
        for number in sorted(set(range(len(links))).difference(kept), reverse=True):
            del graph.node[number]
        del graph.output[:]
        graph.output.extend(map(onnx.helper.make_empty_tensor_value_info, ends))


def network_before(network: Network, refused: Iterable[Node]) -> Network:
    """Return the network without these nodes, all that depend on them, and constant outputs."""
    links = [(node.inputs, node.outputs) for node in network.nodes]
    lost = {value for node in refused for value in node.outputs}
    kept, ends = _remaining(links, lost, [value for _, value in network.outputs])
    outputs = [(value.name, value) for value in ends if value]
    return replace(network, nodes=[network.nodes[number] for number in kept], outputs=outputs)


def _remaining[Key](
    links: Sequence[tuple[Sequence[Key], Sequence[Key]]], refused: Collection[Key], outputs: Iterable[Key]
) -> tuple[list[int], list[Key]]:
    """Return the numbers of the nodes that remain and the new outputs, given what each node reads and writes."""
    lost = {key for key in refused if key}
    wanted = set(outputs)
    kept = []
    for number, (read, written) in enumerate(links):
        if lost.isdisjoint([*read, *written]):
            kept.append(number)
        else:
            lost.update(key for key in written if key)
            wanted.update(read)
    return kept, [key for number in kept for key in links[number][1] if key and key in wanted]
