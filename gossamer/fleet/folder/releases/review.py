"""Say how releases differ, and refuse those that boards cannot take without a cable or without a loss."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import FREE_RAM_BYTES_WITH_WIFI
from gossamer.fleet.folder.changes import Changes, Harm, compare
from gossamer.fleet.folder.releases.store import IMAGE, WEIGHTS, Release, Store
from gossamer.fleet.image.image import fleet_words
from gossamer.fleet.image.memory import board_sizes, check_fit
from gossamer.fleet.image.profiles import needs_other_psram
from gossamer.spec.image import parse_image

_BY_CABLE: Final = "flash the program, the identity and the image by cable, with `gossamer fleet flash`"
# These costs matter when boards are flashed one by one, but take nothing from a board that has the release.
_PASSING: Final = (Harm.MIXED_IMAGES, Harm.OLD_FIRMWARE)


@dataclass(frozen=True)
class Review:
    """What boards lose and keep in going from one release to another.

    `kept` has nouns, such as "weights". With `starts_untrained`, the new weights are random, so a trial cannot fairly
    compare them with the old. `caveats` say that the boards' program may be too old for the release.
    """

    losses: list[str]
    kept: list[str]
    starts_untrained: bool
    changes_actions: bool = False
    caveats: tuple[str, ...] = ()


def _changes(store: Store, before: Release, after: Release) -> Changes:
    with store.checked_out(before) as old, store.checked_out(after) as new:
        return compare(old, new.fleet, new.image, new.built_by)


def _losses(changes: Changes) -> list[str]:
    return [cost.sentence for cost in changes.costs if cost.harm not in _PASSING]


def _kept(changes: Changes) -> list[str]:
    kept = ["weights"] if changes.keeps_weights else []
    if changes.keeps_samples:
        kept.append("samples")
    elif any(cost.harm is Harm.SOME_SAMPLES for cost in changes.costs):
        kept.append("some samples")
    return kept


def review(store: Store, before: Release, after: Release) -> Review:
    """Compare two releases. Raises RunError if the later one needs another program, or too much RAM."""
    where = f"release {after.number}"
    with store.checked_out(before) as old, store.checked_out(after) as new:
        if old.fleet.kind is not new.fleet.kind:
            what = (
                f"has the learner '{new.fleet.kind.name.lower()}', but the program of boards with release "
                f"{before.number} has only '{old.fleet.kind.name.lower()}'"
            )
            raise RunError(what, where, _BY_CABLE)
        changes = compare(old, new.fleet, new.image, new.built_by)
        backbone = new.fleet.own.front.file
        earlier = old.fleet.own.front.file
        # Whether less than that is free in one piece depends on the program, so the trial decides.
        fit = check_fit(new.fleet, new.image, new.boards, FREE_RAM_BYTES_WITH_WIFI)
    if parse_image(new.image).config.get("rules_hash") not in (None, parse_image(old.image).config.get("rules_hash")):
        raise RunError("has other rules, which are part of the program", where, _BY_CABLE)
    if needs_other_psram(old.fleet, new.fleet, new.boards):
        raise RunError("declares another module with PSRAM, for which the program must be built", where, _BY_CABLE)
    if backbone is not None and (earlier is None or earlier.crc != backbone.crc):
        if WEIGHTS not in before.files or WEIGHTS not in after.files:
            mend = f"set fleet.updatable_backbone = true for later releases, and {_BY_CABLE}"
            raise RunError("has another backbone, which is part of the program", where, mend)
        from gossamer.fleet.image.backbone import same_backbone_code

        if not same_backbone_code(store.read(before, WEIGHTS), store.read(after, WEIGHTS)):
            raise RunError("has a backbone that differs in more than its weights", where, _BY_CABLE)
    tight = [finding for finding in fit.findings if finding.lacks_ram]
    if tight and board_sizes(new.image)[0] > board_sizes(old.image)[0]:
        raise RunError(tight[0].what, where, tight[0].fix)  # Without Wi-Fi, the release could not be taken back.
    is_other_model = fleet_words(old.image)["model"] != fleet_words(new.image)["model"]
    starts_untrained = is_other_model and not parse_image(new.image).given.size
    caveats = tuple(cost.sentence for cost in changes.costs if cost.harm is Harm.OLD_FIRMWARE)
    caveats += (changes.other_version,) if changes.other_version else ()
    changes_actions = not {"fleet.actions", "fleet.share_outputs"}.isdisjoint(changes.options)
    return Review(_losses(changes), _kept(changes), starts_untrained, changes_actions, caveats)


def losses_if_sent(store: Store, before: Release, after: Release) -> list[str]:
    """Return what boards lose if a neighbour offers them a release. They refuse one with another learner."""
    with store.checked_out(before) as old, store.checked_out(after) as new:
        if old.fleet.kind is not new.fleet.kind:
            return []
        try:
            return _losses(compare(old, new.fleet, new.image, new.built_by))
        except RunError:  # An image without class names cannot tell which class a stored sample has.
            return ["boards lose the classes of their samples"]


def lost_learning(store: Store, before: Release, after: Release) -> list[str]:
    """Return what one board loses in going from one release to another, in phrases such as "its weights"."""
    try:
        changes = _changes(store, before, after)
    except RunError:  # An image without class names cannot tell which class a stored sample has.
        return ["the classes of its samples"]
    return [cost.lost for cost in changes.costs if cost.lost is not None]


def history(store: Store) -> Iterator[str]:
    """Yield a line for each release, followed by how it differs from its parent."""
    for release in store.releases.values():
        parent = store.parent_of(release)
        origin = f"from {parent.number}" if parent else "from one that is not here" if release.parent else "the first"
        size = sum(len(store.read(release, name)) for name in (IMAGE, WEIGHTS))
        yield f"release {release.number}  {release.digest[:19]}  {size:,} bytes  {origin}"
        if parent is None:
            continue
        if changed := [name for name in (IMAGE, WEIGHTS) if release.files.get(name) != parent.files.get(name)]:
            yield f"  layers: {', '.join(changed)}"
            yield from _changes(store, parent, release).lines(by_cable=False)
        else:
            yield "  the same layers"
