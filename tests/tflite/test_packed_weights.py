"""Weights of float16 and sparse weights, as in MediaPipe's models, are unpacked when a file is read."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import flatbuffers
import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DenseOptions, DType, Graph, ModelError, Operator, Tensor
from tests.outside import outside
from tests.tflite.test_read import schema

# This matrix has three blocks of 2 x 2 that are not zero: at block (0, 0), (0, 1) and (1, 1).
MATRIX = [[1, 0, 2, 3], [0, 4, 0, 0], [0, 0, 5, 0], [0, 0, 0, 6.5]]
BLOCKS = [1, 0, 0, 4, 2, 3, 0, 0, 5, 0, 0, 6.5]


def sparsity(columns: list[int]) -> Any:
    found = schema.SparsityParametersT()
    found.traversalOrder = [0, 1, 2, 3]
    found.blockMap = [0, 1]
    found.dimMetadata = [schema.DimensionMetadataT() for _ in range(4)]
    for level in found.dimMetadata:
        level.denseSize = 2
    level = found.dimMetadata[1]
    level.format = schema.DimensionType.SPARSE_CSR
    level.arraySegmentsType = level.arrayIndicesType = schema.SparseIndexVector.Uint8Vector
    level.arraySegments = schema.Uint8VectorT()
    level.arraySegments.values = [0, 2, 3]
    level.arrayIndices = schema.Uint8VectorT()
    level.arrayIndices.values = columns
    return found


def sparse_layer(columns: list[int]) -> bytes:
    """Return a dense layer whose weights are stored in blocks of float16, behind a DEQUANTIZE."""
    x, y = (Tensor(name, (1, 4), DType.FLOAT32) for name in "xy")
    stored = Tensor("stored", (4, 4), DType.FLOAT32, data=np.zeros((4, 4), np.float32))
    weights = Tensor("weights", (4, 4), DType.FLOAT32)
    operators = [
        Operator("DEQUANTIZE", [stored], [weights]),
        Operator("FULLY_CONNECTED", [x, weights, None], [y], DenseOptions()),
    ]
    model = schema.ModelT.InitFromPackedBuf(write(Graph("net", operators, [x], [y])), 0)
    (tensor,) = (one for one in model.subgraphs[0].tensors if one.name == b"stored")
    tensor.type = schema.TensorType.FLOAT16
    tensor.sparsity = sparsity(columns)
    model.buffers[tensor.buffer].data = np.float16(BLOCKS).view(np.uint8)
    builder = flatbuffers.Builder(0)
    builder.Finish(model.Pack(builder), file_identifier=b"TFL3")
    return bytes(builder.Output())


def test_sparse_blocks_of_float16_become_a_matrix_of_float32() -> None:
    (layer,) = parse_model(sparse_layer([0, 1, 1]), "net").operators
    assert layer.constant(1).dtype == np.float32 and layer.constant(1).tolist() == MATRIX


@pytest.mark.parametrize("columns", [[0, 1], [0, 2, 1]])
def test_indices_that_do_not_fit_are_refused(columns: list[int]) -> None:
    with pytest.raises(ModelError, match="sparse indices"):
        parse_model(sparse_layer(columns), "net")


@pytest.mark.long
@pytest.mark.parametrize("name", ["float16", "keras_lstm"])
def test_the_check_runs_the_original_file_in_litert(name: str, tmp_path: Path) -> None:
    pytest.importorskip("ai_edge_litert")
    report = gs.export(outside(f"deploy/inputs/{name}.tflite"), out=tmp_path, check=True, samples=2).report
    assert "equal to tflite-micro" in report
    assert float(re.search(r"from LiteRT: (\S+),", report)[1]) < 1e-5
