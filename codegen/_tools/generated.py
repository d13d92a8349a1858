"""Keep the files that are generated into the repository."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Mapping
from pathlib import Path


def keep(module: str, texts: Mapping[Path, str], about: str | None) -> int:
    """Write files, or with --check on the command line only tell those that are out of date; returns the exit code."""
    parser = argparse.ArgumentParser(description=about)
    parser.add_argument("--check", action="store_true", help="change nothing; exit with 1 if a file is out of date")
    check = parser.parse_args().check
    stale = {path: text for path, text in texts.items() if not path.exists() or path.read_text("utf-8") != text}
    module = module if module.startswith("gossamer.") else f"{__package__}.{module}"
    for path, text in stale.items():
        if check:
            print(f"{path}: out of date; run `python -m {module}`", file=sys.stderr)
        else:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, "utf-8", newline="\n")
    return int(check and bool(stale))
