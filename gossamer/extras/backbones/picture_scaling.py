"""Measure the scaling of a picture model's features for ESPHome, where no recordings exist."""

from __future__ import annotations

from typing import Final

import numpy as np

from gossamer.extras.backbones.samples import generated_pictures
from gossamer.fleet.config.front import FrontSection
from gossamer.fleet.image.front import runnable_front
from gossamer.fleet.image.recordings import scaling_for_spread
from gossamer.native import BuildError
from gossamer.spec.fronts import Backbone
from gossamer.spec.fronts.model import Model

_FEATURES_MAX: Final = 2048  # a board stores no longer examples


def picture_scaling(backbone: Backbone) -> dict[str, list[float]] | None:
    """Return the mean and gain of each output over generated pictures, levelled as by `low_light`.

    Returns None if the model cannot be a camera's backbone, or if there is no C compiler, which the export does not
    need otherwise.
    """
    if Model.refuses(backbone) or backbone.outputs > _FEATURES_MAX:
        return None
    if (shape := Model(1, 1, file=backbone).picture) is None:
        return None
    try:
        front = runnable_front(FrontSection.model_validate({"kind": "model", "file": backbone, "low_light": True}))
    except BuildError:
        return None
    pictures = np.stack(generated_pictures())
    rows, columns = (np.arange(side) * pictures.shape[1] // side for side in shape[:2])
    readings = pictures[:, rows][:, :, columns, : shape[2]].reshape(len(pictures), 1, -1).astype(np.int16)
    features = front.read(readings)[0].astype(np.float64)
    mean, gain = scaling_for_spread(features.mean(axis=0), features.std(axis=0))
    return {"mean": mean.tolist(), "gain": gain.tolist()}
