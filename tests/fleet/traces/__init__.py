"""Recordings, and the traces that are read from them."""
