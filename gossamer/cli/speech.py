"""Carry out `gossamer models speech`."""

from __future__ import annotations

from importlib.util import find_spec

from gossamer.cli.codegen import CONSOLE
from gossamer.errors import GossamerError
from gossamer.extras.speech.request import SpeechRequest
from gossamer.util.installing import install_extra


def train_speech_model(request: SpeechRequest) -> None:
    """Train it, and print what happens. Raises GossamerError, OSError."""
    if find_spec("torch") is None:
        raise GossamerError("training a speech model needs PyTorch", None, install_extra("torch"))
    from gossamer.extras.speech.run import train_speech

    train_speech(request, CONSOLE)
