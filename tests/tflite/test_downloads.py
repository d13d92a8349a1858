"""A downloaded folder or archive is refused with the name of the model inside, or with its conversion."""

import gzip
import shutil
import struct
import tarfile
import tracemalloc
import zipfile
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.codegen.formats import listing
from gossamer.codegen.formats.read import read_model
from gossamer.exporting.options import Kind, kind_of
from gossamer.extras.esphome import export_bundle
from tests.messages import mentions

ARRAY = b"const unsigned char model[] = {0x1c, 0x00, 0x00, 0x00, 0x54, 0x46, 0x4c, 0x33};"
TFJS = b'{"modelTopology":{"class_name":"Sequential"},"weightsManifest":[]}'
DOWNLOADS = [
    ({"keras_model.h5": b"", "labels.txt": b"0 cat", "__MACOSX/._keras_model.h5": b""}, ["a model", "keras_model.h5"]),
    ({"a/data/x.csv": b"", "a/b/NET.TFLITE": b"", "a/saved_model.pb": b""}, ["a model", "NET.TFLITE"]),
    ({f"{number}.onnx": b"" for number in range(7)}, ["7 models", "0.onnx", "4.onnx and 2 more"]),
    ({"net/saved_model.pb": b"", "net/variables/variables.index": b""}, ["SavedModel", "from_saved_model(", "net')"]),
    ({"metadata.json": b"{}", "model.json": TFJS, "weights.bin": b""}, ["tensorflowjs_converter", "model.json"]),
    ({"src/tflite-model/learn.h": ARRAY, "src/edge-impulse-sdk/test.cc": ARRAY}, ["a model", "learn.h"]),
    ({"tflite-model/learn_compiled.cpp": b"int x;"}, ["Edge Impulse", "without the EON Compiler"]),
    ({"net/config.json": b"{}", "net/model.weights.h5": b""}, ["unpacked Keras", "load_model(", "net')"]),
    ({"trees.json": b'{"learner":{}}', "other.json": b'{"a":1}'}, ["a model", "trees.json"]),
    ({"first/run.json": b"{}", "notes/a.md": b""}, ["a recorded run", "first"]),
    ({"a/data.pkl": b"", "best.pt": b""}, ["2 possible models", "best.pt", "data.pkl"]),
    ({"experiment.toml": b"", "pytest.ini": b""}, ["give", "experiment.toml"]),
    ({"inner.zip": b""}, ["packed file", "inner.zip"]),
    ({"config.json": b"{}", "main.c": b"int x;", "only.weights.h5": b""}, ["holds no", ".tflite"]),
]


def download(folder: Path, files: dict[str, bytes], form: str) -> Path:
    root = folder / "download"
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content)
    return root if form == "folder" else Path(shutil.make_archive(str(root), form, root))


def refusal(path: Path) -> str:
    with pytest.raises(gs.GossamerError) as refused:
        gs.export(path, out=path.parent / "out")
    assert refused.value.where == str(path)
    return f"{refused.value.what}; {refused.value.mend}"


@pytest.mark.parametrize("form", ["folder", "zip", "gztar"])
@pytest.mark.parametrize(("files", "parts"), DOWNLOADS)
def test_the_content_is_named(files: dict[str, bytes], parts: list[str], form: str, tmp_path: Path) -> None:
    assert mentions(refusal(download(tmp_path, files, form)), "folder" if form == "folder" else "archive", *parts)


@pytest.mark.parametrize("form", ["folder", "tar", "bztar", "xztar"])
def test_the_other_readers_of_models_name_the_path(form: str, tmp_path: Path) -> None:
    path = download(tmp_path, {"a/net.tflite": b""}, form)
    fix = f"give {path / 'a/net.tflite'}" if form == "folder" else "unpack it, and give a/net.tflite"
    for read in read_model, lambda model: export_bundle(model, tmp_path / "out.zip"):
        with pytest.raises(gs.GossamerError) as refused:
            read(path)
        assert refused.value.mend == fix


@pytest.mark.parametrize(
    ("name", "content", "part"),
    [
        ("saved_model.pb", b"\x08\x01\x12", "from_saved_model"),
        ("graph.pb", b"\n\x20\n\x05input", "from_frozen_graph"),
        ("model.json", TFJS, "tensorflowjs_converter"),
        ("model.json", b'{"format": "graph-model", "modelTopology": {}}', "TensorFlow.js graph"),
        ("cut.zip", b"PK\x03\x04" + bytes(99), "damaged"),
        ("cut.tgz", b"\x1f\x8b\x08" + bytes(99), "damaged"),
        ("net.7z", b"7z\xbc\xaf\x27\x1c", "unpack it"),
        ("empty.zip", b"PK\x05\x06" + bytes(18), "holds no model"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_single_file_gets_its_advice(name: str, content: bytes, part: str, tmp_path: Path) -> None:
    (tmp_path / name).write_bytes(content)
    assert part in refusal(tmp_path / name)


def test_models_that_look_like_downloads_reach_their_readers(tmp_path: Path) -> None:
    for members in ["config.json", "model.weights.h5"], ["a/data.pkl", "a/version"], ["a/archive_format"]:
        with zipfile.ZipFile(tmp_path / "renamed.zip", "w") as archive:
            for member in members:
                archive.writestr(member, "")
        assert kind_of(tmp_path / "renamed.zip") is Kind.NETWORK
    for name, content, kind in [
        ("trees.joblib", gzip.compress(b"\x80\x04"), Kind.TREES),
        ("saved_model.pb", b"\x08\x07\x12", Kind.NETWORK),  # This is how ONNX begins.
        ("net.tflite", b"\x1f\x8b\x08\0TFL3", Kind.NETWORK),
        ("blank_line.toml", b"\n[experiment]", Kind.EXPERIMENT),
    ]:
        (tmp_path / name).write_bytes(content)
        assert kind_of(tmp_path / name) is kind


def test_huge_archives_are_not_read(tmp_path: Path) -> None:
    member = tarfile.TarInfo("pictures.bin")
    member.size = 1 << 50
    (tmp_path / "huge.tgz").write_bytes(gzip.compress(member.tobuf()))
    with (tmp_path / "huge.zip").open("wb") as file:  # Its directory has 20 MiB.
        file.write(b"PK\x03\x04")
        file.seek(20 << 20)
        file.write(struct.pack("<4s4H2LH", b"PK\x05\x06", 0, 0, 1, 1, 20 << 20, 0, 0))
    assert "too large" in refusal(tmp_path / "huge.tgz")
    tracemalloc.start()
    try:
        assert "too large" in refusal(tmp_path / "huge.zip")
        assert tracemalloc.get_traced_memory()[1] < 2 << 20
    finally:
        tracemalloc.stop()


def test_a_search_ends_but_finds_what_lies_near_the_top(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listing, "_ENTRIES_MOST", 5)
    path = download(tmp_path, {f"data/cats/{number}.png": b"" for number in range(9)}, "folder")
    assert "too large" in refusal(path)
    assert "net.onnx" in refusal(download(tmp_path, {"models/net.onnx": b""}, "folder"))
