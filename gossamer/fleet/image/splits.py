"""Write the block SPLITS, which gives schedules and rules their options for each length of a burst (SPEC.md 16.5)."""

from __future__ import annotations

import struct
from typing import Final

from gossamer.fleet.config.fleet import Fleet
from gossamer.rules import RulesError
from gossamer.spec.constants import (
    BURST_SHARING_ROUNDS,
    BURST_SPLIT_MAX,
    CONFIG_WORDS,
    RULES_OPTIONS_MAX,
    RULES_WORDS,
    Block,
    FeatureType,
)
from gossamer.spec.image import pack_block

_RATE_WORDS: Final = [name for name in CONFIG_WORDS if name.startswith(("stair_", "loss_"))]
_OPTION_WORDS: Final = [f"rules_option{number}" for number in range(RULES_OPTIONS_MAX)]
_SIZE_WORDS: Final = ["fifo", *(name for name in RULES_WORDS if name not in _OPTION_WORDS)]
_ROW: Final = struct.Struct("<" + "".join({"u": "I", "f": "f"}[CONFIG_WORDS[name]] for name in _RATE_WORDS))


def training_rounds(steps: int, split: int) -> int:
    """Return the rounds that train, if each of a burst's `burst_rounds` and of its sharing rounds becomes so many."""
    return (steps + BURST_SHARING_ROUNDS) * split - BURST_SHARING_ROUNDS // 2 * (split + 1)


def _counts_rounds(fleet: Fleet) -> bool:
    return bool(fleet.rule_file or fleet.schedule_file or "adaloss" in fleet.rules.schedule.policy)


def _words_for(fleet: Fleet, split: int) -> dict[str, int | float]:
    assert fleet.bursts is not None
    head = fleet.rules.experiment.model_copy(update={"rounds": training_rounds(fleet.bursts.rounds, split)})
    rules = fleet.rules.model_copy(update={"experiment": head})
    return rules.config_words(0, fleet.own.keep, fleet.own.peers_max, FeatureType.U8, 1.0, 0.0)


def has_rules_sized_by_rounds(fleet: Fleet) -> bool:
    """Tell whether the messages of a fleet's rules would grow or shrink in a longer burst."""
    if not (fleet.rule_file or fleet.schedule_file):
        return False
    try:
        each = [_words_for(fleet, split) for split in range(1, BURST_SPLIT_MAX + 1)]
    except RulesError:
        return True
    return any(words[name] != each[0][name] for words in each for name in _SIZE_WORDS)


def can_split(fleet: Fleet) -> bool:
    """Tell whether the boards choose the rounds of a fleet's bursts."""
    assert fleet.bursts is not None
    return not (fleet.bursts.states_rounds or fleet.bursts.has_means or has_rules_sized_by_rounds(fleet))


def splits_block(fleet: Fleet) -> bytes:
    """Return the block, or nothing if the fleet needs none."""
    if not (_counts_rounds(fleet) and can_split(fleet)):
        return b""
    rows = []
    for split in range(2, BURST_SPLIT_MAX + 1):
        words = _words_for(fleet, split)
        rows.append(_ROW.pack(*(words[name] for name in _RATE_WORDS)))
        rows.append(struct.pack(f"<{RULES_OPTIONS_MAX}I", *(words.get(name, 0) for name in _OPTION_WORDS)))
    return pack_block(Block.SPLITS, b"".join(rows))
