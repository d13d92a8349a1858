"""Carry data frames between nodes as links or a radio would, in virtual or in real time."""

# These are shared with Gossamer's other packages, and are not supported API.
from gossamer.network.channel import Channel as Channel
from gossamer.network.timetable import Timetable as Timetable
from gossamer.network.wifi import WifiQueue as WifiQueue
