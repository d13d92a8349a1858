"""Talk to nodes by frames: the coordinator of a run, and what carries its frames."""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily
from gossamer.link.coordinator import Coordinator
from gossamer.link.dialogue import Carrier, Dialogue, Patience, Transport
from gossamer.older_names import find_moved

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.link._events import ENDLESS, EventClock, let_leave
    from gossamer.link._in_process import InProcess
    from gossamer.link._mqtt_end import FramesLostError
    from gossamer.link._states import StateLog
    from gossamer.link._virtual import check_virtual_clock

share_lazily(globals())

__all__ = ["Carrier", "Coordinator", "Dialogue", "Patience", "Transport"]

find_moved()
