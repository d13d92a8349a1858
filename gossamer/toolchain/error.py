"""Say what is wrong with the tools."""

from gossamer.errors import GossamerError


class ToolchainError(GossamerError):
    """Report that the compiler or the emulator cannot be had, or does not do."""
