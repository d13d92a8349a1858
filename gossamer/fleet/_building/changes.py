"""Work out what a new image means for boards that run the previous one (SPEC.md 15.10)."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

import numpy as np

from gossamer.errors import RunError
from gossamer.experiment import Fleet
from gossamer.fleet.folder import FleetFolder
from gossamer.fleet.image import fleet_words, has_same_front, scaling_of
from gossamer.spec.constants import Block
from gossamer.spec.image import parse_image

_MESSAGE_WORDS: Final = ("policy", "bits", "mtu", "segments", "unit", "top", "rules_hash")  # they shape messages
_FIRST_UPGRADE: Final = "first build the unchanged file with --replace, and flash the program and that image"


@dataclass(frozen=True)
class Changes:
    """Hold the options that differ, and in sentences what boards keep, and what they lose or need."""

    options: list[str]
    kept: list[str]
    costs: list[str]

    def lines(self) -> list[str]:
        """Return an indented report."""
        changed = [f"changed: {', '.join(self.options)}"] if self.options else []
        return [f"  {line}" for line in (*changed, *self.costs, *self.kept)]


def compare(before: FleetFolder, fleet: Fleet, image: bytes) -> Changes:
    """Compare an image with a folder's. Raises RunError if stored labels would change their meaning."""
    old, new = parse_image(before.image), parse_image(image)
    kept, costs = [], []
    is_same_model = fleet_words(before.image)["model"] == fleet_words(image)["model"]
    if not fleet.learner.trains and before.fleet.kind is fleet.kind:
        costs += [] if is_same_model else ["boards do not hear boards with the old image: flash all of them"]
    elif is_same_model:
        kept.append("boards keep their weights")
        if any(old.config.get(name) != new.config.get(name) for name in _MESSAGE_WORDS):
            costs.append("boards with different images may reject each other's messages: flash all of them")
    else:
        costs.append("boards lose their weights, and do not hear boards with the old image: flash all of them")
    has_same_scaling = np.array_equal(scaling_of(before.image), scaling_of(image))
    has_same_features = has_same_scaling and has_same_front(fleet, before.image)
    if before.fleet.kind is not fleet.kind:
        costs.append("boards lose all their samples, because the learner changes")
    elif not has_same_features:
        costs.append("boards lose all their samples, because the front end or its scaling changes")
    elif lost := list(_lost_samples(before.fleet, fleet)):
        costs += lost
    else:
        kept.append("boards keep their samples")
    names = before.fleet.own.classes
    moved = [name for name, now in zip(names, fleet.own.classes, strict=False) if name != now]
    if any(name in fleet.own.classes and fleet.own.classes.index(name) != at for at, name in enumerate(names)):
        costs.append("classes get other numbers: change them in the application, and flash the program too")
    if names != fleet.own.classes and before.fleet.own.home != "off":
        kept.append("Home Assistant has the old classes: run `gossamer fleet announce` when boards run the new image")
    if new.config.get("rules_hash") not in (None, old.config.get("rules_hash")):
        costs.append("the rules are part of the program: build and flash that too")
    if Block.LEARNER in new.blocks and Block.LEARNER not in old.blocks:
        costs.append("firmware without learners and unknown_below refuses the new image: flash the program too")
    if Block.ASKING in new.blocks and Block.ASKING not in old.blocks:
        kept.append("firmware from before fleet.ask refuses the new image; if boards run that, flash the program too")
    if _options(fleet)["fleet.nearest"] and not _options(before.fleet)["fleet.nearest"]:
        kept.append(
            "firmware from before fleet.nearest refuses the new image; if boards run that, flash the program too"
        )
    if Block.HOLD in new.blocks and Block.HOLD not in old.blocks:
        kept.append(
            "firmware from before fleet.hold_s refuses the new image; if boards run that, flash the program too"
        )
    elif Block.DRIFT in new.blocks and Block.DRIFT not in old.blocks:
        kept.append(
            "firmware from before fleet.follow_drift refuses the new image; if boards run that, flash the program too"
        )
    if Block.CLASSES not in old.blocks:
        if moved and has_same_features:
            what = f"its image has no class names, so stored samples of {moved[0]!r} would get another class"
            raise RunError(what, str(before.path), _FIRST_UPGRADE)
        if old.config == new.config and old.blocks[Block.FLEET] == new.blocks[Block.FLEET]:
            costs.append("firmware of earlier versions refuses the new image: flash the program too")
        else:
            costs.append(f"firmware of earlier versions cannot carry anything over: {_FIRST_UPGRADE}")
            kept = []
    options, now = _options(before.fleet), _options(fleet)
    options["model.weights"], now["model.weights"] = old.given.tobytes(), new.given.tobytes()  # not their path
    options["fleet.ask.models"], now["fleet.ask.models"] = old.blocks.get(Block.VOTERS), new.blocks.get(Block.VOTERS)
    return Changes([key for key in options | now if options.get(key) != now.get(key)], kept, costs)


def _lost_samples(before: Fleet, fleet: Fleet) -> Iterator[str]:
    if gone := [name for name in before.own.classes if name not in fleet.own.classes]:
        names = ", ".join(map(repr, gone))
        yield f"boards lose their samples of {names}, unless that name returns before their stores are full"
    if fleet.own.keep < before.own.keep:
        scope = "of the fleet, as soon as one is flashed" if fleet.learner.shares_samples else "each"
        yield f"boards lose up to {before.own.keep - fleet.own.keep} samples {scope}, because fleet.keep is lower"


def _options(fleet: Fleet) -> dict[str, Any]:
    values = fleet.rules.identity()
    sections = {name: values.get(name, {}) for name in ("model", "train", "schedule", "policy", "link")}
    sections["model"] = {**sections["model"], "kind": fleet.kind} if fleet.learner.trains else {"kind": fleet.kind}
    sections["fleet"] = fleet.own.model_dump()
    if fleet.rule_file is not None:
        sections["policy"].pop("fifo", None)  # a stored folder has it written out
    return {f"{name}.{key}": value for name, options in sections.items() for key, value in options.items()}
