"""Read fleet files."""
