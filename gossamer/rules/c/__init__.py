"""Write a lowered class as C. Start with `classes.py`."""
