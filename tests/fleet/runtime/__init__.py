"""The C in firmware/fleet: its flash, radio and outputs, and a fleet's life."""
