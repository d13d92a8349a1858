"""Find the phonemes of a wording, in ARPAbet without stress."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from .errors import WordingError
from .letters import english
from .reading import camel_parts, plain, spoken

PHONEMES: Final = tuple(
    "AA AE AH AO AW AY B CH D DH EH ER EY F G HH IH IY JH K L M N NG OW OY P R S SH T TH UH UW V W Y Z ZH".split()
)
_LETTER_NAMES: Final = (
    "EY,B IY,S IY,D IY,IY,EH F,JH IY,EY CH,AY,JH EY,K EY,EH L,EH M,EH N,OW,P IY,K Y UW,AA R,EH S,T IY,Y UW,V IY,"
    "D AH B AH L Y UW,EH K S,W AY,Z IY"
).split(",")
# These are spelled out in either case, although they could be read as words.
_INITIALISMS: Final = frozenset("ac ai av dc esp ev hdmi id ip ir led pc rgb tv usb uv wc".split())
_INITIALS_MAX: Final = 3  # An unknown word in capitals is spelled out if it has no more letters.
_SIBILANTS: Final = ("S", "Z", "SH", "ZH", "CH", "JH")
_VOICELESS: Final = ("P", "T", "K", "F", "TH")

_Corrections = Mapping[str, tuple[str, ...]]


@dataclass(frozen=True)
class Word:
    """A word as it is read aloud, in lower case. It is guessed if neither the dictionary nor a correction has it."""

    text: str
    phonemes: tuple[str, ...]
    is_guessed: bool


def pronounce(wording: str, corrections: Mapping[str, str]) -> tuple[Word, ...]:
    """Read a wording aloud. `corrections` maps a word to phonemes such as "L UW N AH". Raises WordingError."""
    corrected = _parsed(corrections)
    tokens = []
    for chunk in plain(wording).split(" "):
        if chunk.lower() in corrected:
            tokens.append(chunk)
            continue
        for word in spoken(chunk):
            is_whole = word.lower() in corrected or english().knows(word.lower())
            tokens += [word] if is_whole else camel_parts(word)
    if not tokens:
        raise WordingError("the wording has no words", 'write what is said, such as "lights on", or teach it instead')
    return tuple(
        Word("a", ("AH",), False) if _is_article(tokens, at) and "a" not in corrected else _word(token, corrected)
        for at, token in enumerate(tokens)
    )


def checked_phonemes(phonemes: Sequence[str], subject: str) -> Sequence[str]:
    """Return the phonemes if there are some, and all are known. Raises WordingError."""
    fix = f'write phonemes with spaces between them, such as "L UW N AH", from {" ".join(PHONEMES)}'
    if not phonemes:
        raise WordingError(f"{subject} has no phonemes", fix)
    for phoneme in phonemes:
        if phoneme not in PHONEMES:
            raise WordingError(f'{subject} has "{phoneme}", which is not a phoneme', fix)
    return phonemes


def _parsed(corrections: Mapping[str, str]) -> _Corrections:
    parsed = {}
    for word, sounds in corrections.items():
        key = plain(word).strip(" ").lower()
        if not key or " " in key:
            raise WordingError(f'the pronunciation of "{word}" is not for one word', "give each word its own entry")
        # Pronunciations that are copied from CMUdict have a digit for the stress.
        phonemes = [part.upper().rstrip("012") or part for part in plain(sounds).split(" ") if part]
        parsed[key] = tuple(checked_phonemes(phonemes, f'the pronunciation of "{word}"'))
    return parsed


def _is_article(tokens: Sequence[str], at: int) -> bool:
    """Tell the "a" of "make a coffee" from those of "lamp a", "lamp A on" and "a/c"."""
    if tokens[at].lower() != "a" or at + 1 == len(tokens) or len(tokens[at + 1]) == 1:
        return False
    return tokens[at] == "a" or at == 0 or all(token == token.upper() for token in tokens)


def _word(token: str, corrected: _Corrections) -> Word:
    text = token.lower()
    if text in corrected:
        return Word(text, corrected[text], False)
    if len(text) == 1 or text in _INITIALISMS:
        return Word(text, _spelled(text), False)
    is_known = english().knows(text)
    if text.endswith("s"):
        stem = token[:-1].removesuffix("'")
        is_possessive = text.endswith("'s") and (stem.lower() in corrected or not is_known)
        is_plural = token.endswith("s") and len(stem) > 1 and stem == stem.upper()
        if is_possessive or is_plural or text in ("leds", "tvs"):
            return _with_s(text, _word(stem, corrected))
    has_vowel = any(letter in "aeiouy" for letter in text)
    are_initials = not has_vowel or (token == token.upper() and len(text) <= _INITIALS_MAX)
    phonemes = english().phonemes(text) if is_known or not are_initials else ()
    return Word(text, phonemes or _spelled(text), not is_known)


def _spelled(text: str) -> tuple[str, ...]:
    names = [_LETTER_NAMES[ord(letter) - ord("a")] for letter in text.replace("'", "")]
    return tuple(" ".join(names).split())


def _with_s(text: str, stem: Word) -> Word:
    ending = ["Z"]
    if stem.phonemes[-1] in _SIBILANTS:
        ending = ["IH", "Z"]
    elif stem.phonemes[-1] in _VOICELESS:
        ending = ["S"]
    return Word(text, (*stem.phonemes, *ending), stem.is_guessed)
