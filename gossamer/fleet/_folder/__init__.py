"""Keep a built fleet on disk: its keys, its register of boards and its releases."""
