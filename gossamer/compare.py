"""Let programs import from the module that `gossamer.compare` was: today a function, and gossamer.comparison."""

from gossamer import _api
from gossamer._results import comparison
from gossamer._results.comparison import Comparison, Difference, FreeDifference, Parting, compare, mean
from gossamer.older_names import stand_for_module

__all__ = ["Comparison", "Difference", "FreeDifference", "Parting", "compare", "mean"]

stand_for_module(_api.compare, __name__, comparison)
