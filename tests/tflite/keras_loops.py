"""Convert recurrent models with TensorFlow, and store them with Keras' answers for test_keras_loops.py.

python -m tests.tflite.keras_loops      # needs the packages tensorflow and tf-keras
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np

STORE = Path(__file__).with_suffix(".npz")
STEPS = 12
CALLS = 3


def models(keras: Any) -> dict[str, Any]:
    layers = keras.layers

    def chain(*parts: Any, batch: int | None = 1) -> Any:
        return keras.Sequential([keras.Input((STEPS, 3), batch_size=batch), *parts])

    given = [keras.Input(shape, batch_size=2) for shape in ((STEPS, 3), (4,), (4,))]
    with_states = layers.LSTM(4, return_sequences=True, return_state=True)(given[0], initial_state=given[1:])
    return {
        "stacked": chain(layers.LSTM(8, return_sequences=True, dropout=0.2), layers.LSTM(5), layers.Dense(2)),
        "bidirectional": chain(layers.Bidirectional(layers.GRU(4, return_sequences=True)), layers.SimpleRNN(3)),
        "open_batch": chain(layers.GRU(4, return_sequences=True), layers.LSTM(3), batch=None),
        "states": keras.Model(given, with_states),
        "stateful": chain(layers.LSTM(4, stateful=True)),
        "masked": chain(layers.Masking(), layers.GRU(4)),
    }


def convert(tf: Any, model: Any) -> bytes:
    converter = tf.lite.TFLiteConverter.from_keras_model(model)
    if model.inputs[0].shape[0] is None:  # The converter fails, and advises these settings.
        converter.target_spec.supported_ops = [tf.lite.OpsSet.TFLITE_BUILTINS, tf.lite.OpsSet.SELECT_TF_OPS]
        converter._experimental_lower_tensor_list_ops = False
    return bytes(converter.convert())


def main() -> None:
    import keras
    import tensorflow as tf
    import tf_keras

    from gossamer.models.frameworks.keras import _in_order, _numbered

    draw = np.random.default_rng(0)
    stored = {}
    for version, library, names in ((3, keras, None), (2, tf_keras, ("bidirectional", "open_batch"))):
        for name, model in models(library).items():
            if names and name not in names:
                continue
            key = f"keras{version}_{name}"
            model.set_weights([draw.normal(0, 0.4, weights.shape) for weights in model.get_weights()])
            has_order = len(model.inputs) > 1
            content = _in_order(convert(tf, _numbered(library, model))) if has_order else convert(tf, model)
            stored[key] = np.frombuffer(content, np.uint8)
            for call in range(CALLS):
                x = [draw.normal(size=[length or 1 for length in one.shape]).astype(np.float32) for one in model.inputs]
                y = tf.nest.flatten(model(x if has_order else x[0]))
                stored |= {f"{key}/{call}/x{number}": values for number, values in enumerate(x)}
                stored |= {f"{key}/{call}/y{number}": values.numpy() for number, values in enumerate(y)}
    np.savez_compressed(STORE, **stored)


if __name__ == "__main__":
    main()
