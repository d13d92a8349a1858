"""Flashing, and whole chips on USB or in Espressif's QEMU."""
