"""Run layers and small models for the ESP32-S3's vector unit, many in one program, against tflite-micro."""

from __future__ import annotations

import re
import tempfile
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np

from gossamer.codegen.emit import emit
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import Array, Graph
from gossamer.codegen.kernels import sources_of
from gossamer.codegen.program import Program, Settings, Target, compile_graph
from gossamer.twin_emu.checks.inference import run_sources
from tests.tflite.agree import describe
from tests.tflite.single import random_inputs

HERE = Path(__file__).parent
INPUTS = 3
MODELLED = False  # whether programs run on the cycle model instead of QEMU; conftest.py sets it


def windowed(text: str) -> str:
    """Assemble routines as for ESP-IDF; behind their names stands what calls such functions from our code."""
    names = re.findall(r"\.global (\w+)", text)
    text = re.sub(r'^( *"|)(\w+):', r"\1\2_windowed:", text, flags=re.MULTILINE)
    text = text.replace("entry a1, 96;", ".byte 0x36, 0xc1, 0;").replace("; retw", "; .byte 0x90, 0, 0")
    stubs = "".join(f".align 4; {name}: movi a9, {name}_windowed; j gs_call_windowed; " for name in names)
    text = text.replace(".popsection", f"{stubs}.popsection") if "__asm__" in text else f"{text}\n{stubs}\n"
    return f"#undef __XTENSA_CALL0_ABI__\n{text}"


def run_together(programs: Sequence[Program], rows: np.ndarray, offset: int, is_windowed: bool) -> np.ndarray:
    """Run many models, whose inputs follow each other in a row, in one program."""
    calls, place, written, headers = [], 0, 0, []
    for program in programs:
        name = program.settings.name
        headers.append(f'#include "{name}.h"\n')
        arguments = []
        for tensor in program.graph.inputs:
            arguments.append(f"(const void *)(in + {place})")
            place += tensor.bytes
        for tensor in program.graph.outputs:
            arguments.append(f"(void *)(out + {written})")
            written += tensor.bytes
        arena = f"{name}_arena" if program.layout.state_bytes else "arena"
        if program.layout.state_bytes:
            headers.append(f"static _Alignas(16) char {arena}[{program.arena.peak_bytes}], {name}_begun;\n")
            calls.append(f"if (!{name}_begun) {{ {name}_begun = 1; {name}_reset({arena}); }}")
        calls.append(f"{name}_invoke({', '.join(arguments)}, {arena});")
    most = max(program.arena.peak_bytes for program in programs)
    every = "void every(const int8_t *in, int8_t *out, void *arena)"
    invoke = f"{every};\n#define JOB_INVOKE every\n#define JOB_ARENA_BYTES {most + 1}\n"
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        files = {file: text for program in programs for file, text in emit(program).items()}
        files["every.c"] = f"{''.join(headers)}{every};\n{every}\n{{\n(void)arena; {' '.join(calls)}\n}}\n"
        for file, text in files.items():
            (folder / file).write_text(windowed(text) if is_windowed and ".global" in text else text)
        sources = [folder / file for file in files if not file.endswith(".h")] + [HERE / "windowed.S"] * is_windowed
        sources += sources_of({call.kernel for program in programs for call in program.calls})
        root = "every" if MODELLED and not is_windowed else None  # windowed.S uses special registers that it lacks
        return run_sources(folder, sources, invoke, rows, written, offset, modelled_root=root).outputs


def agree(
    graphs: Sequence[Graph],
    offset: int = 0,
    is_windowed: bool = False,
    judged: Sequence[Graph] = (),
    count: int = INPUTS,
    draw: Callable[[Graph], list[list[Array]]] | None = None,
) -> Counter[str]:
    """Fail unless every element is tflite-micro's; return why layers stayed portable, "" for those that did not.

    `judged` are the same models in a form that tflite-micro takes, where it does not take theirs. `draw` gives a
    model its inputs, in place of `count` random ones.
    """
    programs = [
        compile_graph(graph, Settings(f"layer_{number}", target=Target.ESP32S3)) for number, graph in enumerate(graphs)
    ]
    inputs = [draw(graph) if draw else random_inputs(graph, count, seed) for seed, graph in enumerate(graphs)]
    answers = oracle.run_many([(write(graph), sets) for graph, sets in zip(judged or graphs, inputs, strict=True)])
    rows = [
        np.concatenate([x.reshape(-1).view(np.int8) for sets in inputs for x in sets[number]])
        for number in range(len(inputs[0]))
    ]
    found = run_together(programs, np.stack(rows), offset, is_windowed)
    place = 0
    for graph, answer in zip(graphs, answers, strict=True):
        assert isinstance(answer, oracle.Answer), answer
        right = np.stack([np.concatenate([y.reshape(-1).view(np.int8) for y in outputs]) for outputs in answer.outputs])
        mine = found[:, place : place + right.shape[1]]
        place += right.shape[1]
        assert np.array_equal(mine, right), f"{describe(graph)}: {(mine != right).sum()} of {right.size} differ"
    return Counter(choice.reason for program in programs for choice in program.choices)
