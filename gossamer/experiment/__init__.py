"""Read an experiment file into frozen, typed sections."""

from gossamer.experiment._data import FREE_CORRECTED, READING, DataSection
from gossamer.experiment._dump import dump
from gossamer.experiment._faults import Fault
from gossamer.experiment._fleet import Fleet, FleetSection, load_fleet
from gossamer.experiment._fleet_front import FrontSection
from gossamer.experiment._load import load_data, load_experiment, place_problems
from gossamer.experiment._model import Experiment, ranges
from gossamer.experiment._own_rules import told_apart
from gossamer.experiment._radio import FieldSection, RadioSection, TimedAbsence
from gossamer.experiment._sections import FaultEvent, RouteSection

__all__ = [
    "FREE_CORRECTED",
    "READING",
    "DataSection",
    "Experiment",
    "Fault",
    "FaultEvent",
    "FieldSection",
    "Fleet",
    "FleetSection",
    "FrontSection",
    "RadioSection",
    "RouteSection",
    "TimedAbsence",
    "dump",
    "load_data",
    "load_experiment",
    "load_fleet",
    "place_problems",
    "ranges",
    "told_apart",
]
