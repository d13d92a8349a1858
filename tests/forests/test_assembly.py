"""The assembly of forests for the ESP32-S3, translated into C instruction by instruction, against scikit-learn."""

from __future__ import annotations

import re
from collections.abc import Iterator

import numpy as np
import pytest
from sklearn import ensemble

from gossamer.codegen.forests import check
from gossamer.codegen.forests.emit import emit_forest
from gossamer.codegen.forests.program import ForestProgram, Layout
from gossamer.codegen.forests.splits import Input
from tests.forests.test_forests import DIGITS, compiled

RELATIONS = {"eq": "==", "lt": "<", "ge": ">="}
IN_C = {
    **dict.fromkeys(("add", "addi", "addmi"), "{0} = {1} + {2}"),
    **{f"b{name}{i}": f"if ({{0}} {sign} {{1}}) goto {{2}}" for name, sign in RELATIONS.items() for i in ("", "i")},
    **{f"b{name}z": f"if ({{0}} {sign} 0) goto {{1}}" for name, sign in RELATIONS.items()},
    "addx2": "{0} = 2 * {1} + {2}",
    "addx4": "{0} = 4 * {1} + {2}",
    "sub": "{0} = {1} - {2}",
    "movi": "{0} = {1}",
    "slli": "{0} = {1} << {2}",
    "sext": "{0} = (int8_t){1}",
    "extui": "{0} = {1} >> {2} & ((1 << {3}) - 1)",
    "l8ui": "{0} = *(uint8_t *)({1} + {2})",
    "l16si": "{0} = *(int16_t *)({1} + {2})",
    "l32i": "{0} = *(int32_t *)({1} + {2})",
    "s32i": "*(int32_t *)({1} + {2}) = {0}",
    "j": "goto {0}",
    "_call0": "link = &&after{at}; goto {0}; after{at}:",
    "ret": "goto *link",
}
# The list of mixed leaves holds pointers, which are wider here.
WIDER = {"s32i r_n, r_next, 0": "*(intptr_t *)r_next = r_n", "addi r_next, r_next, 4": "r_next += sizeof(intptr_t)"}


def statements(lines: list[str]) -> Iterator[str]:
    """Translate the instructions. A label that is a number is named after its line."""
    numbered = [(at, line.partition(":")[0]) for at, line in enumerate(lines) if line[0].isdigit()]
    for at, line in enumerate(lines):
        label, _, instruction = (part.strip() for part in line.rpartition(":"))
        if label:
            yield f"line{at}:" if label.isdigit() else f"{label}:"
        if near := re.search(r" (\d+)([bf])$", instruction):
            places = [place for place, name in numbered if name == near[1] and (place > at) == (near[2] == "f")]
            instruction = f"{instruction[: near.start()]} line{places[0 if near[2] == 'f' else -1]}"
        if instruction and not instruction.startswith(".balign"):
            name, *operands = instruction.replace(",", "").split()
            yield WIDER.get(instruction) or IN_C[name].format(*operands, at=at)


def translated(program: ForestProgram) -> dict[str, str]:
    def in_c(found: re.Match[str]) -> str:
        text = re.sub(r"#ifndef __XTENSA_CALL0_ABI__\n.*\n#endif\n", "", found[0])
        lines = re.findall(r'"(.*)\\n"', re.sub(r"%\[(\w+)\]", r"r_\1", text).replace(".L", "L").replace("%=", ""))
        operands = re.findall(r'\[(\w+)\] "([+=]?)&?r"\((.*?)\)(?=,\s+\[|\n)', text)
        before = [f"intptr_t r_{name} = (intptr_t)({0 if use == '=' else value})" for name, use, value in operands]
        after = [f"{value} = (__typeof__({value}))r_{name}" for name, use, value in operands if use]
        return ";\n".join(["{ void *link", *before, *statements(lines), *after, "}"])

    files = emit_forest(program)
    text = re.sub(r"#if defined __XTENSA__ .*\\\n.*", "#if 1", files["model.c"])
    text, count = re.subn(r'__asm__ volatile\(.*?"memory"\);', in_c, text, flags=re.DOTALL)
    assert count == 1
    return files | {"model.c": text}


@pytest.mark.parametrize(
    ("classes", "input_", "layout", "options"),
    [
        (2, Input.INT16, Layout.AUTO, {"max_depth": 7}),
        (3, Input.INT8, Layout.AUTO, {"max_depth": 6, "class_weight": "balanced_subsample"}),
        (10, Input.UINT8, Layout.TABLE, {"max_depth": 8}),
    ],
)
def test_shares_and_classes(
    classes: int, input_: Input, layout: Layout, options: dict[str, object], monkeypatch: pytest.MonkeyPatch
) -> None:
    limits = np.iinfo(input_.value)
    x, y = DIGITS[0] * ((limits.max - limits.min) // 16) + limits.min, DIGITS[1] % classes
    model = ensemble.RandomForestClassifier(6, random_state=0, **options).fit(x[:600], y[:600])
    program = compiled(model, name="model", input=input_, layout=layout, target="esp32s3")
    x = np.concatenate([x, check.draw_features(program, 300)])
    monkeypatch.setattr(check, "emit_forest", translated)
    ours, theirs = check.run_forest(program, x), model.predict_proba(x)
    assert np.abs(ours.numbers - theirs).max() < 3e-7
    assert (theirs.max(axis=1) - theirs[np.arange(len(x)), ours.classes]).max() < 1e-7
