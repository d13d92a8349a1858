"""Turn networkx graphs and adjacency matrices into the options of [topology]; networkx itself is not imported."""

from __future__ import annotations

import warnings
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment._explain import UNWEIGHTED, WEIGHTS_IN_RULE

_MEND = "give a networkx graph, a square adjacency matrix, or a list of them"


class _Graph(NamedTuple):
    labels: list[Any]  # of the nodes, by number
    arcs: list[tuple[Any, Any]]  # by label; of an undirected graph, one direction
    directed: bool


def topology_options(given: Any, warned: list[str]) -> tuple[Any, int | None]:
    """Return [topology] with the graphs in it written out as links, and their number of nodes if there are any.

    `given` is a graph, a list of graphs for successive rounds, or a mapping with either under `graph`; anything else
    is returned as it is. Warnings are issued, and added to `warned`. Raises: ExperimentError.
    """
    if isinstance(given, Mapping) and "graph" not in given:
        if type(given.get("links")).__name__ == "OutEdgeView" and "directed" not in given:
            return {**given, "directed": True}, None  # These are the edges of a directed graph of networkx.
        return given, None
    if given is None or isinstance(given, str):
        return given, None
    options = dict(given) if isinstance(given, Mapping) else {"graph": given}
    value = options.pop("graph")
    several = isinstance(value, list | tuple) and any(_is_networkx(item) or np.ndim(item) == 2 for item in value)
    graphs = [_read(item, warned) for item in (value if several else [value])]
    number = {label: place for place, label in enumerate(graphs[0].labels)}
    if any(set(graph.labels) != number.keys() for graph in graphs):
        raise _refusal("the graphs have different nodes", "add all nodes to each graph, also those without links")
    directed = options.pop("directed", any(graph.directed for graph in graphs))
    sequence = []
    for graph in graphs:
        arcs = {(number[a], number[b]) for a, b in graph.arcs if a != b}
        both = arcs | {(b, a) for a, b in arcs}
        sequence.append(sorted((arcs if graph.directed else both) if directed else {(a, b) for a, b in both if a < b}))
    links = {"sequence": sequence} if several else {"links": sequence[0]}
    return {"kind": "file", "directed": directed, **links, **options}, len(number)


def _is_networkx(value: Any) -> bool:
    return all(hasattr(value, name) for name in ("nodes", "edges", "is_directed"))


def _read(value: Any, warned: list[str]) -> _Graph:
    if not _is_networkx(value):
        return _of_matrix(value.toarray() if hasattr(value, "toarray") else value)
    edges, labels = list(value.edges(data="weight", default=1)), list(value.nodes)
    if any(weight != 1 for _, _, weight in edges):
        _warn(f"the edges' weights are ignored, because {UNWEIGHTED}; {WEIGHTS_IN_RULE}", warned)
    numbered = set(labels) == set(range(len(labels)))
    return _Graph(sorted(labels) if numbered else labels, [(a, b) for a, b, _ in edges], value.is_directed())


def _of_matrix(value: Any) -> _Graph:
    try:
        matrix = np.asarray(value, np.float64)
    except TypeError, ValueError:
        raise _refusal(f"is {type(value).__name__}", _MEND) from None
    if matrix.ndim != 2 or matrix.shape[0] != matrix.shape[1]:
        raise _refusal(f"is an array of shape {list(matrix.shape)}", _MEND)
    if not np.isin(matrix, (0, 1)).all():
        raise _refusal(f"the matrix has entries other than 0 and 1, but {UNWEIGHTED}", WEIGHTS_IN_RULE)
    arcs = [(a, b) for a, b in np.argwhere(matrix).tolist()]
    return _Graph(list(range(len(matrix))), arcs, bool((matrix != matrix.T).any()))


def _refusal(what: str, mend: str) -> ExperimentError:
    return ExperimentError([Problem("", "topology", what, mend)])


def _warn(text: str, warned: list[str]) -> None:
    warned.append(f"topology: {text}")
    warnings.warn(warned[-1], stacklevel=2)
