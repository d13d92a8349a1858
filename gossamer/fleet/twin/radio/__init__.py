"""Model ESP-NOW between a fleet's boards: airtime, collisions and lost frames. Start at `espnow`."""
