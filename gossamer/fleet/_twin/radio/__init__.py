"""Model ESP-NOW between the boards."""
