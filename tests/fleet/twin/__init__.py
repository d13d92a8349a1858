"""Boards on the PC, with their radio and their devices."""
