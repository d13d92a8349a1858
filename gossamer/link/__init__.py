"""Talk to nodes by frames: the coordinator of a run, and what carries its frames."""

from gossamer.link.coordinator import Coordinator
from gossamer.link.dialogue import Carrier, Dialogue, Patience, Transport

__all__ = ["Carrier", "Coordinator", "Dialogue", "Patience", "Transport"]
