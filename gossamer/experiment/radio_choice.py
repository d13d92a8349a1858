"""Choose an experiment's network: Wi-Fi, unless its file or an override describes another."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any, Final

from gossamer.experiment._explain import Key
from gossamer.experiment.radio import SET_BY_KIND

DEFAULT_KIND: Final = "wifi"


def takes_default_radio(tables: Mapping[str, Any]) -> bool:
    """Tell whether tables that are not validated yet describe neither a radio nor the speed of separate links."""
    radio, link = _table(tables, "radio"), _table(tables, "link")
    return radio.keys().isdisjoint({"kind", "range_m"}) and not _link_speeds(link)


def settle_radio(tables: Mapping[str, Any], overridden: Collection[Key]) -> bool:
    """Turn off the file's `radio.kind`, or the default, if an override cannot go with it. Return whether it did.

    The tables have their overrides, but are not validated yet.
    """
    radio, link = _table(tables, "radio"), _table(tables, "link")
    kind = radio.get("kind", None if "range_m" in radio else DEFAULT_KIND)
    if kind not in ("wifi", "esp_now") or ("radio", "kind") in overridden or "throughput_kbps" in radio:
        return False
    keys = [("radio", key) for key in SET_BY_KIND] if "range_m" in radio else _link_speeds(link)
    if not any(key in overridden for key in keys):
        return False
    radio.pop("kind", None)
    return True


def _table(tables: Mapping[str, Any], name: str) -> dict[str, Any]:
    return table if isinstance(table := tables.get(name), dict) else {}


def _link_speeds(link: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Name the options of [link] that give a bandwidth."""
    found = [("link", "bandwidth_kbps")] if "bandwidth_kbps" in link else []
    between = link.get("between")
    if isinstance(between, list) and any(isinstance(own, dict) and "bandwidth_kbps" in own for own in between):
        found.append(("link", "between"))
    return found
