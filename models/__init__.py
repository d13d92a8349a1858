"""Load data sets, deal them to the nodes and put together what a run needs."""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily
from gossamer.models._dataset import Column, Dataset
from gossamer.models.data import DATA_SETS, load
from gossamer.models.prepare import Dealt, deal, file_problems, prepare

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.models._dataset import Scaling
    from gossamer.models._describing import interface_of, model_inputs
    from gossamer.models._frameworks import keras, keras_layers, pytorch
    from gossamer.models._frameworks.keras import ConversionError, convert
    from gossamer.models._frameworks.steps import NormMode, Taken
    from gossamer.models._frameworks.torch_export import TorchModel, as_array, is_exportable
    from gossamer.models._inference import Inference, Samples
    from gossamer.models._kept import dump_kept, kept_job
    from gossamer.models._predicting import Predictor
    from gossamer.models._stand_ins import StandIns

share_lazily(globals())

__all__ = ["DATA_SETS", "Column", "Dataset", "Dealt", "deal", "file_problems", "load", "prepare"]

if __name__ == "models":  # imported by its older name
    from gossamer.older_names import stand_in

    stand_in(__name__)
