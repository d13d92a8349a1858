"""Find all that boards listen for: the typed commands, their usual wordings, their rivals and the wake word."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import zip_longest
from typing import Final, NamedTuple

from .commands import NO_CLASS, Commands, Wording
from .encoding import TextEncoder, built_in
from .phrases import Phrase, meaning_key, meaning_of, opposites_of
from .pronouncing import pronounce

# The built-in models with which `margin` and `variants` are on by default. Files for other models keep their images.
MARGINS: Final = {"english_3": 0.05}
# A board compares every window with every text, so these two limit its work and its RAM.
VARIANTS_MAX: Final = 64  # This counts the typed wordings too.
RIVALS_MAX: Final = 96


class Vocabulary(NamedTuple):
    """What boards listen for. The typed wordings come before their variants."""

    wordings: list[Wording]
    rivals: list[Wording]
    wake_words: list[Wording]
    margin: float
    has_variants: bool
    left_out: list[str]  # The variants and rivals for which there is no room.

    def rules(self, encoder: TextEncoder) -> tuple[float, list[bytes], list[bytes]]:
        """Return the fields of the block COMMANDS."""
        rivals = [rival.features(encoder) for rival in self.rivals]
        return self.margin if self.wordings else 0.0, rivals, [word.features(encoder) for word in self.wake_words]


def vocabulary_of(commands: Commands, encoder: TextEncoder) -> Vocabulary:
    """Apply a fleet's options, with the defaults of its speech model. Raises CommandError."""
    default = _default_margin(encoder)
    margin = default if commands.margin is None else commands.margin
    has_variants = default > 0 if commands.variants is None else commands.variants
    typed = commands.wordings(encoder)
    wake_words = commands.wake_words(encoder)
    sounds = {wording.phonemes for wording in (*typed, *wake_words)}
    words = {word.text: word for wording in typed for word in wording.words}

    def spoken(phrases: Iterable[tuple[int, Phrase]]) -> Iterator[Wording]:
        """Pronounce the phrases, and leave out those that repeat a sound."""
        for label, phrase in phrases if has_variants else ():
            words.update({text: pronounce(text, {})[0] for text in phrase if text not in words})
            wording = Wording(label, "", " ".join(phrase), tuple(words[text] for text in phrase))
            if wording.phonemes not in sounds and encoder.knows(wording.phonemes):
                sounds.add(wording.phonemes)
                yield wording

    wordings = list(typed)
    left_out: list[Wording] = []
    for phrases in _variants_by_form(typed):
        # A form goes to all commands or to none. Otherwise "switch off the fan" could be taken for "switch on the fan".
        variants = list(spoken(phrases))
        (wordings if len(wordings) + len(variants) <= VARIANTS_MAX else left_out).extend(variants)
    rivals = list(spoken((NO_CLASS, phrase) for wording in wordings for phrase in opposites_of(wording.phrase)))
    left_out += rivals[RIVALS_MAX:]
    return Vocabulary(wordings, rivals[:RIVALS_MAX], wake_words, margin, has_variants, [one.text for one in left_out])


def same_meanings(wordings: Sequence[Wording]) -> Iterator[tuple[Wording, Wording]]:
    """Yield the pairs of wordings that mean the same although their classes differ."""
    first_by_key: dict[str, Wording] = {}
    for wording in wordings:
        if key := meaning_key(wording.phrase):
            first = first_by_key.setdefault(key, wording)
            if first.label != wording.label:
                yield first, wording


def _variants_by_form(typed: Sequence[Wording]) -> Iterator[list[tuple[int, Phrase]]]:
    """Yield the most common form of all commands with their labels, then the second most common, and so on."""
    contested = {wording.label for pair in same_meanings(typed) for wording in pair}
    by_command = [
        [(wording.label, phrase) for phrase in meaning.phrases()]
        for wording in typed
        if wording.label not in contested and (meaning := meaning_of(wording.phrase))
    ]
    for variants in zip_longest(*by_command):
        yield [variant for variant in variants if variant]


def _default_margin(encoder: TextEncoder) -> float:
    for name, margin in MARGINS.items():
        if (known := built_in(name)) and known.model_crc == encoder.model_crc:
            return margin
    return 0.0
