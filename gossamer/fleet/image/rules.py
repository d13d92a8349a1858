"""Turn the rule file of a fleet into the C that a board's program is built with."""

from __future__ import annotations

from pathlib import Path

from gossamer.errors import RunError
from gossamer.experiment.own_rules import TAGS, unedited
from gossamer.fleet.config.fleet import Fleet
from gossamer.native import rules_file
from gossamer.spec.image import parse_image


def rules_text(fleet: Fleet, image: bytes) -> str | None:
    """Return the C of the rules that an image needs, or None for built-in ones. Raises RunError, RulesError."""
    programs = fleet.rules.policy.program, fleet.rules.schedule.program
    if programs == (None, None):
        return None
    from gossamer.rules import c_source, rules_hash  # here, because most fleets have no rule file

    label = fleet.rules_label or rules_hash(*programs)
    names = [name for name, program in zip(TAGS, programs, strict=True) if program]
    is_unedited = all(unedited(getattr(fleet.rules, name), name) for name in names)
    if not is_unedited or label != parse_image(image).config.get("rules_hash"):
        files = " or ".join(str(file) for file in (fleet.rule_file, fleet.schedule_file) if file)
        raise RunError("has changed since the image was built", files, "restore it, or build again")
    return c_source(*programs, marks_lines=True, label=label)


def rules_sources(fleet: Fleet, image: bytes) -> tuple[Path, ...]:
    """Write `rules_text` into the cache, and return the file; a built-in policy needs none."""
    text = rules_text(fleet, image)
    return () if text is None else (rules_file(text),)
