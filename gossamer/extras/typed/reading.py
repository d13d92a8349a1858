"""Split a wording into the words that a person would say when reading it aloud."""

from __future__ import annotations

import re
import unicodedata
from typing import Final

from .errors import WordingError

# These are the letters that do not decompose into a plain letter and an accent, and typographic punctuation.
_PLAIN: Final = {
    **dict(zip("ßæÆœŒøØłŁđĐðþı", "ss ae Ae oe Oe o O l L d D th th i".split(), strict=True)),
    **dict.fromkeys("‘’ʼ`´", "'"),
    **dict.fromkeys("‐‑–—−", "-"),
    **dict.fromkeys("“”„«»…¡¿·\xa0\u202f\t\n\r", " "),
}
_SYMBOLS: Final = {
    "&": "and",
    "%": "percent",
    "+": "plus",
    "@": "at",
    "=": "equals",
    "#": "number",
    "°": "degrees",
    "°C": "degrees celsius",
    "°F": "degrees fahrenheit",
}
_SILENT: Final = " !\"'(),-./:;?[]_{}|*"
_TOKEN: Final = re.compile(
    r"(?P<word>[A-Za-z]+(?:'[A-Za-z]+)*)"
    r"|(?P<fraction>\d+/\d+)"
    r"|(?P<hour>\d\d?):(?P<minute>[0-5]\d)(?!\d)"
    r"|(?P<minus>^-)?(?P<whole>\d{1,3}(?:,\d{3})+(?!\d)|\d+)"
    r"(?:\.(?P<decimals>\d+)|(?P<ordinal>st|nd|rd|th|ST|ND|RD|TH)(?![a-z]))?"
    r"|°[CF](?![a-z])|.",
    re.ASCII | re.DOTALL,
)
_CAMEL_PART: Final = re.compile(r"[A-Z]{2,}'?s(?![a-z])|[A-Z][A-Z']*(?![a-z])|[A-Z]?[a-z][a-z']*")
_SMALL: Final = (
    "zero one two three four five six seven eight nine ten eleven twelve thirteen fourteen fifteen sixteen seventeen"
    " eighteen nineteen"
).split()
_TENS: Final = "twenty thirty forty fifty sixty seventy eighty ninety".split()
_POWERS: Final = ((1_000_000, "million"), (1000, "thousand"), (100, "hundred"))
_ORDINALS: Final = {
    "one": "first",
    "two": "second",
    "three": "third",
    "five": "fifth",
    "eight": "eighth",
    "nine": "ninth",
    "twelve": "twelfth",
}
_DIGITS_MAX: Final = 9  # A longer number is read digit by digit.


def plain(text: str) -> str:
    """Remove accents, and replace typographic punctuation."""
    signs = re.sub("[\u0300-\u036f]", "", unicodedata.normalize("NFD", text))
    return "".join(_PLAIN.get(sign, sign) for sign in signs)


def spoken(chunk: str) -> list[str]:
    """Return the words of a plain text without spaces. Letters keep their case. Raises WordingError."""
    words = []
    for match in _TOKEN.finditer(chunk):
        token = match[0]
        if match["word"]:
            words.append(token)
        elif match["hour"]:
            words += _time(int(match["hour"]), int(match["minute"]))
        elif match["whole"]:
            words += _number(match)
        elif token in _SYMBOLS:
            words += _SYMBOLS[token].split()
        elif token not in _SILENT:
            raise _unreadable(token)
    return words


def camel_parts(word: str) -> list[str]:
    """Split a word such as `turnTVOn` where its case changes."""
    return [part.rstrip("'") for part in _CAMEL_PART.findall(word)]


def _unreadable(token: str) -> WordingError:
    if token.isalpha():
        fix = "write the command in Latin letters as it sounds in English, or teach it instead"
        return WordingError(f'"{token}" is not a letter of the English alphabet', fix)
    shown = f'"{token}"'
    if unicodedata.category(token[0]).startswith(("Cc", "Cf", "Cs", "M", "Z")):  # These cannot be seen by themselves.
        shown = f"the character U+{ord(token):04X}"
    return WordingError(f"{shown} cannot be read aloud", "write it in words, or leave it out")


def _number(match: re.Match[str]) -> list[str]:
    digits = match["whole"].replace(",", "")
    if digits.startswith("0") or len(digits) > _DIGITS_MAX:
        words = [_SMALL[int(digit)] for digit in digits]
    else:
        words = _cardinal(int(digits))
    if match["ordinal"]:
        words[-1] = _ORDINALS.get(words[-1]) or re.sub("y$", "ie", words[-1]) + "th"  # ty: ignore[invalid-assignment]
    if match["decimals"]:
        words += ["point", *(_SMALL[int(digit)] for digit in match["decimals"])]
    return ["minus", *words] if match["minus"] else words  # ty: ignore[invalid-explicit-return]


def _cardinal(number: int) -> list[str]:
    if number < len(_SMALL):
        return [_SMALL[number]]
    for power, name in _POWERS:
        if number >= power:
            words = [*_cardinal(number // power), name]
            rest = number % power
            break
    else:
        words = [_TENS[number // 10 - 2]]
        rest = number % 10
    return words + _cardinal(rest) if rest else words  # ty: ignore[invalid-explicit-return]


def _time(hour: int, minute: int) -> list[str]:
    if minute == 0:
        return [*_cardinal(hour), "o'clock"]
    if minute < 10:
        return [*_cardinal(hour), "oh", *_cardinal(minute)]
    return _cardinal(hour) + _cardinal(minute)
