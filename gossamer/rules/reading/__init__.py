"""The first stage: read a class, and give each of its methods a typed tree. Start with `classes.py`."""
