"""Fleets that learn in bursts (firmware/fleet/learners/bursts)."""
