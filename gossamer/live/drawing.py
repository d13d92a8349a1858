"""Draw a live page when it is time, once for everybody who looks."""

from __future__ import annotations

import asyncio
import threading
import time
from concurrent.futures import Future
from functools import cached_property
from html import escape
from typing import Final

from gossamer.errors import GossamerError
from gossamer.live.subjects import Subject

_EVERY_S: Final = 0.42  # between two drawings, so that a round shows within half a second
_SHARE: Final = 0.25  # of the time that drawing takes at most: a very large page comes later
_LOOK_S: Final = 0.1  # between two looks for a change
_HELD_S: Final = 20.0  # an answer waits so long for something new
_BACK_S: Final = 1.0  # a browser that was answered asks again within this time


class Drawing:
    """Hold the newest body of a page, and its number. One event loop asks; any thread may end it."""

    def __init__(self, subject: Subject) -> None:
        self._subject = subject
        self._seen: object = None
        self._number, self._body = 0, ""
        self._next_s = 0.0
        self._ended: Future[None] = Future()
        self._told_end = threading.Event()

    async def newer_than(self, number: int) -> tuple[int, str]:
        """Return the page's number and body, as soon as there is a newer one, or when waiting gets long."""
        end_s = time.monotonic() + _HELD_S
        while not self._ended.done():
            if time.monotonic() >= self._next_s:
                self._look()
            if self._number > number or time.monotonic() > end_s:
                return self._number, self._body
            await asyncio.wait([self._woken], timeout=self._next_s - time.monotonic())
        self._look()
        self._told_end.set()
        return self._number, self._body

    def end(self) -> None:
        """Let nobody wait any longer; a browser that is between two questions gets time to ask for the last page."""
        self._ended.set_result(None)
        if self._number:
            self._told_end.wait(_BACK_S)

    @cached_property
    def _woken(self) -> asyncio.Future[None]:
        return asyncio.wrap_future(self._ended)

    def _look(self) -> None:
        """Draw again if something has changed."""
        now_s, begun_s = time.monotonic(), time.thread_time()
        self._next_s = now_s + _LOOK_S
        try:
            if (state := self._subject.state()) == self._seen:
                return
            self._seen = state
            self._body = self._subject.body()
        except (GossamerError, OSError) as error:  # deleted, or damaged: the page says so, and waits for another
            self._body = f'<p class="lead">{escape(str(error))}</p>'
        took_s = time.thread_time() - begun_s if self._number else 0.0  # the first drawing reads all that went before
        self._number += 1
        self._next_s = now_s + max(_EVERY_S, took_s / _SHARE)
