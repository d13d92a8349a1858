"""Give the texts that releases 0.25 to 0.31 shipped the hashes that those releases gave them (SPEC.md 14.7).

Run folders, fleet folders and firmware identify their copies of these texts by these hashes, so the table is frozen.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

RELEASED_HASHES: Final[Mapping[int, int]] = {
    0x35C96FF4: 0xC87D244B,  # push_sum
    0x4B3D8091: 0x826F5683,  # gradient_tracking
    0x9E2BB6EA: 0xDEF14A0E,  # beer
    0x8F27114D: 0x36A6728C,  # d2
    0x696B4E38: 0x78C61BF3,  # quasi_global
    0xD4C21A2C: 0x9E0AEE4C,  # relay_sum
    0xEB2B7FEA: 0x29DD32D3,  # fedprox
    0x1B6ADDA8: 0x146AD88C,  # dfedavgm
    0x4D4DB2CB: 0xA46D92E4,  # dfedsam
    0x3B8D104A: 0xC9160C09,  # fedbn
    0xD17F2801: 0xBCCF60B7,  # fedper
    0x84551A51: 0x06DBA83F,  # dispfl
    0x34A7AFB9: 0xFE98B10D,  # pens
    0x26016EDB: 0xF52CCD47,  # jwins
    0x8FB02056: 0xAEC123A9,  # tinygist_dfa
    0x2410E90F: 0x79181887,  # tinygist_sdfa
    0xDE9FE23A: 0x7C2F12CB,  # clipped_gossip
    0xA47C31F5: 0x26D62F0E,  # krum
    0x369980F9: 0xD5BDF841,  # alie and ipm
    0xEDC642C1: 0x2A64200B,  # dp_gaussian
    0x928173CB: 0x36F7FCF2,  # steady
    0x6E31C827: 0xB7389244,  # examples/rules/ranked_gist.py
}
"""The hash that 0.24.0 gave each class, by the hash of its later text."""
