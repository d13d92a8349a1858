"""Show messages without depending on the output, which may be closed, broken or no longer read."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from typing import Final, Protocol

_SHOW_S: Final = 0.25  # Waiting this long keeps a message in order with other output, unless the output is stuck.


class Post(Protocol):
    """Call a function that shows a message. Whatever it raises is dropped, and it may finish later."""

    def __call__(self, show: Callable[..., object], /, *arguments: object) -> None:
        """Call `show` with the arguments."""


@contextmanager
def messenger() -> Iterator[Post]:
    """Yield a function that shows messages in order, in a thread of their own. Leaving waits for the last one."""
    with ThreadPoolExecutor(1) as thread:

        def post(show: Callable[..., object], /, *arguments: object) -> None:
            wait([thread.submit(show, *arguments)], _SHOW_S)

        yield post
