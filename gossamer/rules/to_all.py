"""The base class of the built-in policies."""

from __future__ import annotations

from gossamer.rules.author import Rules
from gossamer.rules.declare import f32, u32


class ToAll(Rules):
    """Send the whole model to every peer, with the weight 1. Each policy overrides what it does differently."""

    def share(self) -> None:
        self.send_to_all(self.pack(self.field()))

    def field(self) -> f32:
        """Return the weight field of this node's messages."""
        return 1.0

    def send_to_all(self, part: u32) -> None:
        """Send what was packed to every peer."""
        for place in range(self.peers):
            self.send(place, part)
