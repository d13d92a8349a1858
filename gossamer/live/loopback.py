"""Serve pages on the loopback, to those who know their address."""

from __future__ import annotations

import asyncio
import secrets
import socket
import threading
from collections.abc import Sequence
from concurrent.futures import Future
from http import HTTPStatus
from types import TracebackType
from typing import Final, Self

import uvicorn
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.routing import Route

HEADERS: Final = {"Cache-Control": "no-store", "Referrer-Policy": "no-referrer"}
_HOSTS: Final = ("127.0.0.1", "localhost")  # another name for this machine may be a trick of a page elsewhere
_LAST_S: Final = 5  # for a browser that does not read its last answer


class _QuietServer(uvicorn.Server):
    """Sleep until `ended`: uvicorn's own loop takes the interpreter from the run ten times a second."""

    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__(config)
        self.ended: Future[None] = Future()

    async def main_loop(self) -> None:
        await asyncio.wrap_future(self.ended)


class LoopbackServer:
    """A context manager that serves routes in a thread. Raises OSError if the port is taken.

    Every route begins with `/{token}/`, and calls `_admit` first.
    """

    def __init__(self, routes: Sequence[Route], port: int) -> None:
        self._token = secrets.token_urlsafe(18)
        listener = socket.create_server(("127.0.0.1", port))
        self._port = listener.getsockname()[1]
        app = Starlette(routes=routes)
        config = uvicorn.Config(
            app, ws="none", lifespan="off", log_config=None, access_log=False, timeout_graceful_shutdown=_LAST_S
        )
        self._server = _QuietServer(config)
        self._thread = threading.Thread(target=self._server.run, args=([listener],), daemon=True)

    @property
    def address(self) -> str:
        """Return where the page is; without its token nobody sees anything."""
        return f"http://127.0.0.1:{self._port}/{self._token}/"

    def __enter__(self) -> Self:
        self._thread.start()
        while self._thread.is_alive() and not self._server.started:
            self._thread.join(0.01)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._server.should_exit = True  # for a uvicorn that does not call main_loop
        self._server.ended.set_result(None)
        self._thread.join()

    def _admit(self, request: Request) -> None:
        token = request.path_params["token"]
        host = request.headers.get("Host", "").partition(":")[0]
        if not secrets.compare_digest(token.encode(), self._token.encode()) or host not in _HOSTS:
            raise HTTPException(HTTPStatus.NOT_FOUND)
