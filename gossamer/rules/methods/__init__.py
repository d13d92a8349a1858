"""Published methods and Steady as rule files, which experiments select by name (docs/experiments/methods.md).

The package also offers each class under its name, such as `FedProx`, for a rule file to inherit from. Copies of these
files are read without running them, so a file imports only `gossamer.rules`, numpy, math and other files of this
folder, by their absolute names.

A method that is rewritten gets a new hash. The runs and fleets that began with the former text keep their copies of it.
"""

from typing import Any

from gossamer.rules.library import import_class
from gossamer.rules.method_names import METHODS, source_of
from gossamer.rules.method_privacy import DELTA, epsilon

__all__ = ["DELTA", "METHODS", "epsilon", "source_of"]


def __getattr__(name: str) -> Any:
    return import_class(__name__, name)
