"""External components for ESPHome (docs/fleets/esphome.md). They import only ESPHome and the standard library."""
