"""Edit the fleet file of a starter, such as `words`, as its owner would."""

import json
import re
from collections.abc import Iterable
from pathlib import Path


def only_teach(file: Path, classes: Iterable[str]) -> None:
    """Give a fleet file other classes, none of which is a typed command."""
    text = re.sub(r"(?m)^classes = .*", f"classes = {json.dumps(list(classes))}", file.read_text("utf-8"))
    file.write_text(text.replace("typed = true", "typed = false"), "utf-8")


def share_weights(file: Path) -> None:
    """Follow the comment under [model] in the starters `words` and `camera`."""
    text = re.sub(r'(?m)^kind = "examples".*', "", file.read_text("utf-8"))
    file.write_text(text.replace("# means = true", "means = true"), "utf-8")
