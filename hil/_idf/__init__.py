"""Build and flash the ESP-IDF node, which reaches its broker over Wi-Fi."""
