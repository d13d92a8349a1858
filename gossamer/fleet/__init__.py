"""Run, build and judge fleets: boards that learn from their own sensors (docs/fleets/fleets.md)."""

from gossamer.older_names import keep_moved

keep_moved(__name__)
