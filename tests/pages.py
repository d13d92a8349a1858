"""Read the pages of docs/ whose examples the tests run."""

import re
from pathlib import Path

DOCS = Path(__file__).parents[1] / "docs"


def read_section(page: str, heading: str) -> str:
    """Return the text under a second-level heading of a page, with its subsections."""
    _, text = (DOCS / page).read_text("utf-8").split(f"\n## {heading}\n")
    return re.split(r"^## ", text, flags=re.MULTILINE)[0]


def read_until(page: str, heading: str) -> str:
    """Return the text of a page before one of its second-level headings."""
    text, _ = (DOCS / page).read_text("utf-8").split(f"\n## {heading}\n")
    return text
