"""Play a recording into an emulated board, for the script of the starter `sensor`."""

from gossamer.fleet.trial.emulated_sensor import Sensor, play

__all__ = ["Sensor", "play"]
