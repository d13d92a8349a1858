"""Build the image that all boards of a fleet read, and check that it fits."""
