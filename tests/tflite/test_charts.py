"""Where the charts of `--plan` draw their parts, in pixels that are worked out by hand."""

from __future__ import annotations

import re
from xml.etree import ElementTree

from gossamer.codegen.arena.buffers import Buffer
from gossamer.codegen.arena.memory import Plan
from gossamer.codegen.inspection.plan_chart import Memory, chart
from gossamer.codegen.quantization import chart as fidelity
from gossamer.codegen.quantization.diagnosis import LayerFidelity

PLACES = ("x", "y", "width", "height", "x1", "x2", "y1", "points", "transform", "viewBox")


def drawn(svg: str, path: str) -> list[list[float]]:
    found = (" ".join(each.get(name, "") for name in PLACES) for each in ElementTree.fromstring(svg).findall(path))
    return [list(map(float, re.findall(r"-?[\d.]+", text))) for text in found]


def test_a_plan_of_memory() -> None:
    """The plot begins at (74, 22), a call is 150 wide, and 100 bytes are 34 high."""
    state, long = Buffer("state", 100, 1, 1, 4, pinned=True), Buffer("b" * 40, 700, 1, 1, 4)
    memory = Memory("RAM", (state, Buffer("a", 200, 0, 0, 4), long), Plan((0, 100, 100), 800, 800, True), 1000)
    svg = chart(memory, ["conv", "add"], "m")
    assert drawn(svg, ".") == [[0, 0, 390, 403]] and drawn(svg, "rect") == [[224, 22, 150, 340]]
    assert drawn(svg, "g/rect") == [[75, 328, 298, 33.5], [75, 260, 148, 67.5], [225, 90, 148, 237.5]]
    assert drawn(svg, "g/text")[-5:] == [[79, 349], [79, 298], [303, 324, -90], [374, 85], [78, 17]]
    assert drawn(svg, "g/text")[1] == [66, 298] and f">{'b' * 31}…<" in svg
    assert drawn(svg, "g/line")[-3:] == [[74, 374, 22], [74, 374, 90], [74, 374, 22]]
    assert drawn(svg, "text") == [[149, 378], [149, 394], [299, 378], [299, 394]]
    assert drawn(svg, "polyline") == [[74, 260, 224, 260, 224, 90, 374, 90]]
    assert [buffer.size_bytes for buffer, _ in memory.alive(1)] == [700, 100]
    svg = chart(memory, ["convolution"] * 10 + ["x" * 20], "m")  # 88 for each call, and upright names
    assert drawn(svg, ".") == [[0, 0, 90 + 968, 382 + 140 + 16]] and drawn(svg, "text")[1] == [122, 386, -90]


def test_the_fidelity_of_layers() -> None:
    """A bar has 485 of the width, and 70 dB are 240 high. It ends at the outer marks."""
    svg = fidelity._chart([LayerFidelity("a", "", "int8", 25), LayerFidelity("b", "ADD", "int8", -40)])
    assert drawn(svg, ".") == [[0, 0, 1060, 290]] and drawn(svg, "text") == [[316.5, 280], [801.5, 280]]
    assert drawn(svg, "g[@class='box kept']/rect") == [[122.5, 142, 388, 85.7]]
    assert drawn(svg, "g[@class='box lost']/rect") == [[607.5, 227.7, 388, 34.3]]
    assert drawn(svg, "g/line")[-1] == [74, 1044, 186.6]
