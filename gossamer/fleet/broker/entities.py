"""Name Home Assistant's entities and states so that each keeps its meaning when a fleet's classes change."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from typing import Any, Final

from gossamer.fleet.config.config import class_crc

STATE_CHARACTERS_MAX: Final = 255  # of a sensor in Home Assistant
# Home Assistant shows these as a sensor without a value; its MQTT sensor turns "None" into the first.
_RESERVED: Final = ("unknown", "unavailable", "None")

Components = dict[str, dict[str, Any]]


def class_key(prefix: str, name: str) -> str:
    """Return the key of a class's button, which depends on its name alone."""
    return f"{prefix}-{class_crc(name):08x}"


def class_states(classes: Sequence[str], taken: Collection[str] = ()) -> list[str]:
    """Return a distinct state for each class: its name, in quotes if Home Assistant would alter or misread that."""
    states: list[str] = []
    for name in classes:
        state = name
        if name in (*_RESERVED, *taken) or name != name.strip():
            state = f'"{name}"'
        if len(state) > STATE_CHARACTERS_MAX or (state != name and state in classes):
            suffix = f" ({class_crc(name):08x})"
            state = state[: STATE_CHARACTERS_MAX - len(suffix)] + suffix
        states.append(state)
    return states


def replacing(earlier: bytes, message: dict[str, Any]) -> dict[str, Any]:
    """Return a device's discovery message as the successor of an earlier one, which may be empty or unreadable.

    A button that was announced under another key keeps that key, and with it the user's settings and automations.
    Entities that are no longer announced are removed, because Home Assistant keeps those that a message omits.
    """
    components: Components = dict(message["components"])
    buttons = {part["name"]: key for key, part in components.items() if part["platform"] == "button" and "name" in part}
    for key, part in _components(earlier).items():
        if "unique_id" in part and (successor := buttons.pop(part.get("name"), None)):
            components[key] = components.pop(successor) | {"unique_id": part["unique_id"]}
        else:
            components.setdefault(key, {"platform": part["platform"]})
    return message | {"components": components}


def _components(payload: bytes) -> Components:
    try:
        return {key: dict(part) for key, part in json.loads(payload)["components"].items() if "platform" in part}
    except ValueError, TypeError, KeyError, AttributeError:
        return {}
