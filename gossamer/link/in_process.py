"""Tell apart transports whose nodes are in this process."""

from abc import ABC, abstractmethod

from gossamer.network.frames import Frames, FrameTable


class InProcess(ABC):
    """A transport whose nodes are in this process, where nothing can change, forge or repeat a control frame.

    The frames that begin and end the rounds of free nodes then need no tags and no checks. The nodes send each message
    of data as one `WholeMessage`, and receivers read it in place.
    """

    @abstractmethod
    def deliver(self, table: FrameTable, frames: Frames) -> None:
        """Give data frames to their nodes, in this order."""

    @abstractmethod
    def is_lent(self, message: bytes) -> bool:
        """Tell whether the receiver of a whole message has yet to merge it."""
