"""Serve a live page on the loopback, to those who know its address."""

from __future__ import annotations

import time
from http import HTTPStatus
from types import TracebackType

import orjson
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from gossamer.errors import GossamerError
from gossamer.live.drawing import Drawing
from gossamer.live.loopback import HEADERS, LoopbackServer
from gossamer.live.page import live_page
from gossamer.live.subjects import LiveRun, Subject


class LiveServer(LoopbackServer):
    """Draw a page when somebody looks; a context manager. Raises OSError if the port is taken.

    GET /TOKEN/ gives the page, and /TOKEN/newer?NUMBER its next body, once there is one, with the processor time
    that serving has taken so far. POST /TOKEN/ask/BOARD/WHAT passes on a button of a fleet's page.
    """

    def __init__(self, subject: Subject, port: int = 0) -> None:
        self._subject = subject
        self._drawing = Drawing(subject)
        ask = Route("/{token}/ask/{board:int}/{what}", self._ask, methods=["POST"])
        super().__init__([Route("/{token}/", self._page), Route("/{token}/newer", self._newer), ask], port)

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._drawing.end()
        super().__exit__(kind, error, trace)

    async def _page(self, request: Request) -> Response:
        self._admit(request)
        return HTMLResponse(live_page(*await self._drawing.newer_than(0)), headers=HEADERS)

    async def _newer(self, request: Request) -> Response:
        self._admit(request)
        known = request.scope["query_string"]
        if not known.isdigit() or len(known) > 9:
            raise HTTPException(HTTPStatus.NOT_FOUND)
        number, body = await self._drawing.newer_than(int(known))
        page = {"number": number, "body": body, "processor_s": time.thread_time()}
        return Response(orjson.dumps(page), media_type="application/json", headers=HEADERS)

    async def _ask(self, request: Request) -> Response:
        self._admit(request)
        board, what = request.path_params["board"], request.path_params["what"]
        try:
            if isinstance(self._subject, LiveRun) and self._subject.request(board, what):
                return Response(status_code=HTTPStatus.ACCEPTED, headers=HEADERS)
            why = 'this needs a running `gossamer fleet watch`, and boards with home = "teach"'
        except (GossamerError, OSError) as error:
            why = str(error)
        return Response(why, HTTPStatus.CONFLICT, HEADERS, "text/plain")
