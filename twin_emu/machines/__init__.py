"""Start and control emulated machines: QEMU, Espressif's QEMU and esp-emu, with their flash and devices."""
