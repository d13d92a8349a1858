"""Serve the page of one fleet to a browser on this machine."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from gossamer.extras.browser.site import write_site
from gossamer.fleet.config.fleet import Fleet
from gossamer.live import FileServer

# A browser keeps lessons and permissions by port, so the next start finds them only at the same one.
PORT: Final = 8470


@contextmanager
def serve_fleet(fleet: Fleet, say: Callable[[str], None]) -> Iterator[str]:
    """Build the page, and yield its address while it is served. `say` gets remarks. Raises GossamerError."""
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        write_site([fleet], Path(folder), say)
        try:
            server = FileServer(Path(folder), PORT)
        except OSError:
            server = FileServer(Path(folder))
            say(
                f"warning: port {PORT} is in use, so the page lacks earlier lessons, and the next start will lack the "
                "new ones; download them, or stop the other program and start again"
            )
        with server:
            yield server.address
