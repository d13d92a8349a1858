"""Encode and decode what boards and the PC say to each other."""
