"""Published methods and Steady as rule files, which experiments select by name (docs/experiments/methods.md).

Each file imports only `gossamer.rules`, so that the copy in a run's folder, or a user's own, is complete.
"""

from gossamer.rules.methods._names import METHODS, source_of
from gossamer.rules.methods._privacy import DELTA, epsilon

__all__ = ["METHODS", "epsilon", "source_of"]
