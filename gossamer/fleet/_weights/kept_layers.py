"""Let flashed boards keep layers that an earlier release ran on scrambled channels, and with them their weights."""

from __future__ import annotations

from contextlib import suppress

from gossamer.experiment import as_toml_line
from gossamer.fleet._config.converting import ConversionError, network_of
from gossamer.fleet._config.fleet import Fleet, load_fleet
from gossamer.fleet._config.weights import layer_options
from gossamer.fleet._config.window_order import by_channel, reads_by_reading
from gossamer.fleet._folder.folder import FleetFolder


def settle_layers(fleet: Fleet, before: FleetFolder | None) -> tuple[Fleet, list[str]]:
    """Return the fleet with the layers of its folder if they differ only in the order of a window, and warnings."""
    if before is None or not fleet.has_converted_layers:
        return fleet, []
    earlier = layer_options(before.fleet.rules.values()["model"])
    with suppress(ConversionError):
        if reads_by_reading(earlier, dict(fleet.own.front)) and network_of(by_channel(earlier)) == fleet.rules.network:
            kept = [f"model.{key}={as_toml_line(value)}" for key, value in (earlier | {"order": "by_channel"}).items()]
            warning = (
                f"warning: the boards of {before.path} read scrambled channels with these layers, unlike those of "
                "`fleet try`, and go on so to keep their weights; --replace corrects that, and they learn again"
            )
            return load_fleet(fleet.path, [*fleet.overrides, *kept]), [warning]
    return fleet, []
