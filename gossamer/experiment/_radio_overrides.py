"""Let overrides that describe another network replace the `radio.kind` of a file."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from gossamer.experiment._explain import Key
from gossamer.experiment._inherited import Inheritance
from gossamer.experiment._radio import SET_BY_KIND


def settle_radio(tables: Mapping[str, Any], overridden: Collection[Key]) -> Inheritance:
    """Remove the file's `radio.kind` from the tables if an override cannot go with it, and return what was done.

    The tables have their overrides, but are not validated yet.
    """
    radio = tables.get("radio")
    link = tables.get("link", {})
    if not isinstance(radio, dict) or not isinstance(link, dict):
        return Inheritance()
    if radio.get("kind") not in ("wifi", "esp_now") or ("radio", "kind") in overridden or "throughput_kbps" in radio:
        return Inheritance()
    if "range_m" in radio:
        network, keys = "a radio of your own", [("radio", key) for key in SET_BY_KIND]
    else:
        network, keys = "separate links", [("link", "bandwidth_kbps")]
        if _has_bandwidth(link.get("between")):
            keys.append(("link", "between"))
    if not (given := [key for key in keys if key in overridden]):
        return Inheritance()
    name, kind = ".".join(given[0]), radio.pop("kind")
    what = f'{name}: selects {network} instead of the file\'s radio.kind = "{kind}"'
    fix = 'confirm that with radio.kind = "none", or set radio.throughput_kbps instead'
    return Inheritance((f"{what}; {fix}",), replaces_radio=True)


def _has_bandwidth(between: object) -> bool:
    return isinstance(between, list) and any(isinstance(link, dict) and "bandwidth_kbps" in link for link in between)
