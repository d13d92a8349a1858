"""An export says what a caller must know: the names of the arguments, the inputs' normalization, and when to reset."""

from __future__ import annotations

import flatbuffers
import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DType, ModelError, Options
from tests.messages import mentions
from tests.outside import outside
from tests.tflite.single import one_operator, plain


def metadata(mean, deviation):
    """Return the metadata of a model whose one input is normalized, following metadata_schema.fbs."""
    builder = flatbuffers.Builder()

    def table(fields, kind=0):
        builder.StartObject(5)
        builder.PrependUint8Slot(0, kind, 0)
        for field, offset in fields.items():
            builder.PrependUOffsetTRelativeSlot(field, offset, 0)
        return builder.EndObject()

    options = table(dict(enumerate(builder.CreateNumpyVector(np.float32(one)) for one in (mean, deviation))))
    inner = table({1: options}, kind=1)
    for field in (4, 2, 3):  # These are process_units, input_tensor_metadata and subgraph_metadata.
        builder.StartVector(4, 1, 4)
        builder.PrependUOffsetTRelative(inner)
        inner = table({field: builder.EndVector()})
    builder.Finish(inner, b"M001")
    return bytes(builder.Output())


def model_with(data, shape=(1, 4, 4, 3)):
    schema = pytest.importorskip("tflite_micro.tensorflow.lite.micro.python.schema_py_generated")
    x, y = (plain(name, shape, DType.FLOAT32) for name in "xy")
    model = schema.ModelT.InitFromPackedBuf(write(one_operator("RELU", [x], y, Options())))
    entry = schema.MetadataT()
    entry.name = "TFLITE_METADATA"
    entry.buffer = len(model.buffers)
    model.metadata = [entry]
    model.buffers.append(schema.BufferT())
    model.buffers[-1].data = np.frombuffer(data, np.uint8)
    builder = flatbuffers.Builder()
    builder.Finish(model.Pack(builder), b"TFL3")
    return bytes(builder.Output())


@pytest.mark.parametrize(
    ("mean", "deviation", "right", "wrong", "advice"),
    [
        ([127.5], [127.5], "0.5/0.5", "0..1", "-1..1"),
        ([127], [128], "-1..1", "bgr:-1..1", "-0.992188..1"),
        ([0], [1], "0..255", "0..1", "0..255"),
        (
            [123.675, 116.28, 103.53],
            [58.395, 57.12, 57.375],
            "imagenet",
            "-1..1",
            "0.485,0.456,0.406/0.229,0.224,0.225",
        ),
    ],
)
def test_camera_is_compared_with_the_metadata(mean, deviation, right, wrong, advice, tmp_path):
    model = model_with(metadata(mean, deviation))
    assert f"--camera {advice}" in gs.export(model, out=tmp_path).report
    assert not gs.export(model, out=tmp_path, camera=right).warnings
    assert mentions(gs.export(model, out=tmp_path, camera=wrong).warnings, wrong, "metadata", f"--camera {advice}")


@pytest.mark.long
def test_the_samples_of_quantize_are_compared_with_the_metadata(tmp_path):
    model = model_with(metadata([127.5], [127.5]))
    x = np.random.default_rng(0).uniform(0, 1, (100, 4, 4, 3))
    assert mentions(gs.export(model, out=tmp_path, quantize=x).warnings, "--quantize", "metadata")
    assert mentions(gs.export(model, out=tmp_path, quantize=x, camera="0..1").warnings, "--camera -1..1")
    assert not mentions(gs.export(model, out=tmp_path, quantize=2 * x - 1).warnings, "metadata")


def test_an_input_that_is_no_picture_has_its_normalization_in_the_header(tmp_path):
    report = gs.export(model_with(metadata([20, 1000], [5, 5]), (1, 2)), out=tmp_path).report
    assert "--camera" not in report
    assert all("(x - [20, 1000]) / 5" in text for text in (report, (tmp_path / "model.h").read_text()))


@pytest.mark.long
def test_damaged_metadata_does_not_stop_the_reader():
    data = metadata([1], [2])
    for place in range(len(data)):
        for damaged in (data[:place], data[:place] + b"\xff" + data[place + 1 :]):
            assert parse_model(model_with(damaged), "damaged").operators


@pytest.mark.long(after=1)
@pytest.mark.parametrize("is_quantized", [False, True])
def test_outputs_have_the_names_of_the_signature(is_quantized, tmp_path):
    x = np.random.default_rng(0).normal(size=(100, 3))
    samples = {"x0": x, "x1": x[::-1]} if is_quantized else None
    report = gs.export(outside("unseen/weather.tflite"), out=tmp_path, quantize=samples).report
    assert mentions(report, "in0", "indoor", "out0", "pressure", "out1", "temperature", "out2", "humidity")
    assert mentions((tmp_path / "model.h").read_text(), "pressure", "OUT0_COUNT", "temperature", "OUT1_COUNT")


@pytest.mark.long
@pytest.mark.parametrize(
    ("model", "has_state", "warns"),
    [("lstm_uint8_ends", True, True), ("voice_activity", True, False), ("sine_float32", False, False)],
)
def test_a_model_with_state_asks_for_resets(model, has_state, warns, tmp_path):
    done = gs.export(outside(f"models/{model}.tflite"), out=tmp_path)
    assert mentions(done.report, "model_reset", "each separate window") == has_state
    assert ("each separate window" in (tmp_path / "model.h").read_text()) == has_state
    assert ("#define MODEL_HAS_STATE" in (tmp_path / "model_io.h").read_text()) == has_state
    assert mentions(done.warnings, "LSTM", "model_reset") == warns


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        ('#include "edge-impulse-sdk/common.h"\nTfLiteStatus net_invoke() {}', "from Edge Impulse's EON.*without"),
        ("#define EI_CLASSIFIER_LABEL_COUNT 3", "tflite-model"),
        ('INCBIN(incbin_net, "tflite-model/net.tflite");', "give tflite-model/net.tflite"),
        ("extern const unsigned char g_model[];", "defined elsewhere"),
    ],
)
def test_a_source_without_a_model_says_where_to_find_it(text, advice, tmp_path):
    (tmp_path / "net.cpp").write_text(text)
    with pytest.raises(ModelError, match=advice):
        gs.export(tmp_path / "net.cpp", out=tmp_path / "out")
