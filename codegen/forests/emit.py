"""Write a forest as C11: one header, one source that needs no other file."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import numpy as np

from gossamer.codegen.emit import comment, decimal
from gossamer.codegen.forests.adding import write_adding
from gossamer.codegen.forests.c_text import CTYPES, on_chip, small, string
from gossamer.codegen.forests.program import ForestProgram, Layout
from gossamer.codegen.forests.splits import Input
from gossamer.codegen.forests.tally import write_tally
from gossamer.codegen.forests.trees import Forest, Link
from gossamer.codegen.forests.walks import write_rare_walks, write_walks
from gossamer.codegen.forests.xtensa.many import write_many
from gossamer.codegen.forests.xtensa.two import write_two
from gossamer.codegen.program import Target
from gossamer.util.formats import GENERATED_BANNER


def emit_forest(program: ForestProgram) -> dict[str, str]:
    """Return file name -> text: `<name>.h` and `<name>.c`."""
    name = program.settings.name
    return {
        f"{name}.h": "\n".join(_header(program)) + "\n",
        f"{name}.c": "\n".join(_source(program)) + "\n",
    }


def _front_matter(program: ForestProgram) -> Iterator[str]:
    file, settings = comment(Path(program.file).name), program.settings
    yield GENERATED_BANNER
    yield f"   Model: {file}, {comment(program.forest.kind)} of {len(program.forest.trees)} trees"
    option = "" if settings.input is Input.FLOAT32 else f" --input {settings.input}"
    option += "" if settings.layout is Layout.AUTO else f" --layout {settings.layout}"
    option += "" if settings.target is Target.PORTABLE else f" --target {settings.target}"
    option += " --votes" if settings.votes else ""
    yield f"   Command: gossamer codegen {file} -o DIR --name {settings.name}{option} */"


# --- header -----------------------------------------------------------------------------------------------------------


def _header(program: ForestProgram) -> Iterator[str]:
    forest, name = program.forest, program.settings.name
    upper = name.upper()
    yield from _front_matter(program)
    yield f"#ifndef {upper}_H"
    yield f"#define {upper}_H"
    yield ""
    yield "#include <stdint.h>"
    yield ""
    yield f"#define {upper}_FEATURES {forest.features}u"
    if forest.classes:
        yield f"#define {upper}_CLASSES {forest.classes}u"
    yield f"#define {upper}_TREES {len(forest.trees)}u"
    yield f"#define {upper}_CONSTANT_BYTES {program.flash_bytes}u"
    yield ""
    yield "#ifdef __cplusplus"
    yield 'extern "C" {'
    yield "#endif"
    yield ""
    labels = _labels(program)
    if labels:
        yield "/* What the library calls the classes. */"
        yield f"extern {labels[0]};"
        yield ""
    for about, prototype in _functions(program):
        yield f"/* {about} */"
        yield f"{prototype};"
        yield ""
    yield "#ifdef __cplusplus"
    yield "}"
    yield "#endif"
    yield ""
    yield "#endif"


def _functions(program: ForestProgram) -> list[tuple[str, str]]:
    """List the functions: what they do, and how they are declared."""
    forest, name = program.forest, program.settings.name
    given = f"const {CTYPES[program.settings.input]} x[{forest.features}]"
    missing = "; NaN is a missing value" if program.settings.input is Input.FLOAT32 else ""
    if not forest.classes:
        return [(f"Return the prediction for one sample{missing}.", f"float {name}_predict({given})")]
    found = [(f"Return the class of one sample, 0 to {forest.classes - 1}{missing}.", f"int {name}_predict({given})")]
    share = "share of the trees that vote for" if program.settings.votes else "probability of"
    found.append((f"Write the {share} each class.", f"void {name}_proba({given}, float out[{forest.classes}])"))
    if forest.link is not Link.MEAN:
        about = "Write the sums of the trees, before they become probabilities."
        found.append((about, f"void {name}_margins({given}, float out[{forest.outputs}])"))
    return found


def _labels(program: ForestProgram) -> tuple[str, str] | None:
    """Return the declaration of the classes' names and its values; None where they are 0, 1, ..."""
    forest = program.forest
    if forest.labels is None:
        return None
    labels = np.asarray(forest.labels)
    if labels.dtype.kind in "iub" or (labels.dtype.kind == "f" and (labels == np.rint(labels)).all()):
        if np.array_equal(labels, np.arange(len(labels))):
            return None
        ctype, values = "int64_t", [str(int(label)) for label in labels]
        if all(-(2**31) < label < 2**31 for label in labels):
            ctype = "int32_t"
    else:
        ctype, values = "char *const", [string(str(label)) for label in labels]
    return f"const {ctype} {program.settings.name}_labels[{len(labels)}]", ", ".join(values)


# --- source -----------------------------------------------------------------------------------------------------------


def _source(program: ForestProgram) -> Iterator[str]:
    yield from _front_matter(program)
    yield f'#include "{program.settings.name}.h"'
    yield ""
    has_infinity = any(np.isinf(slot.thresholds).any() for slot in program.splits.slots)
    if program.forest.link in (Link.EXP, Link.SIGMOID, Link.SOFTMAX) or has_infinity:
        yield "#include <math.h>"
    yield "#include <string.h>"
    yield ""
    labels = _labels(program)
    if labels:
        yield f"{labels[0]} = {{{labels[1]}}};"
        yield ""
    if program.paths:
        write = write_many if program.sums.class_bits else write_two
        yield from on_chip(write(program.paths, program.sums), _trees(program))
    else:
        yield from _trees(program)
    yield from _answers(program)


def _trees(program: ForestProgram) -> Iterator[str]:
    if program.laid:
        yield from write_walks(program.laid, program.splits)
    if program.mixed:
        yield from write_rare_walks(program.mixed, program.settings.input)
    yield from write_adding(program)


def _slope(forest: Forest) -> str:
    return f"{decimal(np.float32(forest.slope))} * " if forest.slope != 1 else ""


def _prediction(program: ForestProgram, unit: str) -> Iterator[str]:
    forest = program.forest
    if not forest.classes:
        value = f"(float)add_up(x) * {unit}"
        if forest.link is Link.SIGMOID:
            value = f"1.0f / (1.0f + expf(-{_slope(forest)}({value})))"
        yield f"    return {f'expf({value})' if forest.link is Link.EXP else value};"
        return
    if forest.outputs == 1:
        yield f"    return add_up(x, 1) >{'=' if forest.zero_is_second else ''} 0;"
        return
    yield f"    int32_t sums[{forest.outputs}];"
    if program.has_tally:
        yield "    const int rough = tally(x), winner = rough >= 0 ? rough : add_up(x, sums, 1);"
    else:
        yield "    const int winner = add_up(x, sums, 1);"
    yield "    if (winner >= 0) {"
    yield "        return winner;"
    yield "    }"
    yield "    int best = 0;"
    yield f"    for (int i = 1; i < {forest.outputs}; ++i) {{"
    yield "        best = sums[i] > sums[best] ? i : best;"
    yield "    }"
    yield "    return best;"


def _answers(program: ForestProgram) -> Iterator[str]:
    """Write the public functions."""
    forest, name = program.forest, program.settings.name
    prototypes = [prototype for _, prototype in _functions(program)]
    trees = len(forest.trees) if forest.link is Link.MEAN else 1
    unit = decimal(np.float32(1 / program.sums.scale / trees))
    outputs, classes = forest.outputs, forest.classes
    predict = [prototypes[0], "{", *_prediction(program, unit), "}"]
    yield from small([*write_tally(program.sums, program.splits), *predict]) if program.has_tally else predict
    if not classes:
        return
    yield ""
    if forest.link is Link.MEAN:
        yield prototypes[1]
        yield "{"
        if outputs == 1:
            half = decimal(np.float32(0.5 / program.sums.scale / trees))
            yield f"    out[1] = 0.5f + (float)add_up(x, 0) * {half};"
            yield "    out[0] = 1.0f - out[1];"
        else:
            yield f"    int32_t sums[{outputs}];"
            yield "    add_up(x, sums, 0);"
            yield f"    for (int i = 0; i < {outputs}; ++i) {{"
            yield f"        out[i] = (float)sums[i] * {unit};"
            yield "    }"
        yield "}"
        return
    yield prototypes[2]
    yield "{"
    if outputs == 1:
        yield f"    out[0] = (float)add_up(x, 0) * {unit};"
    else:
        yield f"    int32_t sums[{outputs}];"
        yield "    add_up(x, sums, 0);"
        yield f"    for (int i = 0; i < {outputs}; ++i) {{"
        yield f"        out[i] = (float)sums[i] * {unit};"
        yield "    }"
    yield "}"
    yield ""
    yield prototypes[1]
    yield "{"
    if outputs == 1:
        yield "    float margin;"
        yield f"    {name}_margins(x, &margin);"
        yield f"    out[1] = 1.0f / (1.0f + expf(-{_slope(forest)}margin));"
        yield "    out[0] = 1.0f - out[1];"
    else:
        yield "    float most, sum = 0.0f;"
        yield f"    {name}_margins(x, out);"
        yield "    most = out[0];"
        yield f"    for (int i = 1; i < {outputs}; ++i) {{"
        yield "        most = out[i] > most ? out[i] : most;"
        yield "    }"
        yield f"    for (int i = 0; i < {outputs}; ++i) {{"
        yield "        out[i] = expf(out[i] - most);"
        yield "        sum += out[i];"
        yield "    }"
        yield f"    for (int i = 0; i < {outputs}; ++i) {{"
        yield "        out[i] /= sum;"
        yield "    }"
    yield "}"
