"""Keep the messages for a free-running board within what its receive buffer holds."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

Send = Callable[[], None]


class SendWindow:
    """Send one node's messages in order, but at most `frames` data frames before it has confirmed them.

    `ask` sends a question that the node answers as soon as it has read it; call `confirm` with that answer. Without
    `frames`, everything is sent at once.
    """

    def __init__(self, frames: int | None, ask: Send) -> None:
        self._frames = frames
        self._ask = ask
        self._unconfirmed = 0
        self._waiting: deque[tuple[Send, bool]] = deque()

    def put(self, send: Send, *, is_data: bool = False) -> None:
        """Call a function that sends a message, now or when those before it have left."""
        if self._frames is None:
            send()
            return
        self._waiting.append((send, is_data))
        self._send_waiting()

    def confirm(self) -> None:
        """Note that the node has emptied its buffer."""
        if self._unconfirmed == self._frames:
            self._unconfirmed = 0
            self._send_waiting()

    def _send_waiting(self) -> None:
        while self._waiting and self._unconfirmed != self._frames:
            send, is_data = self._waiting.popleft()
            send()
            self._unconfirmed += is_data
            if self._unconfirmed == self._frames:
                self._ask()
