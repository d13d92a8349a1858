"""Decide how long a board may be silent, and how much it may be sent at once."""

from __future__ import annotations

from typing import Final

from gossamer.job import Job
from gossamer.link import Patience
from gossamer.timing.silence import longest_work_s

BROKER_WINDOW_FRAMES: Final = 8  # GOSSAMER_INBOX is 12 by default.

_LINE_BUFFER_BYTES: Final = 4096  # the smallest receive buffer: gs_lines.c, and the UART of gs_way_uart.c
_QUESTIONS_BYTES: Final = 256  # for the control frames that follow a window
_START_S: Final = 15.0
_MARGIN: Final = 3  # on the modelled time, which no board has confirmed


def board_patience(job: Job, tries: int = 1) -> Patience:
    """Return the patience with a board: `hil.patience_s` beyond the time that it may be computing."""
    options = job.experiment.hil
    return Patience(options.patience_s / tries, tries, _MARGIN * longest_work_s(job, options.clock_mhz))


def start_patience_s(patience_s: float) -> float:
    """Return how long a real board may take from its reset to its HELLO, which normally comes within two seconds."""
    return min(patience_s, max(_START_S, patience_s / 8))


def line_window_frames(mtu_bytes: int) -> int:
    """Return how many frames fit the receive buffer of a board that is busy, but at least one."""
    encoded_bytes = mtu_bytes + mtu_bytes // 254 + 3  # with COBS and two delimiters
    return max(1, (_LINE_BUFFER_BYTES - _QUESTIONS_BYTES) // encoded_bytes)
