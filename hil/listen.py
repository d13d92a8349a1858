"""Hear what boards say by themselves: which node they are, or words of whatever runs there."""

from __future__ import annotations

import contextlib
import re
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from gossamer.errors import RunError
from gossamer.hil.bench import Bench, Port, as_mac
from gossamer.link.lines import Stream
from gossamer.spec.constants import COORDINATOR, MTU_MAX, MessageType
from gossamer.spec.errors import FrameError, MalformedError
from gossamer.spec.messages import Hello
from gossamer.spec.wire import CobsStream, parse_frame

HELLO_S: Final = 3.0  # a node says HELLO every two seconds until it is welcomed
_READ_BYTES: Final = 1 << 12
_POLL_S: Final = 0.005
_WORDS_MAX: Final = 4096
_MAC: Final = re.compile(r"MAC ([0-9a-f]{12})")


@dataclass
class Voice:
    """Hold what one board said."""

    port: Port
    error: str | None = None  # why it could not be heard
    node: int | None = None
    hello: Hello | None = None
    words: str = ""
    _frames: CobsStream = field(init=False, repr=False)

    def __post_init__(self) -> None:
        self._frames = CobsStream(MTU_MAX, on_garbage=self._note)

    @property
    def mac(self) -> str:
        """Return its MAC address, if it named one or its port has it."""
        found = _MAC.search(self.words)
        return self.port.mac if found is None else as_mac(found[1])

    def hear(self, data: bytes, key: bytes | None) -> None:
        """Take what came."""
        for raw in self._frames.feed(data):
            with contextlib.suppress(FrameError, MalformedError):
                frame = parse_frame(raw, key)
                if frame.type == MessageType.HELLO and frame.dst == COORDINATOR:
                    self.node, self.hello = frame.src, Hello.parse(frame.payload)

    def _note(self, garbage: bytes) -> None:
        if len(self.words) < _WORDS_MAX:
            self.words += "".join(re.findall(r"[\x20-\x7e\n]+", garbage.decode("latin-1"))) + "\n"


def hear(
    bench: Bench, ports: Sequence[Port], time_s: float = HELLO_S, *, reset: bool = False, key: bytes | None = None
) -> list[Voice]:
    """Listen to boards side by side, until each has said HELLO (with a valid tag, if a key is given) or time is up."""
    voices = [Voice(port) for port in ports]
    with contextlib.ExitStack() as stack:
        awaited = []
        for voice in voices:
            try:
                stream = stack.enter_context(contextlib.closing(bench.open(voice.port, reset=reset)))
                awaited.append((voice, stream))
            except (OSError, RunError) as error:
                voice.error = error.what if isinstance(error, RunError) else error.strerror or str(error)
        deadline_s = time.monotonic() + time_s
        while awaited and time.monotonic() < deadline_s:
            awaited = [(voice, stream) for voice, stream in awaited if listen(voice, stream, key) and not voice.hello]
            time.sleep(_POLL_S)  # Windows has no select() for ports
    return voices


def listen(voice: Voice, stream: Stream, key: bytes | None) -> bool:
    """Read what came; return whether the board is still there."""
    try:
        data = stream.recv(_READ_BYTES)
    except BlockingIOError:
        return True
    except OSError as error:
        voice.error = error.strerror or str(error)
        return False
    if not data:
        voice.error = "the port went away"
    voice.hear(data, key)
    return bool(data)
