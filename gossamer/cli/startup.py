"""Make the imports at the start of a command cheaper, where the process is ours."""

from __future__ import annotations

import gc
import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

_NO_PLUGINS: Final = "PYDANTIC_DISABLE_PLUGINS"


@contextmanager
def quick_imports() -> Iterator[None]:
    """Import without the garbage collector, which would find nothing, and without looking for pydantic's plugins.

    What was imported stays for good, so later collections skip it too.
    """
    is_ours = _NO_PLUGINS not in os.environ
    os.environ.setdefault(_NO_PLUGINS, "1")
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
        if is_ours:
            del os.environ[_NO_PLUGINS]
