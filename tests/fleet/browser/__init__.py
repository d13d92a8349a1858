"""Boards in a browser."""
