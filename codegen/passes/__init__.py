"""Check and rewrite a `Graph` before it is lowered: infer shapes, fold constants, narrow weights."""
