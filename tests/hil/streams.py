"""A board's line in memory, for the clock of tests/link/clock.py."""


class Stream:
    """Give out what the board has `said`. Once it `is_cut`, it ends like a port that went away."""

    has_room, is_cut = True, False

    def __init__(self, said=b""):
        self.said = bytearray(said)

    def recv(self, size_bytes):
        if not self.said:
            raise BlockingIOError
        data, self.said[:size_bytes] = bytes(self.said[:size_bytes]), b""
        return b"" if self.is_cut else data

    def close(self):
        pass
