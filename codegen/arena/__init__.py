"""Decide where every tensor lives, and pack those in RAM into arenas."""
