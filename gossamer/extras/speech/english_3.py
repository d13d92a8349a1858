"""Make english_3 and its text encoder by tuning english_2. models/speech/README.md has the command."""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from random import Random
from typing import Final

import torch

from gossamer.exporting.common import Listener
from gossamer.extras.speech.corpora import read_corpus, word_folders, words_of
from gossamer.extras.speech.household import Order, draw_order
from gossamer.extras.speech.orders import Orders, Takes, phonemes_of, takes_of
from gossamer.extras.speech.progress import tracked
from gossamer.extras.speech.request import SpeechRequest
from gossamer.extras.speech.run import prepare
from gossamer.extras.speech.spectra import decoded
from gossamer.extras.speech.splicing import Splicer
from gossamer.extras.speech.tuning import Tuner
from gossamer.extras.speech.voices import speak
from gossamer.extras.typed import SUFFIX
from gossamer.spec.fronts import F32
from gossamer.util.files import bundled, write_together

_PARENT: Final = bundled("models") / "speech" / "english_2.tflite"
_FAR: Final = 0.3  # At least this share of the examples is heard across a room.
_STEPS: Final = 3200
_SYNTHETIC: Final = 1800
_LIMIT: Final = 0.74  # This was chosen on validation recordings.
_THINGS: Final = 3000  # So many of the corpora's most common words stand for the names of devices.


def main(arguments: Sequence[str] | None = None) -> None:
    """Carry out the command."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("corpora", type=Path, nargs="+", help="folders of transcribed English")
    parser.add_argument("--dictionary", type=Path, required=True, help="CMUdict")
    parser.add_argument("--words", type=Path, required=True, help="a folder per word, as in Speech Commands")
    parser.add_argument("--noise", type=Path, nargs="*", default=[], help="folders of noise and music")
    parser.add_argument("--piper", type=Path, nargs="*", default=[], help="voices of Piper, as .onnx files")
    parser.add_argument("--synthetic", type=int, default=_SYNTHETIC, help="how many commands synthetic voices say")
    parser.add_argument("--without", default="", help="words to keep out of the training")
    parser.add_argument("--steps", type=int, default=_STEPS)
    parser.add_argument("--out", type=Path, default=Path("speech"), help="a folder for the model and for work files")
    given = parser.parse_args(arguments)
    torch.set_num_threads(1)
    request = SpeechRequest(
        given.corpora, given.out, given.steps, dictionary=given.dictionary, noise=given.noise, without=given.without
    )
    examples, cuts, _ = prepare(request, Listener(print, print, print), _FAR)
    things = _things(request)
    synthetic = _synthetic(request, things, given.synthetic, given.piper)
    orders = Orders(examples.spectra, Splicer(cuts), things, _takes(given.words, request), synthetic)
    tuner = Tuner(_PARENT.read_bytes(), _PARENT.with_suffix(SUFFIX).read_bytes(), examples, cuts, orders, request.seed)
    for step in tracked(range(request.steps), "tuning"):
        tuner.advance(step, request.steps)
    model, encoder = tuner.files(_LIMIT)
    write_together(request.out, {"english_3.tflite": model, f"english_3{SUFFIX}": encoder})


def _things(request: SpeechRequest) -> list[str]:
    counts = Counter(word for folder in request.corpora for one in read_corpus(folder) for word in one.words)
    barred = [phonemes_of(word) for word in words_of(request.without)]
    common = [word for word, _ in counts.most_common(_THINGS) if word.isalpha() and word not in ("on", "off")]
    return [word for word in common if 2 <= len(phonemes_of(word)) <= 6 and phonemes_of(word) not in barred]


def _takes(folder: Path, request: SpeechRequest) -> Takes:
    barred = set(words_of(request.without))
    utterances = [one for one in word_folders(folder) if barred.isdisjoint(one.words)]
    return takes_of(utterances, decoded(utterances, print))


def _synthetic(
    request: SpeechRequest, things: Sequence[str], count: int, pipers: Sequence[Path]
) -> list[tuple[Order, Sequence[F32]]]:
    if not count:
        return []
    draw = Random(request.seed)
    orders = [draw_order(draw, things) for _ in range(count)]
    speak(request.out / "voices", (order.text for order in orders), count, pipers)
    takes = _takes(request.out / "voices", request)
    return [(order, takes[order.text]) for order in orders if order.text in takes]


if __name__ == "__main__":
    main()
