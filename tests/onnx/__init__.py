import pytest

for _package in ("onnx", "onnxruntime", "tflite_micro"):
    pytest.importorskip(_package, reason=f"{_package} is not installed; pip install -e '.[onnx,check]'")
