"""Write NAME_io.h, whose functions convert between real numbers and a model's inputs and outputs.

They are in a header of their own, so that they change neither the names in NAME.h nor a weights file's fingerprint.
"""

from __future__ import annotations

import math
from collections.abc import Iterator

import numpy as np

from gossamer.codegen import literals
from gossamer.codegen.emit import ctype, decimal, named_ends
from gossamer.codegen.ir import DType, Tensor
from gossamer.codegen.labels import Classes
from gossamer.codegen.program import Program
from gossamer.util.formats import GENERATED_BANNER


def conversions(program: Program, classes: Classes | None = None) -> dict[str, bytes]:
    """Return the header by its file name."""
    name = program.settings.name
    inputs, outputs = named_ends(program.graph)
    lines = [
        GENERATED_BANNER,
        "   Converts inputs and outputs from and to real numbers. There is no further file to compile. */",
        f"#ifndef {name.upper()}_IO_H",
        f"#define {name.upper()}_IO_H",
        "",
        "#include <stddef.h>",
        "",
        f'#include "{name}.h"',
        "",
        *(f"typedef {ctype(tensor)} {name}_{end}_t;" for end, tensor in (inputs | outputs).items()),
    ]
    if program.layout.state_bytes:
        lines += ["", f"#define {name.upper()}_HAS_STATE 1 /* Call {name}_reset before each separate window. */"]
    if any(tensor.dtype is not DType.FLOAT32 for tensor in inputs.values()):
        lines += _rounding(name)
    for end, tensor in inputs.items():
        lines += _setter(name, end, tensor)
    for end, tensor in outputs.items():
        lines += _getter(name, end, tensor)
    if classes is not None and classes.output is not None:
        lines += _class_finder(name, list(outputs)[classes.output], classes)
    if classes is not None and classes.labels:
        lines += _label_finder(name, classes.labels)
    return {f"{name}_io.h": "\n".join([*lines, "", "#endif", ""]).encode()}


def _rounding(name: str) -> Iterator[str]:
    yield ""
    yield "/* Round halves away from zero, as TensorFlow Lite does, and clamp. NaN becomes 0. */"
    yield f"static inline int32_t {name}_round(float value, int32_t least, int32_t most)"
    yield "{"
    yield "    if (!(value > (float)least && value < (float)most)) {"
    yield "        return value <= (float)least ? least : value >= (float)most ? most : 0;"
    yield "    }"
    yield "    const int32_t whole = (int32_t)value;"
    yield "    const float rest = value - (float)whole;"
    yield "    return whole + (rest >= 0.5f) - (rest <= -0.5f);"
    yield "}"


def _setter(name: str, end: str, tensor: Tensor) -> Iterator[str]:
    element = f"{name}_{end}_t"
    clamped = "" if tensor.dtype is DType.FLOAT32 else "; a value outside the input's range is clamped"
    yield ""
    yield f"/* Store a real number as an element of the input{clamped}. */"
    yield f"static inline void {name}_set_{end}({element} *in, size_t index, float value)"
    yield "{"
    if tensor.dtype is DType.FLOAT32:
        yield "    in[index] = value;"
    elif tensor.quantization is None:
        least, most = _limits(tensor)
        yield f"    in[index] = ({element}){name}_round(value, {least}, {most});"
    else:
        least, most = _limits(tensor)
        yield from _scaling(f"{name}_{end}".upper(), tensor)
        yield f"    const int32_t steps = {name}_round(value / scale, {least} - zero_point, {most} - zero_point);"
        yield f"    in[index] = ({element})(steps + zero_point);"
    yield "}"


def _limits(tensor: Tensor) -> tuple[int, int]:
    """Return the range of an integer input, as far as an int32 holds it."""
    if tensor.dtype is DType.BOOL:
        return 0, 1
    limits, most = np.iinfo(tensor.dtype.numpy), np.iinfo(np.int32).max
    return max(int(limits.min), -most), min(int(limits.max), most)


def _getter(name: str, end: str, tensor: Tensor) -> Iterator[str]:
    yield ""
    yield "/* Return an element of the output as a real number. */"
    yield f"static inline float {name}_get_{end}(const {name}_{end}_t *out, size_t index)"
    yield "{"
    if tensor.dtype is DType.FLOAT32:
        yield "    return out[index];"
    elif tensor.quantization is None:
        yield "    return (float)out[index];"
    else:
        yield from _scaling(f"{name}_{end}".upper(), tensor)
        yield "    return (float)(out[index] - zero_point) * scale;"
    yield "}"


def _scaling(macro: str, tensor: Tensor) -> Iterator[str]:
    """Define `scale` and `zero_point` for the element at `index`."""
    quantization = tensor.quantization
    assert quantization is not None
    if quantization.is_per_tensor:
        yield f"    const float scale = {macro}_SCALE;"
        yield f"    const int32_t zero_point = {macro}_ZERO_POINT;"
        return
    tables = (
        ("float scales", map(decimal, quantization.scales)),
        ("int32_t zero_points", map(str, quantization.zero_points)),
    )
    for declaration, values in tables:
        yield f"    static const {declaration}[] = {{"
        yield from (f"    {line}" for line in literals.wrapped(list(values)))
        yield "    };"
    stride = math.prod(tensor.shape[quantization.axis + 1 :])
    place = "index" if stride == 1 else f"index / {stride}u"
    yield f"    const size_t channel = {place} % {len(quantization.scales)}u;"
    yield "    const float scale = scales[channel];"
    yield "    const int32_t zero_point = zero_points[channel];"


def _class_finder(name: str, end: str, classes: Classes) -> Iterator[str]:
    getter = f"{name}_get_{end}"
    yield ""
    if classes.is_index:
        yield "/* Return the class that the model has chosen. The output holds its number, not scores. */"
    elif classes.threshold is not None:
        yield f"/* Return class 1 if the only output is above {classes.threshold:g}, and else class 0. */"
    else:
        yield f"/* Return the class with the highest of the {classes.count} scores that begin at `out`. */"
    yield f"static inline size_t {name}_class(const {name}_{end}_t *out)"
    yield "{"
    if classes.is_index:
        yield f"    return (size_t)(int32_t){getter}(out, 0);"
    elif classes.threshold is not None:
        yield f"    return {getter}(out, 0) > {decimal(np.float32(classes.threshold))};"
    else:
        yield "    size_t best = 0;"
        yield f"    for (size_t index = 1; index < {classes.count}u; ++index) {{"
        yield f"        best = {getter}(out, index) > {getter}(out, best) ? index : best;"
        yield "    }"
        yield "    return best;"
    yield "}"


def _label_finder(name: str, labels: tuple[str, ...]) -> Iterator[str]:
    yield ""
    yield f"#define {name.upper()}_LABEL_COUNT {len(labels)}u"
    yield ""
    yield '/* Return the name of a class in UTF-8, or "" if there is no such class. */'
    yield f"static inline const char *{name}_label(size_t number)"
    yield "{"
    yield "    static const char *const labels[] = {"
    yield from (f"        {literals.c_string(label)}," for label in labels)
    yield "    };"
    yield f'    return number < {name.upper()}_LABEL_COUNT ? labels[number] : "";'
    yield "}"
