"""Suggest the name that a user may have meant."""

from __future__ import annotations

import re
from collections.abc import Iterable
from difflib import get_close_matches


def similar_names(name: str, known: Iterable[str], cutoff: float = 0.6, count: int = 1) -> list[str]:
    """Return up to `count` known names that resemble `name` without regard to case, the most likely first.

    A name that differs only in case and separators comes first, then one that is the initials of `name`, as `lr` is of
    `learning_rate`. The others need a similarity of `cutoff`, from 0 to 1. A name that `name` negates, as `non-iid`
    does `iid`, is left out.
    """
    known = list(known)
    words = _words(name)
    spellings = ["".join(words)] if words else []
    if len(words) > 1:
        spellings.append("".join(word[0] for word in words))
    same = [one for spelling in spellings for one in known if "".join(_words(one)) == spelling]
    folded = {one.casefold(): one for one in known}
    close = [folded[one] for one in get_close_matches(name.casefold(), folded, count, cutoff)]
    close = [one for one in close if "".join(words) != "".join(["non", *_words(one)])]
    return list(dict.fromkeys([*same, *close]))[:count]


def did_you_mean(names: Iterable[str], quote: str | None = None) -> str:
    """Return the question that suggests these names, or "" if there are none. `quote` replaces Python's quotes."""
    listed = " or ".join(repr(name) if quote is None else f"{quote}{name}{quote}" for name in names)
    return f"did you mean {listed}?" if listed else ""


def joined_advice(first: str | None, then: str) -> str:
    """Join two pieces of advice, of which the first may be missing or a question."""
    if not first:
        return then
    return f"{first} {then[:1].upper()}{then[1:]}" if first.endswith("?") else f"{first}; {then}"


def allowed_names(allowed: Iterable[str], suggested: Iterable[str]) -> str:
    """List the allowed names, after the suggestion if there is one."""
    question = did_you_mean(suggested)
    return joined_advice(question, f"allowed{':' if question else ''} {', '.join(allowed)}")


def _words(name: str) -> list[str]:
    return re.findall(r"[^-_\s]+", name.casefold())
