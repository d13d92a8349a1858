"""Quantize a calibrated model with the types that `--precision` and `--pin` ask for, and say which they are."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Final, NamedTuple

import numpy as np

from gossamer.codegen.arena.limits import INT16_OVER_LIMIT
from gossamer.codegen.ir import SCAN, Array, DType, Graph, ModelError, Operator, OperatorError, ScanOptions, Tensor
from gossamer.codegen.lower.calls import lower
from gossamer.codegen.lower.quantized import EXTREME
from gossamer.codegen.program import Settings, compile_graph
from gossamer.codegen.quantization.arithmetic import MOVES
from gossamer.codegen.quantization.calibration import Calibrated, Precision, Wanted
from gossamer.codegen.quantization.cycles import TYPES, weight_bytes
from gossamer.codegen.quantization.fidelity import EXACT_DB
from gossamer.codegen.quantization.input_scales import with_normalizations
from gossamer.codegen.quantization.pins import neighbours, pinned
from gossamer.codegen.quantization.quantizer import LAYERS, Mix, finer, type_of
from gossamer.codegen.quantization.ranges import read_by_layers
from gossamer.codegen.quantization.search import REAL, Found, Levels, Search
from gossamer.codegen.quantization.verdict import LostAccuracyError

_SHRINKING: Final = 0.75  # of the largest tensors or weights that may be fine, after a mix has exceeded a limit
_UNLIKE: Final = 64  # ratio of two ranges at which the smaller one keeps 8 bits of int16
_RETRIES_DB: Final = (6.0, 6.0, 12.0)  # Each retry asks for so much more than the mix before it has reached.
_RUNS_MOST: Final = 8  # in one line


class Candidate(NamedTuple):
    """Hold a quantized graph, its type in words, and lines that name what is not int8."""

    graph: Graph
    kind: str = "int8"
    lines: tuple[str, ...] = ()


def plain_candidate(calibrated: Calibrated) -> Candidate:
    """Return the graph of `--precision int8`."""
    graph = calibrated.to_int8()
    parts = " and ".join(calibrated.delicate.parts)
    return Candidate(graph, lines=(f"{parts} are finer than int8", *_finer_ends(graph)) if parts else ())


def candidates(calibrated: Calibrated, wanted: Wanted, file: str) -> Iterator[Candidate]:
    """Yield the quantized graph. For `auto`, finer ones follow, in case its C does worse than its simulation.

    The simulation knows nothing of errors that add up, so the last ones raise all that depends on a state, and then
    the whole model. Raises ModelError.
    """
    if wanted.precision is Precision.INT8 and not wanted.pins:
        yield plain_candidate(calibrated)
        return
    mixes = _Mixes(calibrated, wanted)
    if wanted.precision is not Precision.AUTO:
        yield mixes.candidate(np.clip(TYPES.index(DType(wanted.precision)), mixes.least, mixes.most))
        return
    search = Search(calibrated.graph, lambda levels: calibrated.probe_tasks(mixes.graph(levels), wanted.goal_db))
    goal_db = wanted.goal_db
    for more_db in (*_RETRIES_DB, 0):
        found, notes = _within_limits(mixes, search, goal_db, wanted, file)
        yield mixes.candidate(found.levels, notes)
        if not goal_db <= found.fidelity.score_db < EXACT_DB:
            break
        goal_db = found.fidelity.score_db + more_db
    levels = found.levels
    is_stateful = _depend_on_states(calibrated.graph)
    for least in (is_stateful * (REAL - 1), is_stateful * REAL, REAL):
        floors = np.minimum(least, mixes.most)
        coarser, levels = levels, np.maximum(levels, floors)
        if (levels != coarser).any() and not mixes.excess(levels, wanted.limits, file):
            yield mixes.candidate(levels)


def _depend_on_states(graph: Graph) -> Array:
    """Tell for each operator whether a state reaches it."""
    reached = {graph.inputs[before] for before, _ in graph.states}
    for operator in graph.operators:
        reached.update(operator.outputs if reached.intersection(operator.inputs) else ())
    return np.array([operator.output in reached for operator in graph.operators])


class _Mixes:
    """Make the graphs of a model's mixes; `least` and `most` are the levels that the pins leave to each operator."""

    def __init__(self, calibrated: Calibrated, wanted: Wanted) -> None:
        self.calibrated, self.operators = calibrated, calibrated.graph.operators
        self._pinned = pinned(calibrated.graph, wanted.pins)
        self._keeps_int8 = wanted.precision is Precision.INT8
        near = neighbours(calibrated.graph, [one for one, dtype in self._pinned.items() if dtype is not DType.INT8])
        delicate = calibrated.delicate
        self._in_steps = {  # A recurrent layer that is pinned at int8 has an int8 cell, too.
            tensor: delicate.types[tensor]
            for scan in self.operators
            if isinstance(scan.options, ScanOptions) and self._pinned.get(scan.output) is not DType.INT8
            for tensor in scan.options.body.tensors()
            if tensor in delicate.types
        }
        bounds = []
        for operator in self.operators:
            dtype = self._pinned.get(operator.output)
            least = max(int(operator.output in near), TYPES.index(delicate.types.get(operator.output, DType.INT8)))
            bounds.append((TYPES.index(dtype),) * 2 if dtype else (least, REAL))
        self.least, self.most = np.array(bounds).T
        self._unlike = _unlike_results(calibrated) - {*self._pinned} if wanted.precision is Precision.AUTO else set()

    def graph(self, levels: Levels) -> Graph:
        """Return a mix."""
        return self._made(levels)[0]

    def excess(self, levels: Levels, limits: Settings | None, file: str) -> _Excess | None:
        """Return the limit that a mix exceeds, if any. Raises ModelError."""
        return _excess(with_normalizations(self.graph(levels), self.calibrated.normalizations), limits, file)

    def candidate(self, levels: Levels, notes: Sequence[str] = ()) -> Candidate:
        """Return a mix with its description."""
        graph, types = self._made(levels)
        reals = {one: types[one.output] for one in self.operators if one.output.dtype is DType.FLOAT32}
        first, *others = set(reals.values()) or {DType.INT8}
        return Candidate(graph, "mixed types" if others else first.value, (*_described(reals, graph), *notes))

    def _made(self, levels: Levels) -> tuple[Graph, dict[Tensor, DType]]:
        """Return a mix, and the type that each operator computes in, by its output."""
        types = {one.output: type_of(one, TYPES[level]) for one, level in zip(self.operators, levels, strict=True)}
        if any(types[tensor] is not DType.INT8 for tensor in self._unlike):
            types |= self._decoding(types)
        while True:
            graph = self.calibrated.to_int8(Mix(types | self._in_steps, self._ends(types, levels)))
            refused = {one.index for one in graph.operators if _exceeds_int16(one)}
            wide = [one.output for one in self.operators if one.index in refused and types[one.output] is DType.INT16]
            if not wide:
                return graph, types
            types |= dict.fromkeys(wide, DType.FLOAT32)

    def _decoding(self, types: dict[Tensor, DType]) -> dict[Tensor, DType]:
        """Return finer types for what follows the last layers of a model that decodes its results, such as boxes.

        Errors there add little noise, but they move the edges of boxes and lose the order of small scores.
        """
        inner = {*read_by_layers(self.calibrated.graph), *self._pinned}
        tail = [one for one in self.operators if one.kind not in (*LAYERS, SCAN) and one.output not in inner]
        finer = {one.output: type_of(one, DType.INT16) for one in tail if types[one.output] is DType.INT8}
        return finer | dict.fromkeys(self._unlike, DType.FLOAT32)

    def _ends(self, types: dict[Tensor, DType], levels: Levels) -> dict[Tensor, DType]:
        """Give each input the finest type that it is read in, and each output that of its operator."""
        source = self.calibrated.graph
        ends = {
            tensor: types[one.output] for one in self.operators for tensor in one.outputs if tensor in source.outputs
        }
        for operator, level in zip(self.operators, levels, strict=True):
            dtype = DType.INT8 if self._keeps_int8 and not level else types[operator.output]
            for tensor in source.inputs:
                if tensor in operator.inputs:
                    ends[tensor] = self._pinned.get(tensor) or finer(dtype, ends.get(tensor, dtype))
        for before, after in source.states:
            state = source.inputs[before]
            if self._pinned.get(state) is DType.INT8:
                ends[source.outputs[after]] = DType.INT8
            elif state in self.calibrated.delicate.ends:
                ends[state] = finer(ends[state], self.calibrated.delicate.ends[state])
        return ends


def _unlike_results(calibrated: Calibrated) -> set[Tensor]:
    """Return the outputs that join parts of very different ranges, with the tensors that are only moved into them."""
    moves = [operator for operator in calibrated.graph.operators if operator.kind in MOVES]
    last: set[Tensor | None] = {*calibrated.graph.outputs}
    for operator in reversed(moves):
        last.update(operator.inputs if operator.output in last else ())
    found: set[Tensor] = set()
    for operator in moves:
        parts = [calibrated.extremes[one] for one in operator.inputs if one in calibrated.extremes]
        reaches = [max(map(abs, ends)) for ends in parts if operator.kind in ("CONCATENATION", "PACK")]
        is_unlike = bool(reaches) and max(reaches) > _UNLIKE * min(reaches)
        if operator.output in last and (is_unlike or found.intersection(operator.inputs)):
            found.add(operator.output)
    return found


def _exceeds_int16(operator: Operator) -> bool:
    """Tell whether an operator of int16 has scales that are too far apart for tflite-micro's multipliers."""
    if isinstance(operator.options, ScanOptions):
        return any(map(_exceeds_int16, operator.options.body.operators))
    if operator.output.dtype is not DType.INT16:
        return False
    try:
        lower(operator)
    except OperatorError as refused:
        return refused.mend == EXTREME
    return False


def _within_limits(mixes: _Mixes, search: Search, goal_db: float, wanted: Wanted, file: str) -> tuple[Found, list[str]]:
    """Return the fastest mix that keeps the goal, or else the most accurate one that fits the limits, with notes."""

    def excess_of(levels: Levels) -> _Excess | None:
        return mixes.excess(levels, wanted.limits, file)

    most = mixes.most
    found = free = search.best(goal_db, mixes.least, most)
    first = excess = excess_of(found.levels)
    if first and (smallest := excess_of(mixes.least)):
        if first.fits_slowly:
            return free, []
        what = f"no mix of types fits {smallest.option}: the nearest needs {smallest.needed_bytes:,} bytes"
        reached = f"and has a signal-to-noise ratio of {search.measure(mixes.least).fidelity.snr_db:.1f} dB"
        raise ModelError(f"{what} {reached}", file, first.remedy(free))
    while excess:
        levels = found.levels
        while excess:  # compiling costs less than searching
            without_reals = np.clip(levels, None, np.maximum(mixes.least, REAL - 1))
            level = REAL - 1 if excess_of(without_reals) else REAL
            most = _without_largest(mixes, levels, most, level, excess.option)
            levels = np.minimum(levels, most)
            excess = excess_of(levels)
        found = search.best(goal_db, mixes.least, most)
        excess = excess_of(found.levels)
    if found.fidelity.score_db >= goal_db:
        return found, []
    if first is None:
        goal = f"{goal_db:.0f} dB" if found.fidelity.snr_db < goal_db else "the float32 model's result in its task"
        return found, [f"  no mix reaches {goal}{' with these pins' if wanted.pins else ''}"]
    nearest = f"the nearest that fits has a signal-to-noise ratio of {found.fidelity.snr_db:.1f} dB"
    if found.fidelity.snr_db < wanted.least_db:
        if first.fits_slowly:
            return free, []
        what = f"no mix of types keeps the accuracy within {first.option}: {nearest}, below {wanted.least_db:g} dB"
        raise LostAccuracyError(what, file, first.remedy(free))
    return found, [f"  a finer mix exceeds {first.option}: {nearest}; {first.remedy(free)}"]


class _Excess(NamedTuple):
    """Name the option whose limit a mix exceeds, and the least value that would hold."""

    option: str
    needed_bytes: int
    fits_slowly: bool = False  # if its int16 layers do without the vector unit, which is the last resort

    def remedy(self, mix: Found) -> str:
        other = ", and so would --psram" * (self.option == "--ram-limit")
        return f"{self.option} {self.needed_bytes} would allow {mix.fidelity.snr_db:.1f} dB{other}"


def _excess(graph: Graph, limits: Settings | None, file: str) -> _Excess | None:
    """Compile a graph to see whether it exceeds a limit. Raises ModelError."""
    if limits is None or (limits.flash_limit_bytes is None and (limits.ram_limit_bytes is None or limits.psram)):
        return None
    try:
        program = compile_graph(graph, replace(limits, flash_limit_bytes=None), file)
        fits, is_slow = True, any(choice.reason == INT16_OVER_LIMIT for choice in program.choices)
    except ModelError:  # which comes again if the RAM was not its cause
        fits = is_slow = False
    if is_slow or not fits:
        program = compile_graph(graph, replace(limits, flash_limit_bytes=None, ram_limit_bytes=None), file)
        assert program.planner is not None
        copies = program.placement.fast_bytes if limits.fast_bytes else 0
        return _Excess("--ram-limit", program.planner.smallest.arena_bytes + copies, is_slow)
    is_over = limits.flash_limit_bytes is not None and program.flash_bytes > limits.flash_limit_bytes
    return _Excess("--flash-limit", program.flash_bytes) if is_over else None


def _without_largest(mixes: _Mixes, levels: Levels, most: Levels, level: int, option: str) -> Levels:
    """Take a level from all operators that would need nearly as much memory with it as the largest that has it."""
    sizes = np.array([_footprint(one, TYPES[level], in_flash=option == "--flash-limit") for one in mixes.operators])
    largest = sizes[np.minimum(levels, most) >= np.maximum(level, mixes.least + 1)].max(initial=0)
    return np.where(sizes >= largest * _SHRINKING, np.clip(level - 1, mixes.least, most), most)


def _footprint(operator: Operator, wanted: DType, *, in_flash: bool) -> int:
    """Count the bytes of an operator's activations, or those that its constants take beyond int8's."""
    dtype = type_of(operator, wanted)
    if in_flash:
        return weight_bytes(operator, dtype) - weight_bytes(operator, type_of(operator, DType.INT8))
    tensors = {tensor for tensor in (*operator.inputs, *operator.outputs) if tensor and tensor.data is None}
    return sum(tensor.size for tensor in tensors) * dtype.numpy.itemsize


def _described(types: dict[Operator, DType], quantized: Graph) -> Iterator[str]:
    counts = Counter(types.values())
    yield "operators: " + ", ".join(f"{counts[dtype]:,} in {dtype.value}" for dtype in TYPES if counts[dtype])
    runs = [(dtype, [one.index for one in run]) for dtype, run in groupby(types, types.__getitem__)]
    for dtype in TYPES[1:] if len(counts) > 1 else ():
        spans = [f"{run[0]}" + f"-{run[-1]}" * (run[-1] != run[0]) for each, run in runs if each is dtype]
        if spans:
            yield f"  {dtype.value}: {', '.join(spans[:_RUNS_MOST])}{', ...' * (len(spans) > _RUNS_MOST)}"
    yield from _finer_ends(quantized)


def _finer_ends(quantized: Graph) -> Iterator[str]:
    for what, tensors in (("input", quantized.inputs), ("output", quantized.outputs)):
        for number, tensor in enumerate(tensors):
            if tensor.dtype in TYPES[1:]:
                yield f"  {what} {number} is {tensor.dtype.value}"
