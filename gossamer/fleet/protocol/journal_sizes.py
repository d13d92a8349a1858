"""The numbers of firmware/fleet that decide how much a board writes to its journal (SPEC.md 15.7).

The models of wear and of ESP-NOW use them. tests/fleet/protocol/test_shared_facts.py compares each with the firmware's.
"""

from typing import Final

from gossamer.spec.constants import NONCE_BYTES

PIECE_BYTES: Final = 280  # A note is cut into pieces of at most this size, including their heads.
PIECE_HEAD_BYTES: Final = 11 + NONCE_BYTES
LOG_HEAD_BYTES: Final = 8  # The log in flash adds this to each piece.
CHAPTER_BYTES: Final = 0x20000  # After so many bytes, a board notes its whole state again.
BACKGROUND_CHANCE: Final = 1 / 20  # A window without a label becomes a sample with this chance.
