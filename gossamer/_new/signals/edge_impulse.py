"""Read Edge Impulse's data acquisition format, as JSON or CBOR."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any, Final

import cbor2
import numpy as np

from gossamer._new.signals.recordings import Recording, Signals
from gossamer.errors import RunError
from gossamer.fleet import split_name
from gossamer.models.files import open_unpacked

FORMATS: Final = (".json", ".cbor")
_FIX: Final = "export it from Edge Impulse again, or remove it"


def read_export(path: Path) -> Signals:
    """Read the one recording of a file. Raises RunError, and what reading raises."""
    with open_unpacked(path) as stream:
        content = stream.read()
    try:
        is_json = split_name(path)[1] == ".json" or content.startswith(b"{")
        document: Any = json.loads(content) if is_json else cbor2.loads(content)
        payload = document.get("payload", document)
        channels = tuple(str(sensor["name"]) for sensor in payload["sensors"])
        readings = np.array(payload["values"], np.float64).reshape(len(payload["values"]), len(channels))
        interval_ms = float(payload["interval_ms"])
    except KeyError as error:
        raise RunError(f"has no {error}", str(path), _FIX) from error
    except (ValueError, TypeError, AttributeError, RecursionError, cbor2.CBORError) as error:
        raise RunError(f"cannot be read: {error}", str(path), _FIX) from error
    if not (0 < interval_ms < np.inf and readings.size and np.isfinite(readings).all()):
        raise RunError("lacks finite readings or a positive interval_ms", str(path), _FIX)
    recording = Recording(readings, rate_hz=1000 / interval_ms)
    return Signals([recording], channels, "an export of Edge Impulse", is_rate_stated=True)
