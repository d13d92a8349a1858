"""Refuse a folder, an archive or a format that needs converting, and name the model inside or the conversion."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from pathlib import Path, PurePath, PurePosixPath
from typing import Final

from gossamer.codegen.formats import c_array, onnx, pytorch, schema
from gossamer.codegen.formats.listing import Listing, head_of, list_files
from gossamer.codegen.formats.reader import Reader
from gossamer.codegen.ir import ModelError

_Files = Mapping[PurePosixPath, bytes]

_NETWORKS: Final = (".tflite", ".lite", ".onnx", ".keras", ".h5", ".hdf5")
_PERHAPS_MODELS: Final = (".joblib", ".pkl", ".ubj", *pytorch.READER.suffixes)
_ARCHIVES: Final = (".zip", ".tar", ".tgz", ".tar.gz")
_KERAS_WEIGHTS: Final = ("model.weights.h5", "model.weights.npz")
_TREES: Final = re.compile(rb'\s*\{\s*"learner"|tree\r?\nversion')
_TFJS: Final = re.compile(rb'\s*\{.*"(modelTopology|weightsManifest)"\s*:\s*[\[{]', re.DOTALL)
_SHOWN_MOST: Final = 5
_WANTED: Final = "give a .tflite, .onnx or Keras file"


def refuse_download(path: Path) -> None:
    """Raise ModelError for a folder, an archive, or a format that must be converted."""
    head = head_of(path)
    if head[4:8] == schema.IDENTIFIER or _recognizes(onnx.READER, head):
        return
    listing = list_files(path, (*c_array.READER.suffixes, ".json", ".txt"))
    if listing is None:
        if head and (conversion := _conversion(path, head)):
            raise ModelError(f"this is {conversion[0]}", str(path), conversion[1])
        return
    is_folder = path.is_dir()
    if not is_folder and _is_framework_archive(path, listing.files):
        return
    container = "folder" if is_folder else "archive"
    for content, fix in _contents(listing.files, path if is_folder else PurePosixPath()):
        raise ModelError(f"this {container} holds {content}", str(path), fix if is_folder else f"unpack it, and {fix}")
    if is_folder and not listing.is_partial:
        raise ModelError("this is not a file, and the folder holds no run or model", str(path), _WANTED)
    what, fix = _absence(listing)
    raise ModelError(f"this {container} {what}", str(path), _WANTED if is_folder else fix)


def _recognizes(reader: Reader, head: bytes) -> bool:
    return reader.recognizes is not None and reader.recognizes(head)


def _is_framework_archive(path: Path, files: _Files) -> bool:
    """Tell whether an archive is itself a file of Keras or PyTorch."""
    if path.suffix.lower() in (".keras", *pytorch.READER.suffixes):
        return True
    if any(str(file) in _KERAS_WEIGHTS for file in files):
        return PurePosixPath("config.json") in files
    return any(
        file.name == "archive_format" or (file.name == "data.pkl" and file.with_name("version") in files)
        for file in files
    )


def _contents(files: _Files, root: PurePath) -> Iterator[tuple[str, str]]:
    """Yield what the files hold and how to use it, beginning with what takes the least work."""
    names = sorted(files, key=lambda file: (len(file.parts), file))
    if models := [root / file for file in names if _is_model(file, files[file])]:
        yield _choice("model", models)
    for file in names:
        if conversion := _conversion(root / file, files[file]):
            yield conversion
        if file.name in _KERAS_WEIGHTS and file.with_name("config.json") in files:
            call = f"keras.models.load_model({str(root / file.parent)!r}).save('model.keras')"
            yield "an unpacked Keras model", f"save it as one file in Python: {call}"
    if any(file.parent.name == "tflite-model" for file in names):
        yield "an Edge Impulse library without a .tflite model", c_array.WITHOUT_EON
    others = {
        "recorded run": [file.parent for file in names if file.name == "run.json" and file.parent.name],
        "file of an experiment": [file for file in names if str(file) == "experiment.toml"],
        "possible model": [file for file in names if file.suffix.lower() in _PERHAPS_MODELS],
        "packed file": [file for file in names if file.name.lower().endswith(_ARCHIVES)],
    }
    for noun, found in others.items():
        if found:
            yield _choice(noun, [root / file for file in found])


def _is_model(file: PurePosixPath, head: bytes) -> bool:
    if file.suffix.lower() in _NETWORKS:
        return not file.name.endswith(".weights.h5")
    return _recognizes(c_array.READER, head) or _TREES.match(head) is not None


def _choice(noun: str, paths: list[PurePath]) -> tuple[str, str]:
    if len(paths) == 1:
        return f"a {noun}", f"give {paths[0]}"
    more = f" and {len(paths) - _SHOWN_MOST:,} more" if paths[_SHOWN_MOST:] else ""
    return f"{len(paths):,} {noun}s", f"give one of {', '.join(map(str, paths[:_SHOWN_MOST]))}{more}"


def _conversion(file: PurePath, head: bytes) -> tuple[str, str] | None:
    """Name the format of a file that needs converting, and say how."""
    if file.name in ("saved_model.pb", "saved_model.pbtxt", "keras_metadata.pb", "fingerprint.pb"):
        call = f"tf.lite.TFLiteConverter.from_saved_model({str(file.parent)!r}).convert()"
        return "a TensorFlow SavedModel", f"convert it in Python: open('model.tflite', 'wb').write({call})"
    if file.suffix == ".pb" and head[:1] in (b"", b"\n"):  # A GraphDef begins with its first node.
        fix = f"convert {file} with tf.compat.v1.lite.TFLiteConverter.from_frozen_graph"
        return "what may be a frozen TensorFlow graph", fix
    if not _TFJS.match(head):
        return None
    if b'"graph-model"' in head:
        return "a TensorFlow.js graph", f"instead of {file}, convert the model that it was made from to .tflite"
    command = f'tensorflowjs_converter --input_format tfjs_layers_model --output_format keras "{file}" model.h5'
    return "a TensorFlow.js model", f"run `{command}`, or in Teachable Machine export it as TensorFlow Lite"


def _absence(listing: Listing) -> tuple[str, str]:
    """Say why no model was found in an archive, and what to do."""
    if listing.is_partial:
        return "is too large to search for a model", f"unpack it, and {_WANTED}"
    if listing.is_unreadable:
        return "is damaged, or neither a zip nor a tar file", f"unpack it or download it again, and {_WANTED}"
    return "holds no model", _WANTED
