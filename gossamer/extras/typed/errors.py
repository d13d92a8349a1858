"""Define the errors of typed commands."""

from __future__ import annotations


class TypedError(ValueError):
    """A reason why a command cannot be typed, with the way to fix it."""

    def __init__(self, what: str, fix: str) -> None:
        super().__init__(what, fix)
        self.what = what
        self.fix = fix

    def __str__(self) -> str:
        return f"{self.what}; {self.fix}"


class WordingError(TypedError):
    """A wording or a correction that cannot be pronounced."""


class EncoderError(TypedError):
    """A text encoder that is damaged, or that belongs to another speech model."""
