"""Build a fleet's image (SPEC.md 11, 15.1) without numpy, for the few kinds of fleet that ESPHome can configure.

`fleet_file` describes the same fleet to `gossamer fleet`; tests check that both give the same bytes.
"""

from __future__ import annotations

import importlib.util
import json
import struct
import sys
import zlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from types import ModuleType
from typing import Any, Final

_PACKAGE: Final = Path(__file__).resolve().parents[5] / "gossamer"
MTU_BYTES: Final = 250  # of ESP-NOW; the same for all transports, so that they can be changed
_PEERS: Final = 4
_BOARDS: Final = 65534
# The words that are not 0. Most are for a network's training, and have no effect on these learners.
_WORDS: Final = {
    **{"seed_lo": 1, "nodes": _BOARDS, "rounds": 2**32 - 1, "input_height": 1, "input_width": 1, "layers": 1},
    **{"batch": 12, "local_steps": 20, "lr": 0.05, "val_permille": 200, "eval_every": 1, "lr_floor": 1e-5},
    **{"stair_count": 3, "stair_at0": 1717986918, "stair_at1": 2791728742, "stair_at2": 3221225472},
    **{"stair_factor": 8.0, "loss_count": 4, "loss_patience0": 1288490189, "loss_patience1": 858993459},
    **{"loss_patience2": 858993459, "loss_patience3": 429496730, "loss_factor": 2.0, "loss_ema": 0.1},
    **{"policy": 3, "bits": 8, "threshold": 1, "fifo": 4, "base": 1.0, "success_base": 1.0, "max_norm": 1000.0},
    **{"own_weight": 1.0, "mtu": MTU_BYTES, "reassembly": 2, "auth": 1, "peers_max": _PEERS, "pace": 1},
    **{"feature_scale": 1 / 32, "feature_offset": -4.0},
}


def load(path: str) -> ModuleType:
    """Load a module or a subpackage of `gossamer` by its path, because importing all of it needs numpy."""
    name = "_gossamer_" + path.removesuffix(".py").removesuffix("/__init__").replace("/", "_")
    spec = importlib.util.spec_from_file_location(name, _PACKAGE / path)
    assert spec and spec.loader
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module  # Relative imports look for their package there.
    spec.loader.exec_module(module)
    return module


constants = load("spec/constants.py")
tables = load("spec/fronts/tables.py")
regions = load("spec/fronts/region.py")
_given = load("spec/given.py")


@dataclass(frozen=True)
class Front:
    """Describe a front end as a fleet file does, with its tables and the scaling of its features."""

    kind: str
    channels: int
    rate_hz: int
    window: int
    step: int
    mean: Sequence[float]
    gain: Sequence[float]
    tables: Sequence[Sequence[float]] = ()
    mean_of: int = 1
    backbone_crc: int | None = None
    options: dict[str, Any] = field(default_factory=dict)  # its other keys in a fleet file

    @property
    def has_low_light(self) -> bool:
        """Tell whether pictures are levelled, and taught with darker copies."""
        return bool(self.options.get("low_light"))


@dataclass(frozen=True)
class Fleet:
    """Describe a fleet with the learner `examples` or, given `learn_normal_s`, `anomaly`."""

    classes: Sequence[str]
    front: Front
    has_events: bool
    keep: int
    unknown_below: float = 0.0
    learn_normal_s: int | None = None
    hold_ms: int = 0
    nearest: bool = False
    drift_percent: int = 0
    command_options: dict[str, Any] = field(default_factory=dict)  # These are `typed`, `say` and the like.
    wordings: Sequence[tuple[int, bytes]] = ()  # The label and the prototype of each typed wording.
    sensitivity_percent: int = 100
    command_rules: tuple[float, Sequence[bytes], Sequence[bytes]] = (0.0, (), ())  # The fields of `CommandRules`.

    def image(self) -> bytes:
        """Return the image."""
        words = _WORDS | {"input_channels": len(self.front.mean), "layer0_outputs": len(self.classes)}
        words["shard_max"] = self.keep
        layout = "<" + "".join("I" if kind == "u" else "f" for kind in constants.CONFIG_WORDS.values())
        body = struct.pack(layout, *(words.get(name, 0) for name in constants.CONFIG_WORDS))
        for name, content in self._blocks().items():
            body += struct.pack("<II", constants.Block[name], 8 + len(content)) + content if content else b""
        head = constants.IMAGE_MAGIC, constants.SPEC_VERSION_PLAIN, constants.WIRE_VERSION
        return struct.pack("<IHHII", *head, constants.IMAGE_HEADER_BYTES + len(body), zlib.crc32(body)) + body

    def _blocks(self) -> dict[str, bytes]:
        front, learner = self.front, constants.Learner["ANOMALY" if self.learn_normal_s else "EXAMPLES"]
        constant = b"".join(map(_floats, front.tables))
        numbers, options = _floats(front.mean) + _floats(front.gain) + constant, b""
        if front.mean_of > 1 or front.backbone_crc is not None or front.options:
            meaning = struct.pack("<2I", front.mean_of, tables.features_crc(front.backbone_crc or 0))
            options = struct.pack("<3I", front.mean_of, front.backbone_crc or 0, zlib.crc32(meaning + constant))
        shape = {"front": constants.Front[front.kind.upper()], "channels": front.channels, "rate_hz": front.rate_hz}
        shape |= {"window": front.window, "step": front.step}
        names = "\0".join([learner.name, *self.classes]).encode()
        words = shape | {
            "format": constants.FLEET_VERSION,
            "model": zlib.crc32(names + struct.pack("<5I", *shape.values()) + numbers + options),
            "meaning": constants.Meaning["EVENT" if self.has_events else "STATE"],
            "background": len(self.classes),
            "round_new": 5,
            "round_every_s": 900,
            "peers": _PEERS,
        }
        option = self.learn_normal_s or int(self.nearest)
        own = struct.pack("<I", option) if option else b""
        return {
            "FLEET": b"".join(struct.pack("<I", words.get(name, 0)) for name in constants.FLEET_WORDS) + numbers,
            "CLASSES": b"".join(struct.pack("<I", zlib.crc32(name.encode())) for name in self.classes),
            "FRONT": options,
            "LEARNER": struct.pack("<If", learner, self.unknown_below) + own,
            "HOLD": struct.pack("<I", self.hold_ms) if self.hold_ms else b"",
            "DRIFT": struct.pack("<I", self.drift_percent) if self.drift_percent else b"",
            "SENSITIVITY": struct.pack("<I", self.sensitivity_percent) if self.sensitivity_percent != 100 else b"",
            "GIVEN": _given.GivenRows(wordings=self.wordings).pack(),
            "COMMANDS": _given.CommandRules(*self.command_rules).pack(),
        }

    def fleet_file(self) -> str:
        """Return the fleet file of this fleet. It names a folder of traces that does not exist."""
        front = {name: getattr(self.front, name) for name in ("kind", "channels", "rate_hz", "window", "step")}
        front |= {"mean_of": self.front.mean_of, **self.front.options}
        fleet: dict[str, Any] = {"scaling": "traces", "keep": self.keep, **self.command_options}
        if self.learn_normal_s:
            fleet["learn_normal_s"] = self.learn_normal_s
        else:
            labels = "event" if self.has_events else "state"
            fleet |= {"classes": list(self.classes), "labels": labels, "unknown_below": self.unknown_below}
        if self.nearest:
            fleet["nearest"] = True
        if self.hold_ms or self.front.kind == "vibration":
            fleet["hold_s"] = self.hold_ms / 1000
        if self.drift_percent:
            fleet["follow_drift"] = self.drift_percent / 100
        if self.sensitivity_percent != 100:
            fleet["sensitivity"] = self.sensitivity_percent / 100
        sections: dict[str, dict[str, Any]] = {
            "model": {"kind": "anomaly" if self.learn_normal_s else "examples"},
            "link": {"mtu_bytes": MTU_BYTES},
            "fleet": fleet,
            "fleet.front": front,
        }
        lines = ['name = "esphome"']
        for name, section in sections.items():
            lines += ["", f"[{name}]"]
            lines += [f"{key} = {_toml(value)}" for key, value in section.items()]
        return "\n".join(lines) + "\n"

    def folder(self) -> dict[str, bytes]:
        """Return the files of a fleet folder, in which `gossamer fleet replay` finds all but the journals."""
        info = json.dumps({"format": 2, "boards": _BOARDS, "set": []})
        return {
            "experiment.bin": self.image(),
            "fleet-file.toml": self.fleet_file().encode(),
            "fleet.json": info.encode(),
        }


def _toml(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_toml(key)} = {_toml(entry)}" for key, entry in value.items()) + "}"
    return json.dumps(value, ensure_ascii=False)


def _floats(values: Sequence[float]) -> bytes:
    return struct.pack(f"<{len(values)}f", *values)
