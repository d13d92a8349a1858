"""The front ends in firmware/fleet_runtime/sensing, and the fleets that use them."""
