"""The image that all boards of a fleet read: its features, plans and limits."""
