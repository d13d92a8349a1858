"""Find the modules that were released at the top of the package, and now lie in its private packages.

`import gossamer` loads this file, so it imports nothing until one of these names is used. older_names.py does the rest.
"""

from __future__ import annotations

TYPE_CHECKING = False

if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import ModuleType

_UTILITIES = "broker cache files formats keys outcome processors selftest statistics streams table"
MOVED = {
    "gossamer.air": "gossamer._network",
    "gossamer.comparison": "gossamer._results.comparison",
    "gossamer.door": "gossamer._api",
    "gossamer.logs": "gossamer._results.logs",
    "gossamer.starts": "gossamer._starters",
    "gossamer.trials": "gossamer._study",
    "gossamer.words": "gossamer._util.text",
    **{f"gossamer.{name}": f"gossamer._util.{name}" for name in _UTILITIES.split()},
}


class MovedFinder:
    """An entry of sys.meta_path. It must come first, as an updated clone may still have a folder door/__pycache__."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return the spec of a moved module's alias, or None for any other name."""
        if fullname not in MOVED:
            return None
        from gossamer.older_names import add_moved

        return add_moved(MOVED).find_spec(fullname, path, target)
