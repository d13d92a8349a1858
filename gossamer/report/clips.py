"""Show the lessons and mistakes of a `gossamer fleet try`: sounds to play, pictures, and plots of other readings."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from html import escape
from statistics import median
from typing import Final, Literal

from gossamer.report._assets import COLORS
from gossamer.report.markup import with_units
from gossamer.report.numbers import amount
from gossamer.util.text import counted

PLOT_WIDTH: Final = 300  # the range of a plot's `x`
_HEIGHT: Final = 120
_OPEN, _OPEN_PICTURES = 6, 9  # clips of a group that show without a click: one row on a wide screen
_BOARDS_NAMED: Final = 4

ClipKind = Literal["miss", "false alarm", "lesson", "unused lesson"]


@dataclass(frozen=True)
class Stretch:
    """Hold readings without a gap as columns: their places [n], and least and greatest values [channels, n]."""

    x: list[int]
    low: list[list[float]]
    high: list[list[float]]


@dataclass(frozen=True)
class Clip:
    """Hold a copy of what boards sensed from `at_ms` on: a sound, a picture or a plot. It has none if they sensed none.

    `media` is a data URL. `levels` is a sound's outline, from 0 to 100, and `marked` the part of a plot that is meant.
    """

    at_ms: int
    remark: str = ""
    media: str = ""
    levels: list[int] = field(default_factory=list)
    plot: list[Stretch] = field(default_factory=list)
    marked: tuple[int, int] | None = None
    boards: list[int] = field(default_factory=list)
    date: str = ""  # of `at_ms`, if the trace has dates


@dataclass(frozen=True)
class ClipGroup:
    """Hold the clips of one kind and class. `total` counts each board's, also those that the size limit left out."""

    kind: ClipKind
    name: str
    total: int
    clips: list[Clip]

    @property
    def left_out(self) -> int:
        """Return how many have no clip."""
        return self.total - sum(len(clip.boards) for clip in self.clips)


def clips_section(groups: Sequence[ClipGroup]) -> str:
    """Return the mistakes and then the lessons, with a row per class."""
    swings = [_swing(clip.plot) for group in groups for clip in group.clips if clip.plot]
    least_swing = median(swings) if swings else 0.0
    sections: dict[str, tuple[ClipKind, ...]] = {
        "Misses": ("miss",),
        "False alarms": ("false alarm",),
        "Lessons": ("lesson", "unused lesson"),
    }
    parts: list[str] = []
    for title, kinds in sections.items():
        if own := [group for kind in kinds for group in groups if group.kind == kind]:
            rows = "".join(_group(group, least_swing) for group in own)
            parts.append(
                f'<h2>{title}</h2><div class="card">{_note(own, not parts)}<div class="clips">{rows}</div></div>'
            )
    return "".join(parts)


def _note(groups: Sequence[ClipGroup], is_first: bool) -> str:
    clips, notes = [clip for group in groups for clip in group.clips], []
    if is_first and any(clip.levels for clip in clips):
        notes.append("Press a sound to hear it. Quiet ones are amplified.")
    if is_first and any(clip.marked for clip in clips):
        notes.append("The shaded part of each plot is the time in question.")
    if left_out := sum(group.left_out for group in groups):
        total = sum(group.total for group in groups)
        notes.append(f"To keep this page small, {left_out:,} of {total:,} are left out.")
    return f'<p class="note">{" ".join(notes)}</p>' if notes else ""


def _group(group: ClipGroup, least_swing: float) -> str:
    count = f"{group.total:,}"
    if group.kind == "unused lesson":
        count += " not used"
    if group.left_out:
        count += f", of which {group.left_out:,} left out"
    has_pictures = any(clip.media.startswith("data:image/") for clip in group.clips)
    style, shown = ("row pictures", _OPEN_PICTURES) if has_pictures else ("row", _OPEN)
    figures = [_figure(group, clip, least_swing) for clip in group.clips]
    rows = f'<div class="{style}">{"".join(figures[:shown])}</div>'
    if rest := figures[shown:]:
        rows += f'<details><summary>{len(rest)} more</summary><div class="{style}">{"".join(rest)}</div></details>'
    return f"<section><h4>{escape(group.name)} <span>{count}</span></h4>{rows}</section>"


def _figure(group: ClipGroup, clip: Clip, least_swing: float) -> str:
    boards = ", ".join(map(str, clip.boards))
    who = f"board {boards}" if len(clip.boards) == 1 else f"boards {boards}"
    who = counted(len(clip.boards), "board") if len(clip.boards) > _BOARDS_NAMED else who
    where = f"{who}, {clip.date or _clock(clip.at_ms)}"
    label = escape(f"{group.kind}, {group.name}, {where}")
    if clip.media.startswith("data:audio/"):
        sound = f'<audio preload="none" src="{escape(clip.media)}"></audio>'
        shown = f'<button class="sound" aria-label="Play: {label}">{_outline(clip.levels)}</button>{sound}'
    elif clip.media.startswith("data:image/"):
        shown = f'<img alt="{label}" src="{escape(clip.media)}">'
    elif clip.plot:
        shown = _plot(clip, least_swing, label)
    else:
        shown = '<p class="nothing">no readings</p>'
    remark = f"<b>{with_units(clip.remark)}</b>" if clip.remark else ""
    return f"<figure>{shown}<figcaption>{remark}{escape(where)}</figcaption></figure>"


def _clock(ms: int) -> str:
    """Write a place in a trace as audio editors do."""
    minutes, seconds = divmod(ms // 1000, 60)
    return f"{minutes}:{seconds:02}" if minutes < 60 else f"{minutes // 60}:{minutes % 60:02}:{seconds:02}"


def _outline(levels: Sequence[int]) -> str:
    bars = "".join(f"M{at}.5 {-level}v{2 * level}" for at, level in enumerate(max(1, level) for level in levels))
    return f'<svg viewBox="0 -100 {len(levels)} 200" preserveAspectRatio="none"><path d="{bars}"/></svg>'


def _ranges(plot: Sequence[Stretch]) -> list[tuple[float, float]]:
    """Return each channel's least and greatest value."""
    return [
        (min(min(part.low[channel]) for part in plot), max(max(part.high[channel]) for part in plot))
        for channel in range(len(plot[0].low))
    ]


def _swing(plot: Sequence[Stretch]) -> float:
    return max(high - low for low, high in _ranges(plot))


def _plot(clip: Clip, least_swing: float, label: str) -> str:
    """Draw a single channel by its values, and several in lanes, each around its own middle.

    Lanes span `least_swing` or more, so that a sensor at rest looks calm beside one that moves.
    """
    ranges = _ranges(clip.plot)
    if len(ranges) == 1:
        ((low, high),) = ranges
        floors, swing, scale = [min(low, 0)], high - min(low, 0), f"{amount(low)} to {amount(high)}"
    else:
        swing = max(least_swing, _swing(clip.plot))
        floors, scale = [(low + high - swing) / 2 for low, high in ranges], f"±{amount(float(f'{swing / 2:.2g}'))}"
    lane, shapes = _HEIGHT / len(ranges), []
    if clip.marked:
        shapes.append(f'<rect x="{clip.marked[0]}" width="{max(2, clip.marked[1] - clip.marked[0])}" height="100%"/>')
    for channel, floor in enumerate(floors):
        outlines = []
        for part in clip.plot:
            around = zip([*part.x, *part.x[::-1]], [*part.high[channel], *part.low[channel][::-1]], strict=True)
            heights = ((x, lane * (channel + 0.95 - 0.9 * (value - floor) / (swing or 1))) for x, value in around)
            outlines.append(f"M{' '.join(f'{x} {y:.0f}' for x, y in heights)}z")
        shapes.append(f'<path class="c{channel % COLORS}" d="{"".join(outlines)}"/>')
    return (
        f'<div class="readings"><span>{scale}</span><svg viewBox="0 0 {PLOT_WIDTH} {_HEIGHT}" '
        f'preserveAspectRatio="none" role="img" aria-label="{label}">{"".join(shapes)}</svg></div>'
    )
