"""Run the firmware of a fleet's boards on the PC, in virtual time.

Start at `Air` in `boards`, which runs one process per board (firmware/port/pc). `board_process` talks to one of them.
`radio` models ESP-NOW, and `devices` sets up simulated sensors and checks their drivers.
"""
