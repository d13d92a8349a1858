"""Warn about typed commands that will work badly. The limits come from simulations, partly with synthetic voices."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from itertools import combinations
from operator import mul
from typing import Final

from .commands import Wording
from .encoding import TextEncoder
from .pronouncing import pronounce
from .vocabulary import Vocabulary, same_meanings

SHORTEST_PHONEMES: Final = 5
LONGEST_S: Final = 1.15
CLOSEST_COSINE: Final = 0.91
_APART_COSINE: Final = 0.86
_PARTICLES: Final = ("on", "off", "up", "down")
_NO_COMMAND: Final = ("other", "unknown", "none", "nothing", "noise", "background")  # These usually name the rest.
_VOWELS: Final = {
    **{"AA": "ah", "AE": "a", "AH": "uh", "AO": "aw", "AW": "ow", "AY": "eye", "EH": "eh", "ER": "er"},
    **{"EY": "ay", "IH": "ih", "IY": "ee", "OW": "oh", "OY": "oy", "UH": "uu", "UW": "oo"},
}
_CONSONANTS: Final = {"DH": "th", "HH": "h", "JH": "j"}  # The others are spelled as in ARPAbet.
# Most of what people say to each other consists of these words.
COMMON_WORDS: Final = frozenset(
    """a about all am and are at be but can come did do don't for get go going good got have he hello here hey hi how i
    i'm if in is it it's just know like me my no not now of oh ok okay please really right see she so sorry thank thanks
    that that's the there they think this to want was we well what what's with yeah yes you your""".split()
)


def guesses(wordings: Sequence[Wording]) -> list[tuple[str, str, str]]:
    """List each word whose pronunciation is guessed, with its phonemes and a spelling of them that needs no key."""
    words = {word.text: word.phonemes for wording in wordings for word in wording.words if word.is_guessed}
    return [(text, " ".join(phonemes), f'"{_respelled(phonemes)}"') for text, phonemes in words.items()]


def advise(wordings: Sequence[Wording], encoder: TextEncoder) -> Iterator[str]:
    """Yield a sentence for each wording or pair of wordings that will work badly, with a better choice."""
    for wording in wordings:
        if problem := _problem(wording, encoder):
            yield f"{wording.text!r} {problem}"
    prototypes = [encoder.prototype(wording.phonemes) for wording in wordings]
    for (first, one), (second, other) in combinations(zip(wordings, prototypes, strict=True), 2):
        if first.label != second.label and _cosine(one, other) > CLOSEST_COSINE:
            pair = f"{first.text!r} and {second.text!r}"
            yield f"{pair} sound so alike that boards will confuse them; {_apart(first, second, encoder)}"


def variant_warnings(typed: Sequence[Wording], vocabulary: Vocabulary) -> Iterator[str]:
    """Yield a sentence for each reason why commands lack some of their variants or rivals."""
    for first, second in same_meanings(typed) if vocabulary.has_variants else ():
        yield (
            f"{first.text!r} and {second.text!r} are wordings of the same command, but belong to two classes, so "
            "neither gets other wordings; list both under one class in `say`, or choose other words for one"
        )
    if vocabulary.left_out:
        yield (
            f"there are so many commands that {len(vocabulary.left_out)} rarer wordings and opposites are left out, "
            f"such as {vocabulary.left_out[0]!r}; list the wordings that matter in `say`, or use fewer commands"
        )


def on_off_notes(wordings: Sequence[Wording]) -> Iterator[str]:
    """Yield a sentence for each two commands that differ only in "on" and "off", for a fleet without a margin."""
    by_words = {tuple(word.text for word in wording.words): wording for wording in wordings}
    for words, off in by_words.items():
        on = by_words.get(tuple("on" if word == "off" else word for word in words), off)
        if on.label != off.label:
            things = [word for word in words if word not in ("off", "turn", "switch")]
            apart = " ".join(["stop", *things])
            yield (
                f"boards sometimes confuse {on.text!r} and {off.text!r}; if that matters, set `margin` to 0.04, so "
                f"that unsure boards do nothing, or use a wording such as {apart!r}"
            )


def _problem(wording: Wording, encoder: TextEncoder) -> str | None:
    words = [word.text for word in wording.words]
    if wording.text == wording.name and wording.name.lower() in _NO_COMMAND:
        return "is taken as a word to listen for; if this class stands for all other sounds, give it [] in `say`"
    if (seconds := encoder.seconds(wording.phonemes)) > LONGEST_S:
        shorter = _shortened(wording, encoder)
        fix = f"shorten it, for example to {shorter!r}" if shorter else "choose a shorter word"
        return f"takes about {seconds:.1f} s to say, so it will often not fit the window; {fix}"
    if len(wording.phonemes) < SHORTEST_PHONEMES:
        return f"is so short that it will be missed, or heard in other sounds; add a word, as in {_lengthened(words)!r}"
    if all(word in COMMON_WORDS for word in words):
        return f"is common in talk, so it will raise false alarms; add a rarer word, as in {_lengthened(words)!r}"
    return None


def _lengthened(words: Sequence[str]) -> str:
    return " ".join(["robot", *words])


def _shortened(wording: Wording, encoder: TextEncoder) -> str | None:
    """Drop the common words, and then the first ones, until the rest fits."""
    words = [word for word in wording.words if word.text not in COMMON_WORDS]
    while words and encoder.seconds([phoneme for word in words for phoneme in word.phonemes]) > LONGEST_S:
        del words[0]
    if words and words[0].text in _PARTICLES:  # "turn on the kitchen lights" becomes "kitchen lights on".
        words.append(words.pop(0))
    return " ".join(word.text for word in words) or None


def _apart(first: Wording, second: Wording, encoder: TextEncoder) -> str:
    """Suggest a change to the second wording that fits the window, and that boards can tell from the first."""
    words = [word.text for word in second.words]
    rare = [word for word in words if word not in COMMON_WORDS]
    kept = encoder.prototype(first.phonemes)
    for text in " ".join(rare or words), _lengthened(words):
        changed = second._replace(text=text, words=pronounce(text, {}))
        if not _problem(changed, encoder) and _cosine(kept, encoder.prototype(changed.phonemes)) < _APART_COSINE:
            return f"reword the second, for example as {text!r}"
    return "choose other words for one of them"


def _cosine(a: Sequence[int], b: Sequence[int]) -> float:
    return float(sum(map(mul, a, b)) / (math.hypot(*a) * math.hypot(*b)))


def _respelled(phonemes: Sequence[str]) -> str:
    return "-".join((_VOWELS | _CONSONANTS).get(phoneme, phoneme.lower()) for phoneme in phonemes)
