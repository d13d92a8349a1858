"""The starting weights of a fleet."""
