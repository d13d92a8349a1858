"""The third stage: decide how C holds each whole number, and where it must check one.

A whole number is signed and has 64 bits (SPEC.md 14.2), although the tree calls its type "u32". `spans.py` and
`ranges.py` find the values that each one can take. `widths.py` keeps those that are certain to fit in `uint32_t`, which
is nearly all, makes the others "i64", and adds a check wherever the range does not rule a fault out.
"""
