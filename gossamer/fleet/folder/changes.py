"""Work out what a new image means for boards that run the previous one (SPEC.md 15.10)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Any, Final

import numpy as np

from gossamer import __version__
from gossamer.errors import RunError
from gossamer.experiment import as_toml
from gossamer.fleet.config.defaults import keeping_lines
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.weights import layer_options
from gossamer.fleet.config.window_order import reads_by_reading
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.added_classes import earlier_models
from gossamer.fleet.image.image import fleet_words, given_rows_of, has_same_front, scaling_of
from gossamer.fleet.image.trained_on import sample_entries
from gossamer.spec.constants import Block, LayerKind
from gossamer.spec.given import GivenRows
from gossamer.spec.image import Image, parse_image

# The words of an image that shape its messages.
_MESSAGE_WORDS: Final = ("policy", "bits", "frames", "mtu", "segments", "unit", "top", "rules_hash")
_FIRST_UPGRADE: Final = "first build the unchanged file with --replace, and flash the program and that image"


class Harm(Enum):
    """What a new image costs the boards. Callers decide by this, and never by the words of a message."""

    WEIGHTS = auto()
    ALL_SAMPLES = auto()
    SOME_SAMPLES = auto()
    RECORDED_LESSONS = auto()  # These are in the image, and come from `fleet.lessons`.
    PROGRAM = auto()  # The program has to change together with the image.
    MIXED_IMAGES = auto()  # Boards cannot work together until all of them have the new image.
    DEFAULTS = auto()  # Boards behave otherwise, although the fleet file does not ask for that.
    OLD_FIRMWARE = auto()  # The flash of boards whose image has no class names cannot be carried over.


@dataclass(frozen=True)
class Cost:
    """One cost of a new image. If boards lose something, `lost` names it for a single board, as in "its weights"."""

    harm: Harm
    sentence: str
    lost: str | None = None

    @property
    def needs_all_boards(self) -> bool:
        """Whether the fleet is split until every board has the new image."""
        return self.harm in (Harm.WEIGHTS, Harm.MIXED_IMAGES)


@dataclass(frozen=True)
class Changes:
    """The options that differ between two images, what the new one costs the boards, and what they keep."""

    options: list[str]
    costs: list[Cost]
    keeps_weights: bool
    keeps_samples: bool
    notes: list[str]
    other_version: str | None = None  # The advice for an image that another version of Gossamer built.

    def lines(self, *, by_cable: bool = True) -> list[str]:
        """Return an indented report. A release reaches all boards by itself, so only a cable needs that reminder."""
        lines = [f"changed: {', '.join(self.options)}"] if self.options else []
        remedy = "flash all of them"
        if not any(cost.harm in (Harm.PROGRAM, Harm.OLD_FIRMWARE) for cost in self.costs):
            remedy += ", or send them the new image with `gossamer fleet update` (not for Arduino)"
        for cost in self.costs:
            lines.append(f"{cost.sentence}: {remedy}" if by_cable and cost.needs_all_boards else cost.sentence)
        if self.keeps_weights:
            lines.append("boards keep their weights")
        if self.keeps_samples:
            lines.append("boards keep their samples")
        return [f"  {line}" for line in (*lines, *self.notes, self.other_version) if line]


def compare(before: FleetFolder, fleet: Fleet, image: bytes, built_by: str | None = __version__) -> Changes:
    """Compare an image with a folder's. Raises RunError if stored labels would change their meaning."""
    old = parse_image(before.image)
    new = parse_image(image)
    is_same_model = fleet_words(before.image)["model"] == fleet_words(image)["model"]
    has_same_scaling = np.array_equal(scaling_of(before.image), scaling_of(image))
    has_same_features = has_same_scaling and has_same_front(fleet, before.image)
    has_weights = fleet.learner.trains or before.fleet.kind is not fleet.kind
    options = _changed_options(before.fleet, fleet, old, new)
    gains_classes = has_same_features and _only_gains_classes(before, fleet, old, new, options)
    # Boards find their former classes by the size of a checkpoint, which also depends on the momentum.
    momentum = old.config["merge_momentum"]
    only_grows = gains_classes and momentum == new.config["merge_momentum"]
    causes = list(_hidden_causes(before.fleet, fleet, options, is_same_model))
    notes = [*causes, *_notes(before.fleet, fleet, old, new)]
    if gains_classes and not only_grows:
        notes.append(
            "the weights are lost only because the momentum changes together with the classes; to keep them, write "
            f"merge_momentum = {momentum:g} under [policy]"
        )
    elif fleet.has_default_momentum and momentum and not new.config["merge_momentum"]:
        notes.append(
            "boards no longer use momentum, so that they need less memory; if they have room for it, write "
            f"merge_momentum = {momentum:g} under [policy]"
        )
    lost_samples = list(_lost_samples(before.fleet, fleet, has_same_features))
    changes = Changes(
        options=options,
        costs=[
            *_model_costs(old, new, has_weights and not only_grows, is_same_model),
            *lost_samples,
            *_lost_lessons(before, fleet, image, has_same_features),
            *_program_costs(before.fleet, fleet, old, new),
            *_changed_defaults(before.fleet, fleet),
        ],
        keeps_weights=has_weights and (is_same_model or only_grows),
        keeps_samples=not lost_samples,
        notes=notes,
        other_version=_version_advice(before.built_by, built_by),
    )
    if Block.CLASSES in old.blocks:
        return changes
    moved = [name for name, now in zip(before.fleet.own.classes, fleet.own.classes, strict=False) if name != now]
    if moved and has_same_features:
        what = f"its image has no class names, so stored samples of {moved[0]!r} would get another class"
        raise RunError(what, str(before.path), _FIRST_UPGRADE)
    if old.config == new.config and old.blocks[Block.FLEET] == new.blocks[Block.FLEET]:
        return changes
    cost = Cost(Harm.OLD_FIRMWARE, f"firmware of earlier versions cannot carry anything over: {_FIRST_UPGRADE}")
    return replace(changes, costs=[*changes.costs, cost], keeps_weights=False, keeps_samples=False, notes=causes)


def _version_advice(before: str | None, now: str | None) -> str | None:
    if before == now:
        return None
    builder = f"Gossamer {before}" if before else "an earlier version of Gossamer"
    return f"{builder} built the previous image: if boards still run its program, flash the program too"


def check_feature_order(before: FleetFolder, fleet: Fleet, image: bytes) -> None:
    """Raise RunError if features change places in a way that boards cannot notice, since the image has no names."""
    old, new = before.fleet.own.features, fleet.own.features
    if not (isinstance(old, tuple) and isinstance(new, tuple)):
        return
    moved = [name for place, name in enumerate(old) if name in new and new.index(name) != place]
    if moved and np.array_equal(scaling_of(before.image), scaling_of(image)):
        what = (
            f"has the feature {moved[0]!r} in another place, so the boards' rows and weights would mean something else"
        )
        fix = f"write features = {as_toml(list(old))} again, or build with --new-key and erase the flash of every board"
        raise RunError(what, str(before.path), fix)


def _only_gains_classes(before: FleetFolder, fleet: Fleet, old: Image, new: Image, options: list[str]) -> bool:
    """Tell whether boards in bursts carry their weights over to the new classes, at one momentum (SPEC.md 16.12)."""
    if not fleet.bursts or fleet.bursts.has_means:
        return False
    if fleet.rules.model.weights is not None:
        if fleet_words(before.image)["model"] not in earlier_models(new):
            return False
        options = [option for option in options if option != "model.weights"]  # They have only gained outputs.
    layers, earlier = fleet.rules.model.layers or (), before.fleet.rules.model.layers or ()
    return (
        set(before.fleet.own.classes) < set(fleet.own.classes)
        and set(options) <= {"fleet.classes", "model.layers", "model.samples", "policy.merge_momentum"}
        and layers[:-1] == earlier[:-1]
        and fleet.rules.network.layers[-1].kind is LayerKind.DENSE
    )


def _model_costs(old: Image, new: Image, has_weights: bool, is_same_model: bool) -> Iterator[Cost]:
    deaf = "do not hear boards with the old image"
    if not has_weights:
        if not is_same_model:
            yield Cost(Harm.MIXED_IMAGES, f"boards {deaf}")
    elif not is_same_model:
        yield Cost(Harm.WEIGHTS, f"boards lose their weights, and {deaf}", "its weights")
    elif any(old.config.get(name) != new.config.get(name) for name in _MESSAGE_WORDS):
        yield Cost(Harm.MIXED_IMAGES, "boards with different images may reject each other's messages")


def _lost_samples(before: Fleet, fleet: Fleet, has_same_features: bool) -> Iterator[Cost]:
    if before.kind is not fleet.kind or not has_same_features:
        cause = "the front end or its scaling" if before.kind is fleet.kind else "the learner"
        samples = f"samples, because {cause} changes"
        yield Cost(Harm.ALL_SAMPLES, f"boards lose all their {samples}", f"all its {samples}")
        return
    if gone := [name for name in before.own.classes if name not in fleet.own.classes]:
        samples = f"samples of {', '.join(map(repr, gone))}, unless that name returns before"
        sentence = f"boards lose their {samples} their stores are full"
        yield Cost(Harm.SOME_SAMPLES, sentence, f"its {samples} its store is full")
    if fleet.own.keep < before.own.keep:
        scope = "of the fleet, as soon as one is flashed" if fleet.learner.shares_samples else "each"
        samples = f"up to {before.own.keep - fleet.own.keep} samples {scope}, because fleet.keep is lower"
        yield Cost(Harm.SOME_SAMPLES, f"boards lose {samples}", samples)


def _lost_lessons(before: FleetFolder, fleet: Fleet, image: bytes, has_same_features: bool) -> Iterator[Cost]:
    old = given_rows_of(before.image)
    new = given_rows_of(image)
    folders = [name for name in before.fleet.own.lessons if name not in fleet.own.lessons]
    classes = before.fleet.own.classes
    kept = {features for _, features in new.examples}
    lost = {classes[label] for label, features in old.examples if features not in kept}
    if not folders and not (has_same_features and old.wordings == new.wordings):
        # The same recordings may now give other features, so only their number can be compared.
        counts = Counter(classes[label] for label, _ in old.examples)
        lost &= set(counts - Counter(fleet.own.classes[label] for label, _ in new.examples))
    if lost:
        lessons = f"recorded lessons of {', '.join(map(repr, sorted(lost)))}"
        fix = "restore their recordings and labels in the folders of fleet.lessons"
        if folders:
            fix = f"write lessons = {as_toml([*folders, *fleet.own.lessons])} under [fleet] in {fleet.path.name}"
        yield Cost(Harm.RECORDED_LESSONS, f"boards lose {lessons}; to keep them, {fix}", lessons)


def _program_costs(before: Fleet, fleet: Fleet, old: Image, new: Image) -> Iterator[Cost]:
    classes = fleet.own.classes
    if any(name in classes and classes.index(name) != at for at, name in enumerate(before.own.classes)):
        yield Cost(Harm.PROGRAM, "classes get other numbers: change them in the application, and flash the program too")
    if before.kind is not fleet.kind:
        yield Cost(Harm.PROGRAM, "the learner is part of the program: build and flash that too")
    if new.config.get("rules_hash") not in (None, old.config.get("rules_hash")):
        yield Cost(Harm.PROGRAM, "the rules are part of the program: build and flash that too")


def _changed_defaults(before: Fleet, fleet: Fleet) -> Iterator[Cost]:
    if lines := list(keeping_lines(before.unstated, fleet.unstated)):
        yield Cost(Harm.DEFAULTS, f"the defaults have changed; to keep what boards have, write {' and '.join(lines)}")


def _hidden_causes(before: Fleet, fleet: Fleet, options: list[str], is_same_model: bool) -> Iterator[str]:
    """Explain the costs that can arise although the fleet file is unchanged."""
    if _scrambles_channels(before) and not _scrambles_channels(fleet):
        yield "the old layers read the channels of each window scrambled, so their weights do not suit the new ones"
    if is_same_model and "policy.bits" in options and "policy.name" not in options:
        old = before.rules.policy.bits
        yield f"policy.bits goes from {old} to {fleet.rules.policy.bits}; to keep it, write bits = {old} under [policy]"


def _scrambles_channels(fleet: Fleet) -> bool:
    """Tell whether the boards' layers expect a raw window in another order than the front end gives it."""
    return reads_by_reading(layer_options(fleet.rules.values()["model"]), dict(fleet.own.front))


def _notes(before: Fleet, fleet: Fleet, old: Image, new: Image) -> Iterator[str]:
    if before.own.classes != fleet.own.classes and before.own.home != "off":
        yield "Home Assistant has the old classes: run `gossamer fleet announce` when boards run the new image"
    if Block.SAMPLES in old.blocks and Block.SAMPLES not in new.blocks:
        yield "boards no longer rehearse training samples; the folder's earlier releases still hold them"
    yield from _reworded(before, fleet)


def _reworded(before: Fleet, fleet: Fleet) -> Iterator[str]:
    names = []
    for name in before.own.classes:
        old_texts = set(before.own.commands.texts_of(name))
        new_texts = set(fleet.own.commands.texts_of(name))
        if name in fleet.own.classes and new_texts and (not old_texts or old_texts - new_texts):
            names.append(repr(name))
    if names:
        yield (
            f"if the lessons of {' or '.join(names)} sound nothing like the new wording, boards answer to both; "
            "rename the class to leave the lessons behind"
        )


def _changed_options(before: Fleet, fleet: Fleet, old: Image, new: Image) -> list[str]:
    earlier = _options(before) | _file_contents(old)
    now = _options(fleet) | _file_contents(new)
    return [key for key in earlier | now if earlier.get(key) != now.get(key)]


def _file_contents(image: Image) -> dict[str, Any]:
    """Return the options that name files by what the files hold, since their paths do not matter to a board."""
    examples = GivenRows.parse(image.blocks.get(Block.GIVEN, b""), image.test_x.shape[1]).examples
    return {
        "model.weights": image.given.tobytes(),
        "model.samples": sorted(row.tobytes() for row in sample_entries(image)[:, 1:]),
        "fleet.ask.models": image.blocks.get(Block.VOTERS),
        "fleet.lessons": sorted(features for _, features in examples),
    }


def _options(fleet: Fleet) -> dict[str, Any]:
    values = fleet.rules.identity()
    sections = {name: values.get(name, {}) for name in ("model", "train", "schedule", "policy", "link")}
    sections["model"] = {**sections["model"], "kind": fleet.kind} if fleet.learner.trains else {"kind": fleet.kind}
    if bursts := fleet.bursts:
        sections["model"] |= {"bursts": True, "burst_rounds": bursts.rounds}
        if bursts.has_means:
            sections["model"] |= {"means": True, "teachers": bursts.teachers}
        if bursts.declines_outlines:
            sections["model"]["outlines"] = False
        if bursts.declines_broadcasts:
            sections["model"]["broadcast"] = False
    sections["fleet"] = fleet.own.model_dump(exclude={"board", "device", "trial"})  # These are no part of the image.
    if fleet.rule_file is not None:
        sections["policy"].pop("fifo", None)  # a stored folder has it written out
    return {f"{name}.{key}": value for name, options in sections.items() for key, value in options.items()}
