"""Set up the simulated device of a board, and check what its driver delivers (docs/fleets/devices.md)."""
