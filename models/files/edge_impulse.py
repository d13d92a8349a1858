"""Read Edge Impulse's data acquisition format, as JSON or CBOR."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any, Final, NoReturn

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.models.files.bytes import open_unpacked

_BYTES_MAX: Final = 64 << 20  # These formats are parsed whole.
_REFERENCE_TAGS: Final = (25, 29)  # With these, a few hundred bytes of CBOR can stand for gigabytes.
_HINT: Final = "it must be in Edge Impulse's data acquisition format; from other tools export CSV"


def read_export(path: Path, is_json: bool) -> tuple[tuple[str, ...], tuple[str, ...], NDArray[np.float64], float]:
    """Return the channels, their units, the readings and their interval in ms. Raises RunError, and as reading does."""
    import cbor2

    with open_unpacked(path) as stream:
        content = stream.read(_BYTES_MAX + 1)
    if len(content) > _BYTES_MAX:
        raise RunError(f"has over {_BYTES_MAX >> 20} MiB, the limit for JSON and CBOR", str(path), "save it as CSV")
    try:
        if is_json or content.startswith(b"{"):
            document: Any = json.loads(content)
        else:
            document = cbor2.loads(content, semantic_decoders=dict.fromkeys(_REFERENCE_TAGS, _refuse_reference))
        payload = document.get("payload", document)
        names = tuple(str(sensor["name"]) for sensor in payload["sensors"])
        units = tuple(str(sensor.get("units", "")).replace("N/A", "") for sensor in payload["sensors"])
        values = np.array(payload["values"], np.float64).reshape(len(payload["values"]), len(names))
        return names, units, values, float(payload["interval_ms"])
    except KeyError as error:
        raise RunError(f"has no {error}", str(path), _HINT) from error
    except (ValueError, TypeError, AttributeError, RecursionError, OverflowError, cbor2.CBORError) as error:
        raise RunError(f"cannot be read: {error.__cause__ or error}", str(path), _HINT) from error


def _refuse_reference(*_: object) -> NoReturn:
    raise ValueError("it has references to its own values")
