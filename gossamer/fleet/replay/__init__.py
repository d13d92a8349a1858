"""Recompute what boards have learned from their journals, or fetch it from the boards (SPEC.md 15.7, 15.8).

Start at `replay`, which repeats each journal on a `twin` of its board and compares the bits.
"""
