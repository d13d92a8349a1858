"""Synthesize voices for fleets that have no recordings."""
