"""Run, build and judge fleets: boards that learn from their own sensors (docs/fleets/fleets.md)."""
