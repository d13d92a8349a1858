"""Run experiments on emulated boards: the firmware for the ESP32-S3's processor, one QEMU a node."""

from gossamer.twin_emu.firmware import node_image
from gossamer.twin_emu.place import EmuPlace

__all__ = ["EmuPlace", "node_image"]
