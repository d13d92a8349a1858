"""Encode and decode what a fleet's boards exchange with the PC.

`messages` and `board_events` cover the line between a simulated board and the twin. `owner` covers the frames between
boards and their owner, `sealing` the encryption, and `journal` the records that boards keep of their learning.
"""
