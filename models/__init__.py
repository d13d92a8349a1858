"""Load data sets, deal them to the nodes and put together what a run needs."""

from gossamer.models.data import DATA_SETS, load
from gossamer.models.dataset import Column, Dataset
from gossamer.models.prepare import Dealt, deal, file_problems, prepare

__all__ = ["DATA_SETS", "Column", "Dataset", "Dealt", "deal", "file_problems", "load", "prepare"]
