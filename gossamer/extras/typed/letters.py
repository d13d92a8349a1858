"""Guess the phonemes of an English word from its letters.

Each letter has a decision tree that gives its sound: none, one or two phonemes. The letters are read from the last to
the first, so that a tree can also ask about the sounds that follow. The trees were grown until they reproduced the
dictionary that they were trained on, and a Bloom filter tells whether a word was in it.

The file has the length of each section as a little-endian uint32, and then the sections: the sounds as text with commas
between them, the filter, and a tree for each character of ALPHABET. A tree lists its nodes in preorder. A byte below
QUESTIONS asks whether that entry of `context` equals the next byte, and the branch for yes comes first. Any other byte
is a leaf, with QUESTIONS plus the number of a sound.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator, Sequence
from functools import cache
from itertools import accumulate, pairwise
from pathlib import Path
from typing import Final

ALPHABET: Final = "abcdefghijklmnopqrstuvwxyz'"
QUESTIONS: Final = 27  # This is the length of a context.
SECTIONS: Final = struct.Struct(f"<{2 + len(ALPHABET)}I")
FILE: Final = Path(__file__).with_name("english.letters")
REACH: Final = 8  # A tree sees so many letters on each side.
_HASHES: Final = 6
_VOWELS: Final = "aeiouy"


def context(word: str, at: int, later: Sequence[int]) -> bytes:
    """Return what a tree may ask about a letter. `later` has the numbers of the sounds of the letters after it."""
    padded = " " * REACH + word + " " * REACH
    middle = at + REACH
    letters = padded[at:middle] + padded[middle + 1 : middle + 1 + REACH]
    vowels = [letter in _VOWELS for letter in letters[REACH - 2 : REACH + 3]]
    sounds = [*later, 255, 255, 255][:3]
    counts = [min(3, sum(letter in _VOWELS for letter in part)) for part in (word[:at], word[at + 1 :])]
    return letters.encode() + bytes([*vowels, *sounds, *counts, min(255, len(word))])


def filter_bits(word: str, size: int) -> Iterator[int]:
    """Yield the bits that stand for a word in a filter of so many bits. The hash is FNV-1a, continued for each bit."""
    state = 0x811C9DC5
    for _ in range(_HASHES):
        for byte in f"{word} ".encode():
            state = (state ^ byte) * 0x01000193 & 0xFFFFFFFF
        yield state * size >> 32  # The low bits of this hash are poorly mixed.


class Letters:
    """The trees and the filter. Words consist of the characters in ALPHABET."""

    def __init__(self, data: bytes) -> None:
        ends = accumulate(SECTIONS.unpack_from(data), initial=SECTIONS.size)
        sounds, self._filter, *trees = (data[first:end] for first, end in pairwise(ends))
        self._sounds = [sound.split() for sound in sounds.decode().split(",")]
        self._trees = dict(zip(ALPHABET, trees, strict=True))

    def knows(self, word: str) -> bool:
        """Tell whether the word was in the dictionary. About one in fifty other words passes too."""
        return all(self._filter[bit // 8] >> bit % 8 & 1 for bit in filter_bits(word, 8 * len(self._filter)))

    def phonemes(self, word: str) -> tuple[str, ...]:
        """Return the word's phonemes, which may be none."""
        sounds: list[int] = []
        for at in reversed(range(len(word))):
            sounds.insert(0, _decide(self._trees[word[at]], context(word, at, sounds)))
        return tuple(phoneme for sound in sounds for phoneme in self._sounds[sound])


@cache
def english() -> Letters:
    """Return the model that comes with Gossamer."""
    return Letters(FILE.read_bytes())


def _decide(tree: bytes, answers: bytes) -> int:
    at = 0
    while tree[at] < QUESTIONS:
        branches_to_skip = 0 if answers[tree[at]] == tree[at + 1] else 1
        at += 2
        while branches_to_skip:
            if tree[at] < QUESTIONS:
                branches_to_skip += 1
                at += 2
            else:
                branches_to_skip -= 1
                at += 1
    return tree[at] - QUESTIONS
