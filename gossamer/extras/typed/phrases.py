"""The usual ways to word an English command, and the phrases that resemble one but mean something else.

The page gets these tables, and applies them in extras/browser/runtime/vocabulary.js.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

Phrase = tuple[str, ...]

_TURNED: Final = ("THING ACTION", "turn ACTION the THING", "turn the THING ACTION")
_SWITCHED: Final = (*_TURNED, "switch ACTION the THING", "switch the THING ACTION")
_VERBS: Final = ("open", "close", "lock", "unlock", "start", "stop", "play", "pause", "raise", "lower")
# The forms of each action, with the most common ones first.
FORMS: Final[dict[str, tuple[str, ...]]] = {
    **dict.fromkeys(("on", "off"), _SWITCHED),
    **dict.fromkeys(("up", "down"), _TURNED),
    **dict.fromkeys(_VERBS, ("ACTION the THING", "ACTION THING")),
}
OPPOSITES: Final = (
    ("on", "off", "up", "down"),
    ("open", "close"),
    ("lock", "unlock"),
    ("start", "stop"),
    ("play", "stop"),
    ("play", "pause"),
    ("raise", "lower"),
    ("increase", "decrease"),
    ("enable", "disable"),
    ("arm", "disarm"),
    ("mute", "unmute"),
    ("next", "previous"),
)
# These words show that a wording such as "wake up" or "turn it off" names no thing.
NO_THINGS: Final = (
    *FORMS,
    *"""a all back calm come everything get go hang hey hold hurry it lie me move my now ok okay pick please put shut
    sit slow stand switch take that this turn wake""".split(),
)
THING_WORDS_MAX: Final = 2


class Meaning(NamedTuple):
    """What a command does to which thing, however it is worded."""

    action: str
    thing: Phrase

    def phrases(self) -> list[Phrase]:
        """Return its usual wordings."""
        parts = {"ACTION": (self.action,), "THING": self.thing}
        return [
            tuple(word for part in form.split() for word in parts.get(part, (part,))) for form in FORMS[self.action]
        ]


def meaning_of(phrase: Phrase) -> Meaning | None:
    """Return the meaning of a phrase that has one of the usual forms, with or without its article."""
    words = _without_article(phrase)
    action = next((word for word in words if word in FORMS), None)
    thing = tuple(word for word in words if word not in NO_THINGS)
    if action is None or not 0 < len(thing) <= THING_WORDS_MAX:
        return None
    meaning = Meaning(action, thing)
    return meaning if words in map(_without_article, meaning.phrases()) else None


def meaning_key(phrase: Phrase) -> str | None:
    """Return a text that is the same for all usual wordings of a command, in the singular and the plural."""
    meaning = meaning_of(phrase)
    return " ".join([meaning.action, *meaning.thing]).removesuffix("s") if meaning else None


def opposites_of(phrase: Phrase) -> Iterator[Phrase]:
    """Yield the phrase with one word at a time replaced by each of its opposites."""
    for at, word in enumerate(phrase):
        for group in OPPOSITES:
            if word in group:
                yield from ((*phrase[:at], other, *phrase[at + 1 :]) for other in group if other != word)


def _without_article(phrase: Phrase) -> Phrase:
    return tuple(word for word in phrase if word != "the")
