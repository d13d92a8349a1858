"""Put `fleet.ask` into an image, with the models that boards answer with (SPEC.md 15.17, 15.18)."""

from __future__ import annotations

import json
import struct
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.experiment import as_toml_line
from gossamer.fleet.config.converting import Rewriter
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.sdkconfig import RADIO, RadioOptions, read_radio_options
from gossamer.fleet.image.weights_file import WEIGHTS_FILE, Given, front_of
from gossamer.spec.constants import CONFIG_WORDS, VOTERS_MAX, Answer, Block
from gossamer.spec.image import pack_block, parse_image

_FORMAT: Final = 1
_MODEL_WORDS: Final = list(CONFIG_WORDS)[: list(CONFIG_WORDS).index("init")]
_FIT: Final = "name the output folder of `gossamer fit FLEET.toml --boards N`"


@dataclass(frozen=True)
class Voters:
    """Hold one model per answering board. They have the same layers and scaling."""

    kind: Answer
    models: list[Given]


def read_voters(fleet: Fleet) -> Voters | None:
    """Return the models that `fleet.ask.models` names, if any. Raises RunError unless they fit the fleet."""
    ask = fleet.own.ask
    if ask is None or ask.models is None:
        return None
    try:
        voters = _read(fleet.path.parent / ask.models)
        for model in voters.models:
            check_meaning(fleet, model)
    except RunError as error:
        what = f"fleet.ask.models: {error.where or ask.models} {error.what}"
        raise RunError(what, str(fleet.path), error.mend or _FIT) from error
    return voters


def check_meaning(fleet: Fleet, model: Given, where: str | None = None) -> None:
    """Raise RunError unless a model was trained on the fleet's features, and has its classes in the same order."""
    if model.scaling.shape[1] != fleet.own.front.features or model.front not in (None, front_of(fleet)):
        raise RunError("was trained with another fleet.front", where, "run `gossamer fit` on this fleet file")
    front = fleet.own.front
    is_raw = model.front is None and front.kind == "raw"
    if is_raw and Rewriter(model.model).slides_over_readings(front.channels, front.window):
        what = "takes a window reading after reading, but boards give it channel after channel"
        raise RunError(what, where, "run `gossamer fit` on this fleet file")
    if model.classes != fleet.own.classes:
        what = f"has the classes {as_toml_line(model.classes)}, but the fleet has {as_toml_line(fleet.own.classes)}"
        raise RunError(what, where, "run `gossamer fit` on this fleet file")


def _read(folder: Path) -> Voters:
    try:
        about = json.loads((folder / "fit.json").read_text("utf-8"))
        is_finished, count, is_together = about["finished"], int(about["boards"]), about["together"]
    except (OSError, ValueError, TypeError, KeyError) as error:
        raise RunError("is not a folder of `gossamer fit`" if folder.exists() else "does not exist") from error
    if not is_finished:
        raise RunError("holds an unfinished search", None, "run the same `gossamer fit` again")
    if not 2 <= count <= VOTERS_MAX:
        raise RunError(f"was made with --boards {count}", None, f"run `gossamer fit` with --boards 2 to {VOTERS_MAX}")
    first, *others = models = [Given.read(folder / "boards" / str(board) / WEIGHTS_FILE) for board in range(count)]
    if any(other.model != first.model or not np.array_equal(other.scaling, first.scaling) for other in others):
        raise RunError("holds models with different layers or scalings", None, "run `gossamer fit` again")
    if not all(np.isfinite(model.weights).all() for model in models):
        raise RunError("holds NaN or infinity", None, "run `gossamer fit` again")
    return Voters(Answer.LOGITS if is_together else Answer.VOTES, models)


def asking_blocks(fleet: Fleet, voters: Voters | None) -> bytes:
    """Return the blocks ASKING and VOTERS, as far as a fleet has them."""
    if (ask := fleet.own.ask) is None:
        return b""
    settings = struct.pack("<IfIII", _FORMAT, ask.below, ask.wait_ms, ask.most_a_minute, ask.learn)
    if voters is None:
        return pack_block(Block.ASKING, settings)
    words = voters.models[0].network.words()
    head = np.array([voters.kind, len(voters.models), *(words.get(name, 0) for name in _MODEL_WORDS)], "<u4")
    weights = b"".join(model.weights.astype("<f4").tobytes() for model in voters.models)
    return pack_block(Block.ASKING, settings) + pack_block(Block.VOTERS, head.tobytes() + weights)


def leave_radio(radio: RadioOptions) -> str:
    """Say how the questions of a project that uses ESP-NOW can be answered."""
    return f"remove CONFIG_{RADIO}=y from {radio.file} to use MQTT, or let boards answer with fleet.ask.models"


def describe_asking(fleet: Fleet, image: bytes, boards: int, app: Path) -> list[str]:
    """Say where the questions of a fleet go, and warn if they cannot arrive. Raises RunError."""
    if fleet.own.ask is None:
        return []
    sent = "unsure boards send the features of a window, encrypted with the fleet's key, to"
    warnings = []
    if (block := parse_image(image).blocks.get(Block.VOTERS)) is None:
        if (radio := read_radio_options(app)).is_on:
            warnings.append(f"warning: nobody can answer, because this project uses ESP-NOW; {leave_radio(radio)}")
        return [f"{sent} `gossamer fleet answer` at their MQTT broker", *warnings]
    count = int.from_bytes(block[4:8], "little")
    if boards < count:
        warnings.append(f"warning: only {boards} of the {count} models of fleet.ask.models have a board")
    return [f"{sent} boards 0 to {count - 1}", *warnings]
