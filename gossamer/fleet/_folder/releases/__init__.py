"""Store, sign and send the releases of a fleet (docs/fleets/fleet-updating.md, SPEC.md 15.20)."""
