"""Prepare the methods of a class for the numpy engine. Start with `form.py`."""
