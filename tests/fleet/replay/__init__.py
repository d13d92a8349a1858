"""Journals, and what is recomputed from them."""
