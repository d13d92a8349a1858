"""Adapt the starter `words` to recordings of other commands."""

import json
import re
from collections.abc import Iterable
from pathlib import Path


def only_teach(file: Path, classes: Iterable[str]) -> None:
    """Give a fleet file other classes, none of which is a typed command."""
    text = re.sub(r"(?m)^classes = .*", f"classes = {json.dumps(list(classes))}", file.read_text("utf-8"))
    file.write_text(text.replace("typed = true", "typed = false"), "utf-8")
