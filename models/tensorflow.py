"""Load TensorFlow where it is needed, and nowhere else."""

from __future__ import annotations

import os
from typing import Any

from gossamer.errors import GossamerError
from gossamer.util.installing import install_extra


def tensorflow() -> Any:
    """Return the module, quiet and set to give the same numbers every time on one kind of processor.

    Raises: GossamerError if it is not installed, or cannot be imported.
    """
    os.environ.setdefault("TF_CPP_MIN_LOG_LEVEL", "2")
    os.environ.setdefault("CUDA_VISIBLE_DEVICES", "")  # another device adds in another order
    os.environ.setdefault("TF_ENABLE_ONEDNN_OPTS", "0")  # and so does it
    try:
        import tensorflow as tf
    except Exception as error:  # With a numpy that is too new, the import raises AttributeError.
        is_missing = isinstance(error, ModuleNotFoundError) and error.name == "tensorflow"
        reason = str(error).strip().partition("\n")[0]
        what = "is not installed" if is_missing else f"cannot be imported: {type(error).__name__}: {reason}"
        raise GossamerError(f"TensorFlow {what}", mend=install_extra("tf")) from error
    tf.config.experimental.enable_op_determinism()
    return tf


def seed(tf: Any, value: int) -> None:
    """Start all of its streams of random numbers anew."""
    tf.keras.backend.clear_session()  # names of layers go into files; without this they count on
    tf.keras.utils.set_random_seed(value)
