"""The speech model that Gossamer ships, `english_1.tflite` (docs/fleets/speech-model.md)."""
