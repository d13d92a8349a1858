"""What the pytest fixtures give to a test (docs/start/ci.md). Only `bench` imports pytest."""

from gossamer.testing.running import RunningBoard, RunningFleet

__all__ = ["RunningBoard", "RunningFleet"]
