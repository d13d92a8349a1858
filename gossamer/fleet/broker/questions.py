"""Read the questions of unsure boards, and write answers to them (SPEC.md 15.17)."""

from __future__ import annotations

import struct
from collections.abc import Callable
from dataclasses import dataclass, fields, replace
from typing import Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.protocol.sealing import seal, unseal
from gossamer.spec.constants import COORDINATOR, NONCE_BYTES, Answer, MessageType
from gossamer.spec.errors import FrameError
from gossamer.spec.image import parse_image
from gossamer.spec.wire import Reassembler, ReplayWindow, fragment_message, pack_frame, parse_frame
from gossamer.util.text import counted

Teacher = Callable[[NDArray[np.uint8]], NDArray[np.float64]]  # the stored features [F] -> probabilities [classes]
_QUESTION: Final = struct.Struct("<IBB")  # the features follow
_ANSWER: Final = struct.Struct(f"<{NONCE_BYTES}sIB")
_OPEN_MESSAGES: Final = 64


@dataclass(frozen=True)
class Question:
    """Hold a board's question. `nonce` names the board's start, from which `number` counts."""

    board: int
    nonce: bytes
    number: int
    likeliest: tuple[int, ...]  # the board's two likeliest classes; none while it has learned nothing
    features: bytes
    ms: int  # when it arrived


@dataclass(frozen=True)
class Counts:
    """Hold the note ASKING: what a board has counted since its start."""

    asked: int = 0
    in_time: int = 0
    withheld: int = 0  # unsure windows beyond `most_a_minute`
    late: int = 0  # answers, as are the next two
    repeated: int = 0
    invalid: int = 0
    compared: int = 0  # windows that a model and a person have labelled
    different: int = 0

    @classmethod
    def parse(cls, data: bytes) -> Self:
        """Read the note; later firmware may append words."""
        count = len(fields(cls))
        return cls(*struct.unpack_from(f"<{count}I", data.ljust(4 * count, b"\0")))

    def __str__(self) -> str:
        parts = [f"asked {counted(self.asked, 'question')}, {self.in_time} answered in time"]
        if self.withheld:
            parts.append(f"{self.withheld} more exceeded ask.most_a_minute")
        if dropped := [f"{count} {why}" for why in ("late", "repeated", "invalid") if (count := getattr(self, why))]:
            parts.append(f"other answers: {', '.join(dropped)}")
        if self.compared:
            parts.append(f"a person disagreed with {self.different} of {counted(self.compared, 'answer')}")
        return "; ".join(parts)


class Answerer:
    """Take the frames that boards send to their owner, and answer their questions with `teacher`, if there is one.

    `key` tags the fleet's frames. `on_question` hears each new question, and the teacher's class or None.
    """

    def __init__(self, image: bytes, key: bytes, teacher: Teacher | None) -> None:
        parsed = parse_image(image)
        self.on_question: Callable[[Question, int | None], None] = lambda question, label: None
        self._key, self._teacher = key, teacher
        self._mtu, self._features = int(parsed.config["mtu"]), parsed.test_x.shape[1]
        self._fragments = Reassembler(_OPEN_MESSAGES)
        self._seen: dict[tuple[int, bytes], ReplayWindow] = {}
        self._frames: list[tuple[int, bytes]] = []
        self._seq = 0

    def hear(self, ms: int, frame: bytes) -> bool:
        """Take a frame; return whether it is one of this fleet's."""
        try:
            parsed = parse_frame(frame, self._key)
        except FrameError:
            return False
        sealed = self._fragments.take(parsed) if parsed.type == MessageType.QUESTION else None
        message = b"" if sealed is None else unseal(replace(parsed, payload=sealed), self._key)
        if sealed is not None and len(message) == _QUESTION.size + self._features:
            number, *best = _QUESTION.unpack_from(message)
            nonce, features = bytes(sealed[1 : 1 + NONCE_BYTES]), message[_QUESTION.size :]
            self._take(Question(parsed.src, nonce, number, () if 255 in best else tuple(best), features, ms))
        return True

    def label(self, question: Question, label: int) -> None:
        """Give a person's answer."""
        self._send(question, Answer.LABEL, bytes([label]))

    def tick(self, ms: int) -> list[tuple[int, bytes]]:
        """Return the frames that wait to be sent, each with its board."""
        frames, self._frames = self._frames, []
        return frames

    def _take(self, question: Question) -> None:
        seen = self._seen.setdefault((question.board, question.nonce), ReplayWindow())
        if not seen.is_new(question.number):
            return
        seen.note(question.number)
        label = None
        if self._teacher is not None:
            probabilities = self._teacher(np.frombuffer(question.features, np.uint8))
            if np.isfinite(probabilities).all():
                label, second = np.argsort(-probabilities, kind="stable")[:2].tolist()
                votes = np.rint(255 * probabilities).astype(int).tolist()
                self._send(question, Answer.VOTES, bytes([label, votes[label], second, votes[second]]))
        self.on_question(question, label)

    def _send(self, question: Question, kind: Answer, body: bytes) -> None:
        message = _ANSWER.pack(question.nonce, question.number, kind) + body
        way = MessageType.ANSWER, COORDINATOR, question.board
        frames = fragment_message(*way, 0, self._seq + 1, seal(*way, message, self._key), self._mtu, True)
        self._seq += len(frames)
        self._frames += [(question.board, pack_frame(frame, self._key)) for frame in frames]
