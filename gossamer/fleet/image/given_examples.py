"""Collect what the boards of a fleet know at their first start, and describe it to their owner (SPEC.md 15.21)."""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.extras.typed.advice import advise, guesses, on_off_notes, variant_warnings
from gossamer.extras.typed.commands import wording_rows
from gossamer.extras.typed.vocabulary import vocabulary_of
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.front import SPEECH_MODELS
from gossamer.fleet.config.typed import can_be_typed, text_encoder
from gossamer.spec.given import CommandRules, GivenRows


def given_rows(fleet: Fleet) -> GivenRows:
    """Return the rows of a fleet's block GIVEN."""
    if not fleet.own.commands.names:
        return GivenRows()
    encoder = text_encoder(fleet.own.front)
    rows = wording_rows(vocabulary_of(fleet.own.commands, encoder).wordings, encoder)
    return GivenRows(wordings=sorted(rows, key=lambda row: row[0]))


def command_rules(fleet: Fleet) -> CommandRules:
    """Return the content of a fleet's block COMMANDS."""
    if not fleet.own.commands.has_texts:
        return CommandRules()
    encoder = text_encoder(fleet.own.front)
    return CommandRules(*vocabulary_of(fleet.own.commands, encoder).rules(encoder))


def describe_commands(fleet: Fleet) -> Iterator[str]:
    """Yield the guessed pronunciations and the warnings about typed commands, or a hint to type them."""
    section = fleet.own
    if (section.margin or section.variants) and not section.commands.names:
        yield "warning: margin and variants have no effect without typed commands; remove them, or set typed = true"
    if wordings := [*section.commands.wordings(), *section.commands.wake_words()]:
        encoder = text_encoder(section.front)
        vocabulary = vocabulary_of(section.commands, encoder)
        for word, phonemes, sounds in guesses(wordings):
            yield (
                f"note: {word!r} is not in the dictionary, and is taken to sound like {sounds}; to correct that, "
                f'change pronounce = {{ "{word}" = "{phonemes}" }} under [fleet]'
            )
        for note in () if vocabulary.margin else on_off_notes(wordings):
            yield f"note: {note}"
        for warning in (*advise(wordings, encoder), *variant_warnings(wordings, vocabulary)):
            yield f"warning: {warning}"
        if not section.unknown_below and section.background is None:
            yield "warning: with unknown_below = 0, boards take every sound for a typed command; remove that option"
    elif section.typed is None and not section.say and _could_be_typed(fleet):
        yield (
            "hint: with typed = true under [fleet], boards know each class by its English name without lessons, and "
            "understand people who have not taught them; lessons are kept, and typed = false hides this hint"
        )


def _could_be_typed(fleet: Fleet) -> bool:
    model = fleet.own.front.file
    if model is None or model.name not in SPEECH_MODELS:
        return False
    return fleet.learner.takes_given and can_be_typed(fleet.own)
