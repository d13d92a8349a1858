"""Small helpers that several packages use. Import each from its own module."""
