"""Frozen features. They keep working, and nothing in the core imports them."""
