"""The options that come from the learners of fleets (`gossamer.spec.learners`)."""

from __future__ import annotations

from dataclasses import fields
from typing import TYPE_CHECKING, Any, Final, Literal, get_type_hints

from pydantic import create_model

from gossamer.experiment.section import Section
from gossamer.spec.constants import Learner
from gossamer.spec.learners import FleetLearner, learner_class


def options_of(kind: Learner) -> dict[str, Any]:
    """Return name -> type of the options of [fleet] that only this learner has."""
    own = learner_class(kind)
    return {field.name: get_type_hints(own)[field.name] for field in fields(own)[len(fields(FleetLearner)) :]}


OPTIONS: Final = {name: type_ for kind in Learner for name, type_ in options_of(kind).items()}

if TYPE_CHECKING:
    LearnerName = str
    LearnerOptions = Section
else:  # an option that is left out has the default of its learner's class
    LearnerName = Literal[tuple(kind.name.lower() for kind in Learner)]
    LearnerOptions = create_model(
        "LearnerOptions", __base__=Section, **{name: (type_ | None, None) for name, type_ in OPTIONS.items()}
    )
