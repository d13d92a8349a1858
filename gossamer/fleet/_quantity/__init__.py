"""What differs in a fleet that answers with a number (SPEC.md 16.18): its rows, its weights and its scores.

Everything else takes such a fleet for a classifier. Its traces have only class 0, and boards derive the ranges.
"""
