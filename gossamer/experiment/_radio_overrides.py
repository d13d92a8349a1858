"""Let overrides that describe another network replace the `radio.kind` of a file."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from gossamer.experiment._explain import Key
from gossamer.experiment._inherited import Inheritance
from gossamer.experiment._radio import SET_BY_KIND, RadioSection
from gossamer.experiment._sections import LinkSection


def settle_radio(tables: Mapping[str, Any], overridden: Collection[Key]) -> Inheritance:
    """Remove the file's `radio.kind` from the tables if an override cannot go with it, and return what was done.

    The tables have their overrides, but are not validated yet. An override with a default value keeps the kind, since
    released runs depend on that, and gets a warning.
    """
    radio = tables.get("radio")
    link = tables.get("link", {})
    if not isinstance(radio, dict) or not isinstance(link, dict):
        return Inheritance()
    if radio.get("kind") not in ("wifi", "esp_now") or ("radio", "kind") in overridden or "throughput_kbps" in radio:
        return Inheritance()
    if "range_m" in radio:
        network = "a radio of your own"
        differs = {("radio", key): radio.get(key) != RadioSection.model_fields[key].default for key in SET_BY_KIND}
    else:
        network = "separate links"
        differs = {("link", "bandwidth_kbps"): link.get("bandwidth_kbps") != list(LinkSection().bandwidth_kbps)}
        if _has_bandwidth(link.get("between")):
            differs["link", "between"] = True
    given = [key for key in differs if key in overridden]
    if not given:
        return Inheritance()
    kind = f'the file\'s radio.kind = "{radio["kind"]}"'
    if deciding := [key for key in given if differs[key]]:
        del radio["kind"]
        what = f"{'.'.join(deciding[0])}: selects {network} instead of {kind}"
        fix = 'confirm that with radio.kind = "none", or set radio.throughput_kbps instead'
        return Inheritance((f"{what}; {fix}",), replaces_radio=True)
    what = f"{'.'.join(given[0])}: is the default, which has no effect beside {kind}"
    return Inheritance((f'{what}; for {network}, set radio.kind = "none"',))


def _has_bandwidth(between: object) -> bool:
    return isinstance(between, list) and any(isinstance(link, dict) and "bandwidth_kbps" in link for link in between)
