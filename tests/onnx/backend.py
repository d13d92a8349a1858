"""Run the test cases of the ONNX standard through the reader, the generated C and tflite-micro.

usage: python -m tests.onnx.backend    (lists every case that is refused or wrong)
"""

from __future__ import annotations

import functools
import importlib
import pkgutil
import warnings
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import onnx
from onnx import numpy_helper
from onnx.backend.test.case import node as node_cases

from gossamer.codegen.formats.channels import from_file_layout, to_file_layout
from gossamer.codegen.formats.onnx.builder import CONVERTERS
from gossamer.codegen.formats.onnx.convert import read_graph
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import host, oracle
from gossamer.codegen.inspection.check import FROM_C_LIBRARY
from gossamer.codegen.ir import Array, Graph, ModelError
from gossamer.codegen.program import Program, Settings, compile_graph

KINDS = {*CONVERTERS, "QLinearConv", "QLinearMatMul", "Upsample"}
_FLAGS = ("-O0", "-ffp-contract=off", *FROM_C_LIBRARY)


@dataclass
class Case:
    name: str
    model: onnx.ModelProto
    inputs: list[Array]
    outputs: list[Array]


@functools.cache
def cases() -> list[Case]:
    """List the cases of the supported operators: with one input and the others constant, and with all as inputs."""
    wanted = {"batchnorm", "instancenorm", *(kind.lower() for kind in KINDS)}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        for module in pkgutil.iter_modules(node_cases.__path__):
            if module.name.replace("_", "") in wanted:
                importlib.import_module(f"{node_cases.__name__}.{module.name}")
    found = []
    for case in node_cases._NodeTestCases:
        (first, *others), (inputs, outputs) = case.model.graph.node, case.data_sets[0]
        arrays = [
            numpy_helper.to_array(one) if isinstance(one, onnx.TensorProto) else one for one in (*inputs, *outputs)
        ]
        if "expanded" in case.name or others or first.op_type not in KINDS:
            continue
        if all(isinstance(one, np.ndarray | np.generic) for one in arrays):
            found += _variants(case.name, case.model, list(map(np.asarray, arrays)), len(inputs))
    return found


def _variants(name: str, model: onnx.ModelProto, arrays: list[Array], count: int) -> Iterator[Case]:
    fixed = onnx.ModelProto()
    fixed.CopyFrom(model)
    for declared, values in zip(fixed.graph.input[1:], arrays[1:count], strict=True):
        fixed.graph.initializer.append(numpy_helper.from_array(values, declared.name))
    del fixed.graph.input[1:]
    yield Case(name, fixed, arrays[:1], arrays[count:])
    if count > 1:
        yield Case(f"{name}/all inputs", model, arrays[:count], arrays[count:])


def outcomes(chosen: Sequence[Case], *, in_c: bool = True) -> dict[str, str]:
    """Return for each case "equal", "refused: ..." or "wrong: ...". Unless `in_c`, only tflite-micro runs them."""
    found: dict[str, str] = {}
    accepted: list[tuple[Case, Graph, Program]] = []
    for number, case in enumerate(chosen):
        try:
            graph = read_graph(case.model.SerializeToString(), Path("case.onnx"))
            accepted.append((case, graph, compile_graph(graph, Settings(f"case_{number}"))))
        except ModelError as error:
            found[case.name] = f"refused: {error.what}"
    inputs = [
        [
            from_file_layout(values, tensor).astype(tensor.dtype.numpy)
            for values, tensor in zip(case.inputs, graph.inputs, strict=True)
        ]
        for case, graph, _ in accepted
    ]
    answers = oracle.run_many([(write(graph), [given]) for (_, graph, _), given in zip(accepted, inputs, strict=True)])
    if not in_c:
        for (case, graph, _), answer in zip(accepted, answers, strict=True):
            assert isinstance(answer, oracle.Answer), f"{case.name}: {answer}"
            found[case.name] = _verdict(case, graph, answer.outputs[0], answer)
        return found
    models = host.build([program for _, _, program in accepted], _FLAGS)
    for (case, graph, _), model, given, answer in zip(accepted, models, inputs, answers, strict=True):
        found[case.name] = _verdict(case, graph, model.invoke(given), answer)
    return found


def _verdict(case: Case, graph: Graph, ours: list[Array], answer: oracle.Answer | oracle.OracleError) -> str:
    for mine, tensor, expected in zip(ours, graph.outputs, case.outputs, strict=True):
        values = to_file_layout(mine, tensor)
        tolerance = 1e-5 if tensor.quantization is None else 1  # TensorFlow Lite rounds halves away from zero
        if values.shape != expected.shape or not np.allclose(values, expected, 1e-3, tolerance, equal_nan=True):
            return "wrong: it differs from the standard"
    if isinstance(answer, oracle.OracleError):
        return f"wrong: {answer}"
    if not all(
        np.array_equal(p.ravel(), q.ravel(), equal_nan=True) for p, q in zip(ours, answer.outputs[0], strict=True)
    ):
        return "wrong: it differs from tflite-micro"
    return "equal"


if __name__ == "__main__":
    results = outcomes(cases())
    for name, outcome in results.items():
        if outcome != "equal":
            print(name, outcome)
    print(Counter(outcome.partition(":")[0] for name, outcome in results.items() if "/" not in name))
