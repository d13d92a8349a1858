"""Fit a program to the memories and the two cores of the ESP32-S3 (docs/models/cycles.md)."""
