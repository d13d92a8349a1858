"""Read the variables of a .tflite file: what a model keeps between invocations, as `tf.Variable` makes it.

VAR_HANDLE names a variable, READ_VARIABLE and ASSIGN_VARIABLE copy it, and CALL_ONCE runs a subgraph that sets all of
them at the start. None of these computes anything: from here on a variable is two tensors, before and after.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import numpy as np
import tflite

from gossamer.codegen.formats.read_tensor import read_tensor
from gossamer.codegen.formats.vectors import FileError, Vectors
from gossamer.codegen.ir import Operator, ReshapeOptions, Tensor, Variable, shape_text

_LINKS_MOST: Final = 2
_OPERATOR_BYTES: Final = 16  # that one takes in a file at least
_Key = tuple[str, str]


class Variables:
    """Follow the variables of a model from operator to operator."""

    def __init__(self, model: Any, kinds: list[str], vectors: Vectors, tensor: Callable[[int], Tensor]) -> None:
        """`tensor` returns a tensor of the main subgraph by its number."""
        self.model, self.kinds, self.vectors, self.tensor = model, kinds, vectors, tensor
        self._subgraphs: set[int] = set()  # that were called
        self._initial: dict[_Key, Tensor] = {}
        self._handles: dict[int, _Key] = {}
        self._first: dict[_Key, Tensor] = {}  # what the first reading gave, of variables not assigned before it
        self._now: dict[_Key, Tensor] = {}
        self._known: set[int] = set()  # tensors that have a value by now

    def called(self, subgraph: Any) -> set[int]:
        """Return the numbers of the subgraphs that CALL_ONCE names."""
        found = set()
        for number in range(subgraph.OperatorsLength()):
            operator = subgraph.Operators(number)
            if operator.OpcodeIndex() < len(self.kinds) and self.kinds[operator.OpcodeIndex()] == "CALL_ONCE":
                found.add(self._options(operator, "CallOnceOptions").InitSubgraphIndex())
        return found

    def knows(self, tensors: list[Tensor]) -> None:
        """Note tensors that have a value from now on: inputs, and what operators wrote."""
        self._known.update(map(id, tensors))

    def follow(self, kind: str, table: Any) -> Operator | None:
        """Take in one operator of `ir.VARIABLE_KINDS`; return what is left to compute. Raises FileError."""
        inputs, outputs = self._links(table)
        if kind == "CALL_ONCE":
            self._call(self._options(table, "CallOnceOptions").InitSubgraphIndex())
        elif kind == "VAR_HANDLE":
            self._handle(table, inputs, outputs, self._handles)
        elif kind == "READ_VARIABLE":
            return self._read(inputs, outputs)
        else:
            key, value = self._assigned(inputs, outputs, self._handles, self.tensor)
            if value.data is None and id(value) not in self._known:
                raise FileError(f"tensor {value.index} ({value.name}) is read before anything writes it")
            self._now[key] = value
        return None

    def found(self) -> list[Variable]:
        """Return the variables that are read before they are assigned; what is never assigned becomes a constant."""
        variables = []
        for key, before in self._first.items():
            name, after = "/".join(filter(None, key)), self._now[key]
            initial = self._initial.get(key)
            if initial is None or initial.data is None:
                raise FileError(
                    f"the variable {name} has no initial value", "initialise it and convert the model again"
                )
            for tensor in (initial, after):
                if (tensor.dtype, tensor.shape) != (before.dtype, before.shape):
                    raise FileError(
                        f"the variable {name} is read as {before.dtype.value} of {shape_text(before.shape)}, "
                        f"and assigned {tensor.dtype.value} of {shape_text(tensor.shape)}"
                    )
            if after is before:
                before.data = initial.data
            else:
                variables.append(Variable(name, before, after, np.ascontiguousarray(initial.data)))
        return variables

    def _read(self, inputs: list[int], outputs: list[int]) -> Operator | None:
        key = self._key(inputs, self._handles)
        if len(outputs) != 1:
            raise FileError(f"it has {len(outputs)} outputs, not one")
        value = self.tensor(outputs[0])
        if value.data is not None or id(value) in self._known:
            raise FileError(f"tensor {value.index} ({value.name}) is written although it has a value")
        self._known.add(id(value))
        if key in self._now:
            return Operator("RESHAPE", [self._now[key]], [value], ReshapeOptions(value.shape))
        self._first[key] = self._now[key] = value
        return None

    def _call(self, number: int) -> None:
        """Run the subgraph that sets variables: constants, and nothing else."""
        if self._now:
            raise FileError("it sets variables that were used before", "set them where the model is made")
        if not 1 <= number < self.model.SubgraphsLength() or number in self._subgraphs:
            raise FileError(f"it calls subgraph {number}, which does not exist or was called before")
        self._subgraphs.add(number)
        subgraph = self.model.Subgraphs(number)
        handles: dict[int, _Key] = {}

        def constant(index: int) -> Tensor:
            if not 0 <= index < subgraph.TensorsLength():
                raise FileError(f"tensor {index} of subgraph {number} does not exist")
            found = read_tensor(subgraph.Tensors(index), index, self.model, self.vectors)
            if found.data is None:
                raise FileError(f"it sets a variable to tensor {index} of subgraph {number}, which is not a constant")
            return found

        for place in range(subgraph.OperatorsLength()):
            self.vectors.spend(_OPERATOR_BYTES)
            table = subgraph.Operators(place)
            code = table.OpcodeIndex()
            kind = self.kinds[code] if code < len(self.kinds) else f"code {code}"
            if kind not in ("VAR_HANDLE", "ASSIGN_VARIABLE"):
                raise FileError(
                    f"it calls subgraph {number}, which does more than set variables: {kind}",
                    "initialise variables with constants",
                )
            inputs, outputs = self._links(table)
            if kind == "VAR_HANDLE":
                self._handle(table, inputs, outputs, handles)
            else:
                key, value = self._assigned(inputs, outputs, handles, constant)
                self._initial[key] = value

    def _handle(self, table: Any, inputs: list[int], outputs: list[int], handles: dict[int, _Key]) -> None:
        if inputs or len(outputs) != 1:
            raise FileError(f"it has {len(inputs)} inputs and {len(outputs)} outputs, not 0 and 1")
        options = self._options(table, "VarHandleOptions")
        container, name = (
            self.vectors.text(text, "the name of a variable") for text in (options.Container(), options.SharedName())
        )
        handles[outputs[0]] = container, name

    def _assigned(
        self, inputs: list[int], outputs: list[int], handles: dict[int, _Key], tensor: Callable[[int], Tensor]
    ) -> tuple[_Key, Tensor]:
        key = self._key(inputs[:1], handles)
        if len(inputs) != 2 or outputs:
            raise FileError(f"it has {len(inputs)} inputs and {len(outputs)} outputs, not 2 and 0")
        return key, tensor(inputs[1])

    def _key(self, inputs: list[int], handles: dict[int, _Key]) -> _Key:
        if len(inputs) != 1 or inputs[0] not in handles:
            raise FileError(f"its inputs {inputs} do not begin with a variable")
        return handles[inputs[0]]

    def _links(self, table: Any) -> tuple[list[int], list[int]]:
        inputs, outputs = (self.vectors.numbers(table, member, _LINKS_MOST) for member in ("Inputs", "Outputs"))
        return inputs, outputs

    def _options(self, operator: Any, name: str) -> Any:
        union = operator.BuiltinOptions()
        if operator.BuiltinOptionsType() != getattr(tflite.BuiltinOptions, name) or union is None:
            raise FileError(f"its options are number {operator.BuiltinOptionsType()}, not {name}")
        table = getattr(tflite, name)()
        table.Init(union.Bytes, union.Pos)
        return table
