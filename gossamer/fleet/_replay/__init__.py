"""Recompute what boards have learned from their journals."""
