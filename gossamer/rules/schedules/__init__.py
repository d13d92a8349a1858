"""The built-in learning-rate schedules (SPEC.md 8): `adastair.py`, `adaloss.py` and `cosine.py`.

The numpy engine runs each class as Python, and `make format` translates it into a header in firmware/node. Each file
imports only `gossamer.rules`, so a copy of it is a complete schedule of your own (docs/experiments/rules.md).

The core passes a class its words of the image and its part of the checkpoint as they are stored. The order of the
options and of the kept fields therefore must not change.
"""

from typing import Any

from gossamer.rules.library import import_class


def __getattr__(name: str) -> Any:
    """Offer each class under its name, such as `AdaStair`, for a rule file to inherit from."""
    return import_class(__name__, name)
