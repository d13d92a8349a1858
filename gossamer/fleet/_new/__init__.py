"""Create projects for `gossamer new`: from a starter, from tables, or from recordings."""
