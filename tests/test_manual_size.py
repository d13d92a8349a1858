"""The written manual stays short enough to read (CONTRIBUTING.md). Generated reference pages do not count."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[1]
GENERATED = re.compile(r"^<!-- (The rest is generated|Generated) by ", re.MULTILINE)


def test_the_manual_has_at_most_80_000_words_in_52_pages() -> None:
    files = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *(ROOT / "docs").rglob("*.md")]
    texts = [file.read_text("utf-8") for file in files]
    written = [text for text in texts if not GENERATED.search(text)]
    words = sum(len(text.split()) for text in written)  # This is how `wc -w` counts.
    assert len(written) <= 52, "add to an existing page, or join two pages"
    assert words <= 80_000, "cut as much as you add"
