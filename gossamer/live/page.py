"""Wrap a report's body in the page that keeps it up to date."""

from __future__ import annotations

from gossamer.report import SCRIPT, asset, document


def live_page(number: int, body: str) -> str:
    """Return the whole page; its script asks for the bodies after this `number`."""
    page = document("Live page", body, style=asset("live.css"), script=SCRIPT + asset("trials.js") + asset("live.js"))
    return page.replace("</main>", f'</main><p id="live" role="status" data-number="{number}"></p>', 1)
