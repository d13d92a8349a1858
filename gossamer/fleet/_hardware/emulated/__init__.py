"""Run a fleet's real ESP-IDF program in Espressif's QEMU: `gossamer fleet try --on chip`.

emulator  finds QEMU, and gives its command
project   builds the owner's project with the stand-ins of firmware/port/esp_idf/emulator
console   reads a board's log, and explains its faults
board     runs one board, and compares it with the same board on the PC
air       runs the fleet
"""
