"""Write the scaling of a run's features as a C header: the exported model reads scaled features, as the nodes did."""

from __future__ import annotations

from collections.abc import Sequence

from gossamer.codegen import real
from gossamer.experiment import Experiment
from gossamer.formats import GENERATED_BANNER
from gossamer.models import Scaling, feature_names
from gossamer.models.prepare import deal


def scaling_header(name: str, experiment: Experiment, reading: int) -> bytes | None:
    """Return NAME_scaling.h, or None if the data were not scaled. Raises GossamerError."""
    dataset = deal(experiment, reading=reading).dataset
    return None if dataset.scaling is None else header_of(name, dataset.scaling, feature_names(experiment, dataset))


def header_of(name: str, scaling: Scaling, features: Sequence[str]) -> bytes:
    """Return NAME_scaling.h for a scaling; `features` are the names of its columns, if they have any."""
    macro = name.upper()
    lines = [
        f"{GENERATED_BANNER} */",
        f"#ifndef {macro}_SCALING_H",
        f"#define {macro}_SCALING_H",
        "",
        *(["#include <math.h>", ""] if scaling.by_sample else []),
        f'#include "{name}.h"',
        "",
        "/* Scale features in the data's own units as they were scaled for training, and quantize them for",
        f"   {name}_invoke. Both arrays have {macro}_IN_COUNT elements. */",
        f"static inline void {name}_scale_input(const float *features, int8_t *in)",
        "{",
        *(_by_sample(macro) if scaling.by_sample else _by_column(macro, scaling, features)),
        f"        const float above = scaled / {macro}_IN_SCALE + (float){macro}_IN_ZERO_POINT + 128.5f;",
        "        in[i] = (int8_t)((above >= 255.0f ? 255 : above > 0.0f ? (int32_t)above : 0) - 128);",
        "    }",
        "}",
        "",
        "#endif",
    ]
    return "".join(f"{line}\n" for line in lines).encode()


def _by_column(macro: str, scaling: Scaling, features: Sequence[str]) -> list[str]:
    """Return C that opens a loop over the features, and computes `scaled` from a table."""
    notes = [f" /* {feature.replace('*', '_')} */" for feature in features] or [""] * len(scaling.shift)
    rows = zip(scaling.shift.tolist(), scaling.divisor.tolist(), notes, strict=True)
    return [
        f"    static const float shift_and_divisor[{macro}_IN_COUNT][2] = {{",
        *(f"        {{{real(shift)}, {real(divisor)}}},{note}" for shift, divisor, note in rows),
        "    };",
        f"    for (uint32_t i = 0; i < {macro}_IN_COUNT; i++) {{",
        "        const float scaled = (features[i] - shift_and_divisor[i][0]) / shift_and_divisor[i][1];",
    ]


def _by_sample(macro: str) -> list[str]:
    """Return C that opens a loop over the features, and computes `scaled` from their own mean and variance."""
    loop = f"    for (uint32_t i = 0; i < {macro}_IN_COUNT; i++) {{"
    return [
        "    float mean = 0.0f;",
        "    float squares = 0.0f;",
        loop,
        "        const float step = features[i] - mean;",
        "        mean += step / (float)(i + 1);",
        "        squares += step * (features[i] - mean);",
        "    }",
        f"    const float deviation = squares > 0.0f ? sqrtf(squares / (float){macro}_IN_COUNT) : 1.0f;",
        loop,
        "        const float scaled = (features[i] - mean) / deviation;",
    ]
