"""Name a set of files by their contents."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping


def contents_hash(contents: Mapping[str, bytes]) -> str:
    """Return a short hash of some files and their names."""
    digests = sorted((name, hashlib.sha256(content).hexdigest()) for name, content in contents.items())
    return hashlib.sha256(repr(digests).encode()).hexdigest()[:12]
