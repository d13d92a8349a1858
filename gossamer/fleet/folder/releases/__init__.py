"""Number, sign, store and compare a fleet's releases (docs/fleets/fleet-updating.md, SPEC.md 15.20)."""
