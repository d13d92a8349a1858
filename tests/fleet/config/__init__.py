"""The fleet file, its options and its errors."""
