"""Train the model that guesses phonemes from letters. gossamer/extras/typed/letters.py describes it and its file."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final

import numpy as np
from numpy.typing import NDArray
from scipy.special import xlogy

from gossamer.extras.speech.lexicon import Dictionary
from gossamer.extras.speech.spectra import I64
from gossamer.extras.typed import PHONEMES
from gossamer.extras.typed.letters import ALPHABET, QUESTIONS, REACH, SECTIONS, context, filter_bits

# A dictionary's first reading of these words is not the one that a command has, or it lacks them.
_IN_COMMANDS: Final = {
    "bass": "B EY S",
    "close": "K L OW Z",
    "read": "R IY D",
    "unmute": "AH N M Y UW T",
    "use": "Y UW Z",
    "wi": "W AY",
    "fi": "F AY",
    "wifi": "W AY F AY",
    "wind": "W IH N D",
}
_TURNS: Final = 4
_BITS_PER_WORD: Final = 8
_NEARNESS: Final = 0.05  # A question costs this much entropy for each letter of distance.
_BASE: Final = len(PHONEMES) + 1  # While aligning, a sound is a number of up to two digits in this base.
_SOUNDS_MAX: Final = 255 - QUESTIONS

_Aligned = dict[str, list[int]]


def train_letters(dictionary: Dictionary) -> bytes:
    """Return the file for the words of a dictionary in ARPAbet that have at most two phonemes per letter."""
    readings = {**dictionary, **{word: tuple(sounds.split()) for word, sounds in _IN_COMMANDS.items()}}
    aligned = _aligned({word: sounds for word, sounds in readings.items() if re.fullmatch("[a-z][a-z']+", word)})
    counts = Counter(sound for sounds in aligned.values() for sound in sounds)
    numbers = {sound: number for number, (sound, _) in enumerate(counts.most_common(_SOUNDS_MAX))}
    rows: dict[str, bytearray] = {letter: bytearray() for letter in ALPHABET}
    bits = np.zeros(_BITS_PER_WORD * len(aligned), bool)
    for word, sounds in aligned.items():
        if all(sound in numbers for sound in sounds):
            bits[list(filter_bits(word, len(bits)))] = True
            numbered = [numbers[sound] for sound in sounds]
            for at, letter in enumerate(word):
                rows[letter] += context(word, at, numbered[at + 1 :]) + bytes([numbered[at]])
    names = (" ".join(PHONEMES[digit - 1] for digit in divmod(sound, _BASE) if digit) for sound in numbers)
    sections = [",".join(names).encode(), np.packbits(bits, bitorder="little").tobytes()]
    sections += [bytes(_grown(np.frombuffer(table, np.uint8).reshape(-1, QUESTIONS + 1))) for table in rows.values()]
    return SECTIONS.pack(*map(len, sections)) + b"".join(sections)


def _aligned(dictionary: Dictionary) -> _Aligned:
    """Give each letter its sound, by finding the likeliest alignments and counting their sounds in turns."""
    shapes = defaultdict(list)
    for word, phonemes in dictionary.items():
        if len(phonemes) <= 2 * len(word):
            shapes[len(word), len(phonemes)].append(word)
    groups = [
        (
            words,
            np.array([[ALPHABET.index(letter) for letter in word] for word in words]),
            np.array([[PHONEMES.index(phoneme) + 1 for phoneme in dictionary[word]] for word in words]),
        )
        for words in shapes.values()
    ]
    # The first counts come from the words that have as many phonemes as letters.
    counts = np.full((len(ALPHABET), _BASE**2), 0.01)
    for _, letters, digits in groups:
        if letters.shape == digits.shape:
            np.add.at(counts, (letters, digits), 1)
    counts[:, 0] = 0.1 * counts.sum(axis=1)
    aligned: _Aligned = {}
    for _ in range(_TURNS):
        scores = np.log(counts / counts.sum(axis=1, keepdims=True))
        counts = np.full_like(counts, 0.01)
        for words, letters, digits in groups:
            sounds = _likeliest(letters, digits, scores)
            np.add.at(counts, (letters, sounds), 1)
            aligned.update(zip(words, sounds.tolist(), strict=True))
    return aligned


def _likeliest(letters: I64, digits: I64, scores: NDArray[np.float64]) -> I64:
    """Return the sound of each letter [words, letters], for words with equally many letters and phonemes."""
    count, phonemes = digits.shape
    last = np.pad(digits, ((0, 0), (1, 0)))
    # This is the sound of a letter that takes no, one or two phonemes, by the number of phonemes up to its end.
    sounds = np.stack([np.zeros_like(last), last, np.roll(last, 1, axis=1) * _BASE + last])
    best = np.full((count, phonemes + 1), -np.inf)
    best[:, 0] = 0
    choices = []
    for column in letters.T:
        before = np.pad(best, ((0, 0), (2, 0)), constant_values=-np.inf)
        totals = np.stack([before[:, 2:], before[:, 1:-1], before[:, :-2]]) + scores[column[:, None], sounds]
        # Rounding lets the two ways to read a double letter tie, so that every word gets the same one.
        choices.append(totals.round(6).argmax(axis=0))
        best = totals.max(axis=0)
    words = np.arange(count)
    ends = np.full(count, phonemes)
    found = []
    for choice in reversed(choices):
        taken = choice[words, ends]
        found.append(sounds[taken, words, ends])
        ends = ends - taken
    return np.stack(found[::-1], axis=1)


def _grown(table: NDArray[np.uint8]) -> Iterator[int]:
    """Yield the bytes of a tree for rows of a context and a sound. Each question leaves the least entropy."""
    pending = [table]
    while pending:
        rows = pending.pop()
        sounds, labels = np.unique(rows[:, -1], return_inverse=True)
        totals = np.bincount(labels)
        question = _best_question(rows[:, :-1], labels, totals) if len(sounds) > 1 else None
        if question is None:
            yield QUESTIONS + (int(sounds[totals.argmax()]) if len(rows) else 0)
        else:
            yield from question
            is_yes = rows[:, question[0]] == question[1]
            pending += [rows[~is_yes], rows[is_yes]]


def _best_question(contexts: NDArray[np.uint8], labels: I64, totals: I64) -> tuple[int, int] | None:
    keys = contexts + 256 * np.arange(QUESTIONS)
    counts = np.bincount((keys * len(totals) + labels[:, None]).ravel(), minlength=256 * QUESTIONS * len(totals))
    sizes = np.bincount(keys.ravel())
    splitting = np.flatnonzero((sizes > 0) & (sizes < len(labels)))
    if not len(splitting):
        return None
    yes = counts.reshape(-1, len(totals))[splitting]
    entropy = sum(xlogy(n.sum(axis=1), n.sum(axis=1)) - xlogy(n, n).sum(axis=1) for n in (yes, totals - yes))
    # Among equally good questions, one about a near letter is the likeliest to hold for other words.
    entry = splitting // 256
    distance = np.where(entry < 2 * REACH, np.abs(entry - REACH + 0.5), 2)
    return divmod(int(splitting[np.argmin(entropy + _NEARNESS * distance)]), 256)
