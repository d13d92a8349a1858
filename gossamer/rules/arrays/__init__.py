"""The second stage: lower the operations on arrays to loops over elements, which need no heap.

An array is either a *view* of memory, or *lazy*: a shape and a way to compute an element (`values.py`). Operations on
lazy arrays compose, so one statement becomes one loop. No array stays lazy beyond its statement, and single numbers are
computed before the loop, in Python's order. An array that must be stored gets a static temporary (`memory.py`).

Statements are never fused, at the price of one pass over the memory each. A later statement, or a verb such as
`compute()`, can change what an earlier one read, so fusing risks silent differences from numpy. Because temporaries are
static, a length needs a bound that is known before the run.

Start with `statements.py`. Whatever could differ from numpy is refused.
"""
