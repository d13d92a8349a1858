"""The learners in firmware/fleet/learners, except for bursts."""
