"""Carry data frames between nodes as links or a radio would, in virtual or in real time."""

from gossamer.air._channel import Channel as Channel  # shared with Gossamer's other packages; not supported API
