"""The C in firmware/fleet_runtime: its flash, radio and outputs, and a fleet's life."""
