"""Read the JSON files that commands on fleets leave in a run folder for its page."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from gossamer.errors import RunError
from gossamer.util.formats import check_format


def read_stored(path: Path, newest_format: int) -> dict[str, Any] | None:
    """Return a file's content, or None if there is no such file. Raises RunError."""
    try:
        found: dict[str, Any] = json.loads(path.read_text("utf-8"))
        check_format(found["format"], newest_format, path)
    except FileNotFoundError:
        return None
    except (OSError, ValueError, TypeError, KeyError) as error:
        raise RunError(f"is damaged: {error}", str(path), "delete it") from error
    return found
