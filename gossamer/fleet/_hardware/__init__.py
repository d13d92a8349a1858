"""Flash whole chips, and test them on USB or in Espressif's QEMU."""
