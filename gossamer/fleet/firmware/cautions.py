"""Warn about settings of a fleet that are valid, but may not do what their author expects."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from gossamer.experiment import idle_in_fleet
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.front import SPEECH_MODELS
from gossamer.fleet.firmware.receivers import receiver_notes, receiver_warnings
from gossamer.fleet.folder.sample_privacy import sample_cautions
from gossamer.fleet.image.actions import action_warnings
from gossamer.fleet.image.bursts import burst_cautions
from gossamer.fleet.image.given_examples import describe_commands
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.image.learned_rows import disclosure_warnings
from gossamer.fleet.image.row_tables import range_warnings
from gossamer.fleet.image.wear import wear_warnings
from gossamer.fleet.weights.protection import protection_warnings
from gossamer.spec.constants import HEADER_BYTES, REGION_BYTES, SEAL_BYTES, TAG_BYTES
from gossamer.util.details import as_details

_REGION_FRAME_BYTES: Final = HEADER_BYTES + SEAL_BYTES + 1 + REGION_BYTES + TAG_BYTES


def cautions(fleet: Fleet, image: bytes, boards: int, untaught: int = 0) -> Iterator[str]:
    """Yield the warnings of `fleet build` and `fleet try`, which may know that some boards get no lessons."""
    if fleet.own.peers == 1 and not fleet.own.links and boards > 2:
        yield (
            f"warning: fleet.peers is 1, which gives none of {boards} boards a neighbour while all are on, because a "
            "ring takes one on each side; set it to 2 or more, or pair the boards with fleet.links"
        )
    yield from _picture_cautions(fleet)
    own = fleet.own
    is_table = own.front.window == 1 and own.front.channels > 1
    if own.front.kind == "raw" and own.front.rate_hz == 1 and own.labels == "state" and not is_table:
        options = 'front = { kind = "levels" }, nearest = true and hold_s = 300'
        yield f"hint: for a power meter or another slow sensor, {options} work better"
    if fleet.learner.learns_normal and own.front.kind == "motion":
        yield (
            'hint: a machine that warms up raises alarms; front = { kind = "vibration" } with your channels and '
            "rate_hz follows slow changes, but boards must learn again"
        )
    for problem in (*fleet.own.check_board_pins(), *fleet.own.check_action_pins()):
        yield f"warning: {problem.what}; {problem.fix}"
    for warning in idle_in_fleet(fleet.rules).values():
        yield f"warning: {warning.replace('experiment.rounds', 'model.burst_rounds')}"
    yield from burst_cautions(fleet, boards)
    yield from receiver_warnings(fleet, boards - untaught)
    yield from as_details(receiver_notes(fleet, boards - untaught))
    yield from protection_warnings(fleet, image)
    yield from sample_cautions(fleet, image)
    yield from range_warnings(fleet, scaling_of(image))
    yield from _region_cautions(fleet)
    yield from disclosure_warnings(fleet)
    yield from action_warnings(fleet, boards)
    yield from wear_warnings(fleet, image, boards)
    yield from _speech_hint(fleet)
    yield from describe_commands(fleet)


def _region_cautions(fleet: Fleet) -> Iterator[str]:
    """Say if boards cannot tell each other where their far lessons lie, or if the owner may not want them to."""
    if not fleet.own.unknown_beyond or fleet.learner.learns_normal:
        return
    if fleet.rules.link.mtu_bytes < _REGION_FRAME_BYTES:
        yield (
            "warning: rows beyond fleet.unknown_beyond will be known only on the board that was taught them; raise "
            f"link.mtu_bytes to {_REGION_FRAME_BYTES}"
        )
    elif fleet.bursts and fleet.bursts.declines_outlines:
        yield (
            "note: even without outlines, boards share the rough range of lessons that are far from the tables; "
            "remove fleet.unknown_beyond to prevent that"
        )


def _picture_cautions(fleet: Fleet) -> Iterator[str]:
    """Warn if the view cannot be checked."""
    if fleet.own.front.check_view and not (fleet.learner.shares_samples or fleet.has_means):
        yield 'warning: fleet.front.check_view rejects no picture, because it needs [model] kind = "examples" or means'


def _speech_hint(fleet: Fleet) -> Iterator[str]:
    """Point a fleet that may be listening for words with an older front end to the newest speech model."""
    own, front = fleet.own, fleet.own.front
    has_limit = bool(front.file and front.file.speech)
    is_current = front.file is not None and has_limit and front.file.name not in SPEECH_MODELS[:-1]
    if not front.is_sound or own.labels != "event" or own.learn_normal_s or is_current:
        return
    lessons = "keep their lessons" if front.file and front.file.name == "english_2" else "must then be taught again"
    hint = (
        f'hint: for spoken commands, write front = {{ kind = "words", file = "{SPEECH_MODELS[-1]}" }} without '
        f"unknown_below, to use the newest speech model and its limit; boards {lessons}"
    )
    if fleet.has_distance and not (has_limit or own.background is not None or "unknown_below" in own.model_fields_set):
        hint += "; with the present front end, set unknown_below (0.7 is a start), or every sound gets a class"
    yield hint
