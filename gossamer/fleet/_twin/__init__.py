"""Run the firmware of a fleet's boards on the PC, in virtual time."""
