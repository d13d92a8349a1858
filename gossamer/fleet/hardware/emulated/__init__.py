"""Run a fleet's real ESP-IDF program in Espressif's QEMU (`gossamer fleet try --on chip`).

Start at `air`, which runs the fleet. `board` runs one board and compares it with the same board on the PC. `project`
builds the program with the mocks of firmware/port/esp_idf/emulator, `emulator` starts QEMU, and `console` explains
the faults in a board's log.
"""
