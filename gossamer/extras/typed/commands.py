"""Turn the options `typed`, `say`, `pronounce` and `wake_word` of a fleet into commands with prototypes."""

from __future__ import annotations

import difflib
import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final, NamedTuple

from .encoding import TextEncoder
from .errors import TypedError, WordingError
from .phrases import Phrase, meaning_key
from .pronouncing import Word, pronounce
from .reading import plain

WORDINGS_MAX: Final = 255  # as in gossamer/spec/constants.py
MARGIN_MAX: Final = 0.3
NO_CLASS: Final = -1  # The label of a wake word or a rival.


class CommandError(TypedError):
    """A mistake in the option at `key`, such as ("say", "lamp")."""

    def __init__(self, key: tuple[str, ...], what: str, fix: str) -> None:
        super().__init__(what, fix)
        self.key = key


class Wording(NamedTuple):
    """One way to say the command of a class."""

    label: int
    name: str
    text: str
    words: tuple[Word, ...]

    @property
    def phonemes(self) -> tuple[str, ...]:
        """Return the sounds of all its words."""
        return tuple(phoneme for word in self.words for phoneme in word.phonemes)

    @property
    def phrase(self) -> Phrase:
        """Return its words as they are read aloud."""
        return tuple(word.text for word in self.words)

    def features(self, encoder: TextEncoder) -> bytes:
        """Return its prototype as an image holds it."""
        return _encoded(encoder, self.phonemes)


@lru_cache(maxsize=1024)
def _encoded(encoder: TextEncoder, phonemes: tuple[str, ...]) -> bytes:
    return bytes(128 + value for value in encoder.prototype(phonemes))


@dataclass(frozen=True)
class Commands:
    """The options that say which classes are typed commands, and how these sound."""

    classes: Sequence[str]
    typed: bool = False
    say: Mapping[str, Sequence[str]] = field(default_factory=dict)
    pronounce: Mapping[str, str] = field(default_factory=dict)
    background: str | None = None
    margin: float | None = None
    variants: bool | None = None
    wake_word: Sequence[str] = ()

    def texts_of(self, name: str) -> Sequence[str]:
        """Return the wordings of a class as they were typed. A class without any can only be taught."""
        return self.say.get(name, [name] if self.typed and name != self.background else [])

    @property
    def names(self) -> list[str]:
        """Return the classes that have a wording."""
        return [name for name in self.classes if self.texts_of(name)]

    @property
    def has_texts(self) -> bool:
        """Whether anything needs a text encoder."""
        return bool(self.names or self.wake_word)

    def wake_words(self, encoder: TextEncoder | None = None) -> list[Wording]:
        """Return the wordings of the wake word. Raises CommandError."""
        if len(self.wake_word) > WORDINGS_MAX:
            raise CommandError(("wake_word",), f"has {len(self.wake_word)} wordings", f"allowed {WORDINGS_MAX}")
        found = []
        for text in self.wake_word:
            try:
                found.append(Wording(NO_CLASS, "", text, pronounce(text, self.pronounce)))
                if encoder is not None:
                    encoder.seconds(found[-1].phonemes)
            except WordingError as error:
                what = f"{text!r} cannot be typed, because {error.what}"
                raise CommandError(("wake_word",), what, 'choose English words, such as "hey jarvis"') from error
        return found

    def wordings(self, encoder: TextEncoder | None = None) -> list[Wording]:
        """Return the wordings of all classes in order, without those that repeat a sound. Raises CommandError.

        If an encoder is given, it must know all their phonemes.
        """
        self._check_names()
        by_sound: dict[tuple[str, ...], Wording] = {}
        spoken: set[str] = set()
        for label, name in enumerate(self.classes):
            for text in self.texts_of(name):
                wording = Wording(label, name, text, self._words(name, text))
                if encoder is not None:
                    self._check_phonemes(wording, encoder)
                spoken.update(word.text for word in wording.words)
                first = by_sound.setdefault(wording.phonemes, wording)
                if first.label != label:
                    what = f"{text!r} sounds the same as {first.text!r}, so no board can tell them apart"
                    if text == first.text:
                        what = f"{text!r} is said for both {first.name!r} and {name!r}"
                    key = self._key(name if name in self.say else first.name)
                    raise CommandError(key, what, "choose other words for one of them")
        for wake_word in self.wake_words(encoder):
            self._check_wake_word(wake_word, by_sound.values())
            spoken.update(wake_word.phrase)
        for word in self.pronounce:
            if not spoken & {plain(word).lower(), f"{plain(word).lower()}'s"}:
                raise CommandError(("pronounce", word), "is in no wording", _nearest(word, spoken) or "remove it")
        if len(by_sound) > WORDINGS_MAX:
            raise CommandError(("say",), f"has {len(by_sound)} wordings", f"allowed {WORDINGS_MAX}")
        return list(by_sound.values())

    def _check_wake_word(self, wake_word: Wording, wordings: Collection[Wording]) -> None:
        key = meaning_key(wake_word.phrase)
        names = [
            wording.name
            for wording in wordings
            if wording.phonemes == wake_word.phonemes or (key and key == meaning_key(wording.phrase))
        ]
        names += [name for name in self.classes if not self.texts_of(name) and name.lower() == wake_word.text.lower()]
        if names:
            what = f"{wake_word.text!r} is also the command of the class {names[0]!r}"
            fix = "choose another wake word, or reword that class with `say`; a wake word needs no class"
            raise CommandError(("wake_word",), what, fix)

    def _check_names(self) -> None:
        for name in self.say:
            if name not in self.classes:
                fix = _nearest(name, self.classes) or f"add it to classes, or use one of {', '.join(self.classes)}"
                raise CommandError(("say", name), "is not a class", fix)
            if name == self.background and self.say[name]:
                raise CommandError(("say", name), "is the background, which is never reported", "remove it")
        for word, phonemes in self.pronounce.items():
            try:
                pronounce(word, {word: phonemes})
            except WordingError as error:
                raise CommandError(("pronounce", word), error.what, error.fix) from error

    def _words(self, name: str, text: str) -> tuple[Word, ...]:
        try:
            return pronounce(text, self.pronounce)
        except WordingError as error:
            fix = f"{error.fix}; a class is only taught if `say` has {json.dumps(name, ensure_ascii=False)} with []"
            raise CommandError(self._key(name), error.what, fix) from error

    def _check_phonemes(self, wording: Wording, encoder: TextEncoder) -> None:
        try:
            encoder.seconds(wording.phonemes)
        except WordingError as error:
            what = f"{wording.text!r} cannot be typed, because {error.what}"
            raise CommandError(self._key(wording.name), what, error.fix) from error

    def _key(self, name: str) -> tuple[str, ...]:
        return ("say", name) if name in self.say else ("classes",)


def wording_rows(wordings: Sequence[Wording], encoder: TextEncoder) -> list[tuple[int, bytes]]:
    """Return each wording's label and prototype, as the block GIVEN holds them."""
    return [(wording.label, wording.features(encoder)) for wording in wordings]


def _nearest(name: str, names: Collection[str]) -> str | None:
    """Suggest a name. ESPHome loads this package alone, so it cannot import `gossamer.util.suggestions`."""
    folded = {one.casefold(): one for one in sorted(names)}
    found = difflib.get_close_matches(name.casefold(), folded, 1)
    return f"did you mean {folded[found[0]]!r}?" if found else None
