"""Let the buffers of streaming models shift in place.

Such a model appends new rows to a variable, works on the whole, and keeps all but its oldest rows: two copies, and room
for both. If the variable is the whole instead, and the oldest rows are dropped just before new ones come, it is one.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from math import prod

import numpy as np

from gossamer.codegen.ir import AxisOptions, Graph, Operator, Variable
from gossamer.codegen.passes.cuts import cuts_of


def keep_whole(graph: Graph) -> Graph:
    """Return an equivalent graph in which such variables hold the whole; the slices at the end are dead then."""
    makers = {tensor: operator for operator in graph.operators for tensor in operator.outputs}
    readers = Counter([*graph.results, *(tensor for operator in graph.operators for tensor in operator.inputs)])
    variables, cuts = [], []
    for variable in graph.variables:
        cut = makers.get(variable.after)
        join = makers.get(cut.inputs[0]) if cut and cut.inputs[0] else None
        is_private = readers[variable.before] == readers[variable.after] == 1
        if not (cut and join and is_private and is_shift(cut, join) and join.input(0) is variable.before):
            variables.append(variable)
            continue
        whole = replace(join.output, name=f"{variable.before.name}/whole", index=-1)
        initial = np.pad(variable.initial.reshape(-1), (join.input(1).size, 0), "edge").reshape(whole.shape)
        variables.append(Variable(variable.name, whole, join.output, initial))
        cuts.append(replace(cut, inputs=[whole, *cut.inputs[1:]], outputs=[variable.before]))
    return replace(graph, operators=[*cuts, *graph.operators], variables=variables)


def is_shift(cut: Operator, join: Operator) -> bool:
    """Tell whether one operator drops as many elements from the front of memory as the other appends at its end."""
    if cut.kind not in ("SLICE", "STRIDED_SLICE") or join.kind != "CONCATENATION" or len(join.inputs) != 2:
        return False
    shape, (cuts, _) = cut.input(0).shape, cuts_of(cut)
    start = sum(one.start * prod(shape[axis + 1 :]) for axis, one in enumerate(cuts))
    drops = all(one.step == 1 for one in cuts) and start + cut.output.size == prod(shape)
    appends = prod(join.output.shape[: join.options_as(AxisOptions).axis]) == 1
    return drops and appends and 0 < start == join.input(1).size < prod(shape)
