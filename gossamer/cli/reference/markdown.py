"""Write Markdown that looks the same on GitHub and on the site. A page is a sequence of blocks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return a table, or "" if there are no rows."""
    lines = ["| " + " | ".join(map(_cell, row)) + " |" for row in rows]
    return "\n".join(["| " + " | ".join(head) + " |", "|---" * len(head) + "|", *lines]) if lines else ""


def fenced(language: str, code: str) -> str:
    """Return a block of code."""
    return f"```{language}\n{code}\n```"


def prose(text: str) -> str:
    """Escape what Markdown would take for HTML, emphasis or a link, except in code spans."""
    parts = re.split(r"(`[^`]*`)", text)
    parts[::2] = [re.sub(r"[*\[\]]", r"\\\g<0>", part).replace("<", "&lt;") for part in parts[::2]]
    return "".join(parts)


def _cell(text: str) -> str:
    """Escape bars. Renderers disagree about a bar in a code span, so such a span is written as HTML."""
    text = re.sub(r"`([^`]*)`", lambda span: f"<code>{prose(span[1])}</code>" if "|" in span[1] else span[0], text)
    return text.replace("|", "&#124;")
