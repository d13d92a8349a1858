"""Check a message by its options, values and key words, so that rewording the rest of it breaks no test."""

import re
from collections.abc import Iterable


def mentions(said: str | Iterable[str], *parts: str) -> bool:
    """Tell whether a text, or one of several, has the parts in this order. Numbers must match whole."""
    pattern = ".*".join(
        r"(?<!\d)" * part[0].isdigit() + re.escape(part) + r"(?!\d)" * part[-1].isdigit() for part in parts
    )
    return any(re.search(pattern, text, re.DOTALL) for text in ([said] if isinstance(said, str) else said))
