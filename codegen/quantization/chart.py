"""Chart the signal-to-noise ratio of a quantized model by layer, for the page of `--plan`."""

from __future__ import annotations

from collections.abc import Sequence
from html import escape
from typing import Final

from gossamer.codegen.formats.channels import unmarked
from gossamer.codegen.inspection.plan_page import table
from gossamer.codegen.quantization.diagnosis import LayerFidelity
from gossamer.codegen.quantization.fidelity import SOUND_DB
from gossamer.codegen.quantization.verdict import Verdict

_WIDTH, _LEFT, _RIGHT, _TOP, _PLOT, _BOTTOM = 1060, 74, 16, 22, 240, 28
_MARKS_DB: Final = range(-10, 61, 10)  # bars end at the outer ones
_NUMBERS_MOST: Final = 30  # below the bars


def fidelity_section(verdict: Verdict) -> str:
    """Return the chart and its table as HTML; nothing if the layers were not measured."""
    if not verdict.layers:
        return ""
    note = (
        "Each bar compares the median channel of a tensor with the float32 model, in the order of execution. It "
        "includes the errors of all earlier layers, so look for the first large drop. The last bars are the worst "
        f"channel of each output, which gets a warning below the dashed line at {SOUND_DB:g} dB."
    )
    outputs = verdict.fidelity.outputs if verdict.fidelity else ()
    bars = [*verdict.layers, *(LayerFidelity(one.name, "output", "", one.snr_db) for one in outputs)]
    rows = [
        (str(number), unmarked(bar.name), f"{bar.kind or 'input'} {bar.dtype}", f"{bar.snr_db:.1f}")
        for number, bar in enumerate(bars)
    ]
    return (
        f'<h2>Signal-to-noise ratio</h2><figure class="card"><p class="note">{note}</p>'
        f'<div class="scroll" tabindex="0">{_chart(bars)}</div></figure>'
        f'<div class="tables"><div>{table("By layer", ("bar", "tensors", "role", "dB"), rows)}</div></div>'
    )


def _chart(bars: Sequence[LayerFidelity]) -> str:
    right, column = _WIDTH - _RIGHT, (_WIDTH - _LEFT - _RIGHT) / len(bars)
    grid = "".join(
        f'<line x1="{_LEFT}" x2="{right}" y1="{_y(mark):.1f}" y2="{_y(mark):.1f}"/>'
        f'<text class="y" x="{_LEFT - 8}" y="{_y(mark) + 4:.1f}">{mark} dB</text>'
        for mark in _MARKS_DB
    )
    parts = [f'<g class="grid">{grid}</g>']
    for number, bar in enumerate(bars):
        top, bottom = sorted((_y(bar.snr_db), _y(0)))
        parts.append(
            f'<g class="box {"lost" if bar.snr_db < SOUND_DB else "kept"}">'
            f"<title>{escape(unmarked(bar.name))}: {bar.snr_db:.1f} dB</title>"
            f'<rect x="{_LEFT + column * (number + 0.1):.1f}" y="{top:.1f}" width="{column * 0.8:.2f}" '
            f'height="{max(1, bottom - top):.1f}"/></g>'
        )
        if number % -(-len(bars) // _NUMBERS_MOST) == 0:
            middle = _LEFT + column * (number + 0.5)
            parts.append(f'<text class="x" x="{middle:.1f}" y="{_TOP + _PLOT + 18}">{number}</text>')
    parts.append(
        f'<g class="peak"><line x1="{_LEFT}" x2="{right}" y1="{_y(SOUND_DB):.1f}" y2="{_y(SOUND_DB):.1f}"/></g>'
    )
    return (
        f'<svg viewBox="0 0 {_WIDTH} {_TOP + _PLOT + _BOTTOM}" style="min-width:{_WIDTH}px" role="img" '
        f'aria-label="Signal-to-noise ratio by layer">{"".join(parts)}</svg>'
    )


def _y(snr_db: float) -> float:
    least, most = _MARKS_DB[0], _MARKS_DB[-1]
    return _TOP + _PLOT * (most - min(max(snr_db, least), most)) / (most - least)
