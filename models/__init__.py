"""Load data sets, and deal them to the nodes."""

from gossamer.models.data import DATA_SETS, load
from gossamer.models.dataset import Column, Dataset
from gossamer.models.prepare import Dealt, deal, file_problems

__all__ = ["DATA_SETS", "Column", "Dataset", "Dealt", "deal", "file_problems", "load"]
