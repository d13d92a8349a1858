"""Turn the recordings of a fleet into the data of an experiment (docs/fleets/fleet-tuning.md)."""
