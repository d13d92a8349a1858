"""The learners in firmware/fleet_runtime/learners, except for bursts."""
