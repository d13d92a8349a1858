"""Spell words in units: phonemes where a dictionary has them, and otherwise letters."""

from __future__ import annotations

import unicodedata
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from gossamer.errors import GossamerError
from gossamer.extras.speech.corpora import Utterance
from gossamer.fleet.traces.entries import Entry

PAUSE: Final = 0  # the unit of frames without speech
_UNITS_MAX: Final = 250
_COVERED: Final = 0.8  # of a corpus's words; a dictionary that has fewer is for another language

Dictionary = Mapping[str, tuple[str, ...]]


@dataclass(frozen=True)
class Spelled:
    """The units of every word of every utterance, numbered from 1."""

    utterances: list[list[tuple[int, ...]]]
    units: int  # with the pause
    # Each unit's name in the dictionary, or "". Stored alignments are keyed by the repr, and do not depend on this.
    phonemes: tuple[str, ...] = field(repr=False)


def read_dictionary(path: Path) -> Dictionary:
    """Read the first pronunciation of each word, without stress, from a file like CMUdict. Raises GossamerError."""
    dictionary: dict[str, tuple[str, ...]] = {}
    for line in Entry(path).read_text().splitlines():
        if len(parts := line.partition("#")[0].split()) > 1 and not line.startswith(";;;"):
            dictionary.setdefault(parts[0].lower(), tuple(part.rstrip("012") for part in parts[1:]))
    if not dictionary:
        raise GossamerError("has no pronunciations", str(path), "write a word and its phonemes on each line")
    return dictionary


def covers(dictionary: Dictionary, corpus: Sequence[Utterance]) -> bool:
    """Tell whether a dictionary is for the language of a corpus."""
    known = [word in dictionary for utterance in corpus for word in utterance.words]
    return sum(known) >= _COVERED * len(known)


def spell(corpora: Sequence[Sequence[Utterance]], dictionary: Dictionary) -> Spelled:
    """Spell the utterances of all corpora, in order. Raises GossamerError."""
    numbers: dict[tuple[str, bool], int] = {}

    def units_of(word: str, known: Dictionary) -> tuple[int, ...]:
        signs = known.get(word) or unicodedata.normalize("NFD", word.replace("'", ""))
        return tuple(numbers.setdefault((sign, word in known), len(numbers) + 1) for sign in signs)

    utterances = []
    for corpus in corpora:
        known = dictionary if covers(dictionary, corpus) else {}
        utterances += [[units_of(word, known) for word in utterance.words] for utterance in corpus]
    if len(numbers) > _UNITS_MAX:
        what = f"the transcripts have {len(numbers):,} different letters and phonemes, and the limit is {_UNITS_MAX}"
        raise GossamerError(what, None, "give the words' phonemes with --dictionary")
    return Spelled(utterances, len(numbers) + 1, ("", *(sign if is_phoneme else "" for sign, is_phoneme in numbers)))
