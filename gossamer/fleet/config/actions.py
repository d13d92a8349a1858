"""The `fleet.actions` tables of a fleet file."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Annotated, Any, Final, Literal

from pydantic import BeforeValidator, Field

from gossamer.experiment._explain import Finding, Key, explain_choice
from gossamer.experiment.section import NodeId, Section
from gossamer.fleet.config.traces import Texts, listed
from gossamer.spec.constants import ACTIONS_MAX, HEADER_BYTES, OUTPUTS_HEAD_BYTES, OUTPUTS_ROW_BYTES, TAG_BYTES, Effect

_KEY: Final = ("fleet", "actions")
_EFFECTS: Final = {effect.name.lower(): effect for effect in Effect if effect is not Effect.NONE}

_Boards = Annotated[
    tuple[NodeId, ...],
    Field(min_length=1, max_length=1024),
    BeforeValidator(listed, json_schema_input_type=NodeId | tuple[NodeId, ...]),
]


class ActionSection(Section):
    """An output pin, and the classes that switch it. Write one `[[fleet.actions]]` table per pin."""

    pin: Annotated[int, Field(ge=0, le=48)]
    """The GPIO number."""
    on: Texts = ()
    """Classes that switch the output on."""
    off: Texts = ()
    """Classes that switch it off."""
    toggle: Texts = ()
    """Classes that reverse it."""
    pulse: Texts = ()
    """Classes that switch it on for `pulse_s`."""
    during: Texts = ()
    """States in which it is on. It is off in all others, and while the state is unknown."""
    pulse_s: Annotated[float, Field(ge=0.01, le=86400)] = 0.5
    """Length of a pulse. Another pulse starts the time again."""
    active_low: bool = False
    """The pin is low while the output is on, as many relay modules need."""
    start: Literal["off", "on", "last"] = "off"
    """The state that the output takes after every reset and update. `last` restores its level from flash.
    A shared output then follows the other boards."""
    boards: _Boards | None = None
    """The numbers of the boards that have this output. By default, all have it."""
    shared: bool | None = None
    """Whether a class that any board recognizes switches this output. It overrides `fleet.share_outputs`."""

    @property
    def effects(self) -> dict[str, Effect]:
        """Return what each class that is named here does to the pin."""
        return {name: effect for key, effect in _EFFECTS.items() for name in getattr(self, key)}

    @property
    def pulse_ms(self) -> int:
        """Return the length of a pulse as the image has it, which is 0 for an output without pulses."""
        return round(1000 * self.pulse_s) if self.pulse else 0


def drop_misplaced(fleet: Any, options: Collection[str]) -> list[Finding]:
    """Report and remove what TOML reads differently than its author meant. `options` are those of [fleet]."""
    match fleet:
        case {"actions": dict()}:
            del fleet["actions"]
            return [(_KEY, "is a single table", "write [[fleet.actions]], with two brackets, above each action")]
        case {"actions": [*_, dict() as last] as actions}:
            # A line at the end of the file belongs to the last action. There, `board` is a slip for `boards`.
            misplaced = [name for name in last if name in options and name != "board"]
            for name in misplaced:
                del last[name]
            fix = "move it above the first [[fleet.actions]]"
            return [((*_KEY, len(actions) - 1, name), "is an option of [fleet]", fix) for name in misplaced]
    return []


def check_actions(
    actions: Sequence[ActionSection], classes: Sequence[str], has_states: bool, background: str | None
) -> Iterator[Finding]:
    """Yield the problems of a fleet's actions, apart from pins that a kind of board cannot spare."""
    for place, action in enumerate(actions):
        key = (*_KEY, place)
        yield from _check_classes(key, action, classes, None if has_states else background)
        if action.during and not has_states:
            yield (*key, "during"), "does not apply to events", "use on, off, toggle or pulse"
        if "pulse_s" in action.model_fields_set and not action.pulse:
            yield (*key, "pulse_s"), "has no effect without pulse", "remove it, or name a class in pulse"
        if action.during and action.shared:
            fix = "remove it, or use on and off, so that the last change on any board decides"
            yield (*key, "shared"), "does not apply to during, because boards can be in different states", fix
        if action.start == "last" and not (action.on or action.toggle):
            yield (*key, "start"), "is 'last', but only on and toggle leave a level to restore", "remove it"
        if any(_share_a_pin(action, earlier) for earlier in actions[:place]):
            fix = "merge the two tables, which can each name several classes, or give them different pins or boards"
            yield (*key, "pin"), f"is {action.pin}, which an earlier action switches too", fix
    named = Counter(board for action in actions for board in set(action.boards or ()))
    most = sum(action.boards is None for action in actions) + max(named.values(), default=0)
    if most > ACTIONS_MAX:
        yield _KEY, f"gives a board {most} outputs", f"allowed {ACTIONS_MAX}"


def check_shared_outputs(count: int, mtu_bytes: int) -> Iterator[Finding]:
    """Yield the problems of sharing so many outputs, which all travel in one frame."""
    frame_bytes = HEADER_BYTES + OUTPUTS_HEAD_BYTES + count * OUTPUTS_ROW_BYTES + TAG_BYTES
    if count > ACTIONS_MAX:
        yield _KEY, f"has {count} shared outputs", f"allowed {ACTIONS_MAX}; write shared = false in the others"
    elif count and mtu_bytes < frame_bytes:
        yield ("link", "mtu_bytes"), f"is {mtu_bytes}, too small for the shared outputs", f"raise it to {frame_bytes}"


def _check_classes(
    key: Key, action: ActionSection, classes: Sequence[str], unreported: str | None
) -> Iterator[Finding]:
    keys: dict[str, str] = {}
    for option in _EFFECTS:
        for name in getattr(action, option):
            if name not in classes:
                # A class that another effect has is no likely fix, however alike "lights on" and "lights off" look.
                taken = {named for effect in _EFFECTS if effect != option for named in getattr(action, effect)}
                yield explain_choice((*key, option), name, [one for one in classes if one not in taken] or classes)
            elif name == unreported:
                yield (*key, option), f"is {name!r}, the background, which is never an event", "name another class"
            elif keys.setdefault(name, option) != option:
                yield (*key, option), f"names {name!r}, as {keys[name]} does", "keep one of the two"
    if not action.effects:
        yield key, f"names no class for pin {action.pin}", f"add one of {', '.join(_EFFECTS)}"
    elif action.during and len(action.effects) > len(set(action.during)):
        yield (*key, "during"), "decides the pin in every state", "remove the other classes of this pin"


def _share_a_pin(first: ActionSection, second: ActionSection) -> bool:
    if first.pin != second.pin:
        return False
    return first.boards is None or second.boards is None or not set(first.boards).isdisjoint(second.boards)
