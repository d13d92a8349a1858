"""Describe a run of `gossamer models speech`, without importing PyTorch."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class SpeechRequest:
    """Hold the arguments of the command."""

    corpora: Sequence[Path]
    out: Path
    steps: int
    seed: int = 1
    dictionary: Path | None = None
    noise: Sequence[Path] = ()
    without: str = ""
    commands: Path | None = None
    talk: Sequence[Path] = ()
