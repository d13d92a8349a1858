"""Set up the simulated device of a board, and compare what its driver delivers (docs/fleets/devices.md)."""
