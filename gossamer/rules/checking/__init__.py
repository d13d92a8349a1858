"""Check and analyse the lowered tree of a class. Start with `checks.py`."""
