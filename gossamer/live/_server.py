"""Serve a live page on the loopback, to those who know its address."""

from __future__ import annotations

import asyncio
import secrets
import socket
import threading
import time
from concurrent.futures import Future
from http import HTTPStatus
from types import TracebackType
from typing import Final, Self

import orjson
import uvicorn
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from gossamer.errors import GossamerError
from gossamer.live._drawing import Drawing
from gossamer.live._page import live_page
from gossamer.live._subjects import LiveRun, Subject

_HOSTS: Final = ("127.0.0.1", "localhost")  # another name for this machine may be a trick of a page elsewhere
_HEADERS: Final = {"Cache-Control": "no-store", "Referrer-Policy": "no-referrer"}
_LAST_S: Final = 5  # for a browser that does not read its last answer


class _QuietServer(uvicorn.Server):
    """Sleep until `ended`: uvicorn's own loop takes the interpreter from the run ten times a second."""

    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__(config)
        self.ended: Future[None] = Future()

    async def main_loop(self) -> None:
        await asyncio.wrap_future(self.ended)


class LiveServer:
    """Draw a page when somebody looks; a context manager. Raises OSError if the port is taken.

    GET /TOKEN/ gives the page, and /TOKEN/newer?NUMBER its next body, once there is one, with the processor time
    that serving has taken so far. POST /TOKEN/ask/BOARD/WHAT passes on a button of a fleet's page.
    """

    def __init__(self, subject: Subject, port: int = 0) -> None:
        self._subject, self._drawing = subject, Drawing(subject)
        self._token = secrets.token_urlsafe(18)
        listener = socket.create_server(("127.0.0.1", port))
        self._port = listener.getsockname()[1]
        ask = Route("/{token}/ask/{board:int}/{what}", self._ask, methods=["POST"])
        app = Starlette(routes=[Route("/{token}/", self._page), Route("/{token}/newer", self._newer), ask])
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
        self._drawing.end()
        self._server.should_exit = True  # for a uvicorn that does not call main_loop
        self._server.ended.set_result(None)
        self._thread.join()

    async def _page(self, request: Request) -> Response:
        self._admit(request)
        return HTMLResponse(live_page(*await self._drawing.newer_than(0)), headers=_HEADERS)

    async def _newer(self, request: Request) -> Response:
        self._admit(request)
        known = request.scope["query_string"]
        if not known.isdigit() or len(known) > 9:
            raise HTTPException(HTTPStatus.NOT_FOUND)
        number, body = await self._drawing.newer_than(int(known))
        page = {"number": number, "body": body, "processor_s": time.thread_time()}
        return Response(orjson.dumps(page), media_type="application/json", headers=_HEADERS)

    async def _ask(self, request: Request) -> Response:
        self._admit(request)
        board, what = request.path_params["board"], request.path_params["what"]
        try:
            if isinstance(self._subject, LiveRun) and self._subject.request(board, what):
                return Response(status_code=HTTPStatus.ACCEPTED, headers=_HEADERS)
            why = 'this needs a running `gossamer fleet watch`, and boards with home = "teach"'
        except (GossamerError, OSError) as error:
            why = str(error)
        return Response(why, HTTPStatus.CONFLICT, _HEADERS, "text/plain")

    def _admit(self, request: Request) -> None:
        token, host = request.path_params["token"], request.headers.get("Host", "").partition(":")[0]
        if not secrets.compare_digest(token.encode(), self._token.encode()) or host not in _HOSTS:
            raise HTTPException(HTTPStatus.NOT_FOUND)
