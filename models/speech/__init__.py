"""The speech models that Gossamer ships (docs/fleets/speech-model.md)."""
