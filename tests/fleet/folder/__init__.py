"""A built fleet on disk: its keys, its register and its releases."""
