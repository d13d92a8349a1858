"""Fleets that learn in bursts (firmware/fleet_runtime/learners/bursts)."""
