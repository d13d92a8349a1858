"""Serve the files of a static site on the loopback."""

from __future__ import annotations

from http import HTTPStatus
from pathlib import Path
from typing import Final

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from gossamer.live.loopback import HEADERS, LoopbackServer

# The module `mimetypes` asks the system, and some installations of Windows call a script plain text.
_TYPES: Final = {
    ".css": "text/css",
    ".html": "text/html",
    ".js": "text/javascript",
    ".json": "application/json",
    ".svg": "image/svg+xml",
    ".wasm": "application/wasm",
}
_POLICY: Final = "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; frame-ancestors 'none'"


class FileServer(LoopbackServer):
    """A context manager that serves the files that a folder has now. Raises OSError if the port is taken."""

    def __init__(self, folder: Path, port: int = 0) -> None:
        self._files = {path.relative_to(folder).as_posix(): path for path in folder.rglob("*") if path.is_file()}
        super().__init__([Route("/{token}/{name:path}", self._file)], port)

    async def _file(self, request: Request) -> Response:
        self._admit(request)
        path = self._files.get(request.path_params["name"] or "index.html")
        if path is None:
            raise HTTPException(HTTPStatus.NOT_FOUND)
        headers = {**HEADERS, "Content-Security-Policy": _POLICY, "X-Content-Type-Options": "nosniff"}
        return Response(
            path.read_bytes(), headers=headers, media_type=_TYPES.get(path.suffix, "application/octet-stream")
        )
