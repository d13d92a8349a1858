"""Put numbers into words."""

from __future__ import annotations


def counted(number: int, noun: str, form: str = "") -> str:
    """Return "1 round" or "2 rounds"; `form` is the number's format."""
    return f"{number:{form}} {noun}{'' if number == 1 else 's'}"
