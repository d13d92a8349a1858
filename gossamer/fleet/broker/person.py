"""Put the boards' questions to a person, one at a time, in the terminal and in Home Assistant."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Any, Final

from gossamer import __version__
from gossamer.fleet.broker.entities import STATE_CHARACTERS_MAX, class_key
from gossamer.fleet.broker.questions import Answerer, Question
from gossamer.spec.constants import QUESTIONS_KEPT

QUESTION_TOPIC, REPLY_TOPIC = "ask/question", "ask/reply"
REPEAT_S: Final = 30  # of the question's topic; Home Assistant shows no question after three times as long
SKIP: Final = "skip"
_NONE: Final = "no question"
_NAMED: Final = "class "  # begins a reply that names a class
_PATIENCE_MS: Final = 60_000  # after which a newer question replaces the one that is shown
_REACTION_MS: Final = 2000  # a reply so soon after such a replacement was meant for the previous question


class Interview:
    """Hold the question that is shown, and those that wait. The newest comes first, as it is the easiest to recall."""

    def __init__(self, classes: Sequence[str], answerer: Answerer, say: Callable[[str], None]) -> None:
        self.labelled = 0
        self._classes, self._answerer, self._say = classes, answerer, say
        self._shown: Question | None = None
        self._waiting: list[Question] = []
        self._shown_ms = self._deaf_until_ms = 0

    @property
    def text(self) -> str:
        """The question that is shown, in words."""
        if (question := self._shown) is None:
            return _NONE
        when = time.strftime("%H:%M:%S", time.localtime(question.ms / 1000))
        names = [self._classes[label] for label in question.likeliest if label < len(self._classes)]
        hint = f" Perhaps {' or '.join(names)}." if names else ""
        return f"What did board {question.board} sense at {when}?{hint}"[:STATE_CHARACTERS_MAX]

    def add(self, question: Question) -> None:
        """Take a new question, and drop those that its board has forgotten by now."""

        def is_kept(old: Question) -> bool:
            is_recent = old.nonce == question.nonce and question.number - old.number < QUESTIONS_KEPT
            return old.board != question.board or is_recent

        self._waiting = [*filter(is_kept, self._waiting), question]
        if self._shown is None:
            self._show_next(question.ms)
        elif not is_kept(self._shown) or question.ms - self._shown_ms > _PATIENCE_MS:
            self._deaf_until_ms = question.ms + _REACTION_MS
            self._show_next(question.ms)

    def type(self, ms: int, line: str) -> None:
        """Take a line from the terminal: the name of a class, or nothing to skip the question."""
        name = line.strip()
        if name and name not in self._classes:
            self._say(f"{name!r} is not a class; type {', '.join(self._classes)}, or only Enter to skip")
        else:
            self._reply(ms, self._classes.index(name) if name else None)

    def press(self, ms: int, payload: bytes) -> None:
        """Take a message from Home Assistant: "class NAME", the position of a class, or "skip"."""
        choices = {str(label).encode(): label for label in range(len(self._classes))} | {SKIP.encode(): None}
        choices |= {f"{_NAMED}{name}".encode(): label for label, name in enumerate(self._classes)}
        if payload in choices:
            self._reply(ms, choices[payload])
        elif payload.startswith(_NAMED.encode()):
            name = payload.decode(errors="replace").removeprefix(_NAMED)[:60]
            self._say(f"the reply {name!r} is ignored, because there is no such class; run `gossamer fleet announce`")
        else:
            self._say(f"{payload[:20]!r} on {REPLY_TOPIC} is ignored; send 0 to {len(self._classes) - 1}, or {SKIP}")

    def _reply(self, ms: int, label: int | None) -> None:
        if self._shown is None:
            self._say("the reply is ignored, because no question is open")
        elif ms < self._deaf_until_ms:
            self._say("the reply is ignored, because the question has just changed; reply again")
        else:
            if label is not None:
                self._answerer.label(self._shown, label)
                self.labelled += 1
                self._say(f"board {self._shown.board}  is told: {self._classes[label]}")
            self._show_next(ms)

    def _show_next(self, ms: int) -> None:
        self._shown, self._shown_ms = self._waiting.pop() if self._waiting else None, ms
        if self._shown is not None:
            self._say(self.text)


def questions_discovery(classes: Sequence[str], name: str) -> tuple[str, dict[str, Any]]:
    """Return the topic below Home Assistant's discovery prefix, and the message of the device that shows questions."""
    device, topics = f"gossamer-{name.replace('.', '_')}-questions", f"gossamer/{name}"
    shown = {"name": "Question", "state_topic": f"{topics}/{QUESTION_TOPIC}", "expire_after": 3 * REPEAT_S}
    components: dict[str, dict[str, Any]] = {"question": {"platform": "sensor", **shown}}
    buttons = {class_key("reply", text): (f"That was {text}", f"{_NAMED}{text}") for text in classes}
    for key, (text, payload) in (buttons | {f"reply_{SKIP}": ("Skip", SKIP)}).items():
        button = {"name": text, "command_topic": f"{topics}/{REPLY_TOPIC}", "payload_press": payload}
        components[key] = {"platform": "button", **button}
    components = {key: {**part, "unique_id": f"{device}-{key}"} for key, part in components.items()}
    return f"device/{device}/config", {
        "device": {"identifiers": [device], "name": f"{name} questions", "model": "gossamer fleet answer"},
        "origin": {"name": "gossamer", "sw_version": __version__},
        "components": components,
    }
