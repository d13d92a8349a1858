"""The speech model that Gossamer ships, `english_1.tflite`, and its training."""
