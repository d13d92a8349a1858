"""A fleet whose class is the channel with the highest reading, its models, and an owner after SPEC.md 15.17."""

from __future__ import annotations

import hmac
import json
import struct
from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from gossamer.codegen.formats.write import write
from gossamer.codegen.quantization.quantize import quantize_network
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.weights_file import Given, front_of
from gossamer.spec.nn import Model, Network
from gossamer.spec.wire import Frame, pack_frame
from tests.fleet.sensors import APP

CLASSES = ("left", "middle", "right")
FEATURES, WINDOW_MS = 6, 200
FLEET = f"""
name = "panel"
[model]
layers = [6, 8, 3]
[train]
lr = 0.2
[fleet]
classes = {json.dumps(CLASSES)}
front = {{ kind = "raw", channels = 3, rate_hz = 10, window = 2, step = 2 }}
scaling = "traces"
ask = {{ most_a_minute = 1000 }}
"""
SCALING = np.array([[300.0] * FEATURES, [0.08] * FEATURES], np.float32)


def truth_of(board: int, windows: int) -> list[int]:
    return np.random.default_rng(board).integers(0, 3, windows).tolist()


def write_panel(folder: Path, boards: int, windows: int, labels: Mapping[int, str] = {}) -> Path:
    """Write the fleet, its application and its traces. `labels` are said on every board, by row."""
    (folder / "traces").mkdir(parents=True)
    (folder / "main").mkdir()
    (folder / "main/main.c").write_text(APP.read_text())
    for board in range(boards):
        truth = np.repeat(truth_of(board, windows), 2)
        values = 900 * np.eye(3)[truth] + np.random.default_rng(9).normal(0, 60, (len(truth), 3))
        rows = (
            f"{100 * at},{','.join(f'{value:.0f}' for value in values[at])},{labels.get(at, '')},{CLASSES[truth[at]]}"
            for at in range(len(truth))
        )
        (folder / f"traces/{board}.csv").write_text("ms,a,b,c,label,truth\n" + "\n".join(rows) + "\n")
    (folder / "fleet.toml").write_text(FLEET)
    return folder / "fleet.toml"


def matrix(order: Sequence[int] = (0, 1, 2)) -> np.ndarray:
    """Return weights [classes, features] with which class i is the channel order[i]."""
    return np.repeat(np.eye(3, dtype=np.float32)[list(order)], 2, axis=1)


def write_teacher(path: Path, weights: np.ndarray) -> Path:
    flat = np.concatenate([weights.ravel(), np.zeros(len(weights))]).astype(np.float32)
    samples = np.random.default_rng(0).uniform(-2.5, 2.5, (64, weights.shape[1])).astype(np.float32)
    path.write_bytes(write(quantize_network(Network(Model.dense(weights.shape[::-1])), flat, samples, "teacher")))
    return path


def write_models(file: Path, matrices: Sequence[np.ndarray], *, together: bool, classes: tuple = CLASSES) -> None:
    """Write the folder `models` beside a fleet file, as `gossamer fit --boards` does."""
    folder, front = file.parent / "models", front_of(load_fleet(file))
    for board, weights in enumerate(matrices):
        flat = np.concatenate([weights.ravel(), np.zeros(3)]).astype(np.float32)
        (folder / f"boards/{board}").mkdir(parents=True, exist_ok=True)
        given = Given(flat, SCALING, {"layers": [FEATURES, 3]}, classes, front)
        (folder / f"boards/{board}/weights.npz").write_bytes(given.dumps())
    about = {"format": 1, "finished": True, "boards": len(matrices), "together": together}
    (folder / "fit.json").write_text(json.dumps(about))


def open_question(frame: bytes, key: bytes) -> tuple[bytes, int, bytes]:
    """Return the start's nonce, the number and the features of a question in one frame."""
    sealed = frame[22:-16]
    cipher = AESGCM(hmac.digest(key, b"seal", "sha256"))
    message = cipher.decrypt(frame[4:6] + sealed[1:11], sealed[11:], frame[1:2] + frame[6:8])
    return sealed[1:7], int.from_bytes(message[:4], "little"), message[6:]


def answer_frame(key: bytes, board: int, nonce: bytes, number: int, body: bytes, src: int = 65535) -> bytes:
    """Return an answer; `body` begins with its kind."""
    drawn, cipher = np.random.default_rng().bytes(10), AESGCM(hmac.digest(key, b"seal", "sha256"))
    message = nonce + struct.pack("<I", number) + body
    sealed = cipher.encrypt(struct.pack("<H", src) + drawn, message, struct.pack("<BH", 25, board))
    return pack_frame(Frame(25, src, board, 0, 1, b"\x81" + drawn + sealed), key)
