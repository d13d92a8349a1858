"""Give a shipped rule class that was rewritten the hash with which it was released (SPEC.md 14.7).

Images, firmware, checkpoints and the cached trials of studies identify a class by its hash. A class may keep it only if
it also keeps its bits, options, memory and number of steps, so that either text can stand in for the other.
tests/compatibility/test_released_methods.py checks that, and prints the row for a text that has changed.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

RELEASED_HASHES: Final[Mapping[int, int]] = {
    0x8016CB92: 0xC87D244B,  # push_sum
    0x40216CA4: 0x826F5683,  # gradient_tracking
    0x0B5747F9: 0xDEF14A0E,  # beer
    0xA029BA05: 0x36A6728C,  # d2
    0x1652090A: 0x78C61BF3,  # quasi_global
    0xAD23B1A1: 0x9E0AEE4C,  # relay_sum
    0x4C62EBFB: 0x29DD32D3,  # fedprox
    0xBEB85639: 0x146AD88C,  # dfedavgm
    0x8F2E835A: 0xA46D92E4,  # dfedsam
    0xE5A073F5: 0xC9160C09,  # fedbn
    0x7A9683E9: 0xBCCF60B7,  # fedper
    0xA904CE68: 0x06DBA83F,  # dispfl
    0x56CF53D3: 0xFE98B10D,  # pens
    0x4E64D613: 0xF52CCD47,  # jwins
    0x27E79286: 0xAEC123A9,  # tinygist_dfa
    0x159C97C0: 0x79181887,  # tinygist_sdfa
    0x728C3F04: 0x7C2F12CB,  # clipped_gossip
    0x01D4A5A7: 0x26D62F0E,  # krum
    0x4C1C2D25: 0xD5BDF841,  # alie and ipm
    0x5DA1AE71: 0x2A64200B,  # dp_gaussian
    0x0E9B63BB: 0x36F7FCF2,  # steady
    0x0A8532B1: 0xB7389244,  # examples/rules/ranked_gist.py
}
"""The hash that 0.24.0 gave each class, by the hash of its present text."""
