"""The front ends in firmware/fleet/sensing, and the fleets that use them."""
