"""Check the typed commands of a fleet file, and find the text encoder of its speech model."""

from __future__ import annotations

from gossamer.experiment._explain import Finding
from gossamer.experiment.section import Section
from gossamer.extras.typed import SUFFIX, EncoderError, TextEncoder, TypedError, beside, built_in_for
from gossamer.extras.typed.commands import CommandError
from gossamer.fleet.config.config import USE_EXAMPLES, FleetModel, FleetSection
from gossamer.fleet.config.front import SPEECH_MODELS, FrontSection
from gossamer.spec.learners import learner_class

_BUILT_IN_FRONT = f'front = {{ kind = "words", file = "{SPEECH_MODELS[-1]}" }}'


def text_encoder(front: FrontSection) -> TextEncoder:
    """Return the encoder of a front end's speech model. Raises EncoderError, OSError."""
    model = front.file
    if model is None or model.speech is None:
        raise EncoderError("the front end has no speech model with a text encoder", f"write {_BUILT_IN_FRONT}")
    if front.features != model.outputs or front.mean_of > 1:
        raise EncoderError("a text says nothing about the features of `mel` or `mean_of`", "remove that option")
    encoder = built_in_for(model.crc) or beside(model.path)  # A copy of a built-in model needs no file beside it.
    if encoder is None:
        fix = f"write {_BUILT_IN_FRONT}; boards must then be taught again"
        if model.name not in SPEECH_MODELS:
            name = model.path.with_suffix(SUFFIX).name
            fix = f"put the {name} that `gossamer models speech` writes beside it, or {fix}"
        raise EncoderError(f"the speech model {model.name} has no text encoder", fix)
    return encoder


def check_typed(fleet: FleetSection, model: Section | None) -> list[Finding]:
    """Return the first reason why the typed commands of an otherwise valid fleet cannot work."""
    commands = fleet.commands
    key = ("fleet", "typed" if fleet.typed else "say")
    if fleet.wake_word and not commands.names:
        key = ("fleet", "wake_word")
    if commands.has_texts and isinstance(model, FleetModel) and not learner_class(model.number).takes_given:
        fix = f"remove it and teach the commands, or {USE_EXAMPLES}"
        return [(key, f"does not apply to the learner '{model.kind}'", fix)]
    if commands.has_texts and (refusal := _refusal(fleet)):
        return [(key, *refusal)]
    try:
        encoder = text_encoder(fleet.front) if commands.has_texts else None
        commands.wordings(encoder)
    except CommandError as error:
        return [(("fleet", *error.key), error.what, error.fix)]
    except TypedError as error:
        return [(key, f"cannot be used, because {error.what}", error.fix)]
    return []


def can_be_typed(fleet: FleetSection) -> bool:
    """Tell whether the options of a fleet with the learner `examples` allow typed commands."""
    if _refusal(fleet):
        return False
    try:
        text_encoder(fleet.front)
    except EncoderError:
        return False
    return True


def _refusal(fleet: FleetSection) -> tuple[str, str] | None:
    if fleet.labels != "event":
        return 'does not apply to labels = "state"', "remove one of the two"
    if getattr(fleet, "nearest", None):
        return "does not apply with fleet.nearest", "remove one of the two"
    return None
