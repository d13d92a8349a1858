"""Train english.letters and english_2.text again, in place. models/speech/README.md has the command."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np
import torch

from gossamer.exporting.common import Listener
from gossamer.extras.speech.corpora import read_corpus, words_of
from gossamer.extras.speech.encoder import Heard, fit_encoder, listen
from gossamer.extras.speech.lexicon import read_dictionary
from gossamer.extras.speech.request import SpeechRequest
from gossamer.extras.speech.run import prepare
from gossamer.extras.speech.spelling import train_letters
from gossamer.extras.speech.voices import phrases, speak
from gossamer.extras.typed import SUFFIX, letters
from gossamer.util.files import bundled

_MODEL: Final = bundled("models") / "speech" / "english_2.tflite"
_PHRASES: Final = 7200  # Synthetic voices say so many.
_BATCHES: Final = (500, 200, 350)  # These come from the native speakers, the learners and the synthetic voices.
_STEPS: Final = 2600
_LISTENER: Final = Listener(print, print, print)


def main() -> None:
    """Carry out the command."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("native", type=Path, help="a corpus of native speakers")
    parser.add_argument("learners", type=Path, help="a corpus of speakers with an accent")
    parser.add_argument("--dictionary", type=Path, required=True, help="CMUdict")
    parser.add_argument("--words", type=Path, required=True, help="English words, with the most common first")
    parser.add_argument("--piper", type=Path, nargs="*", default=[], help="voices of Piper, as .onnx files")
    parser.add_argument("--without", default="", help="words to keep out of the encoder's training")
    parser.add_argument("--out", type=Path, default=Path("speech"), help="a folder for intermediate results")
    given = parser.parse_args()
    torch.set_num_threads(1)
    dictionary = read_dictionary(given.dictionary)
    letters.FILE.write_bytes(train_letters(dictionary))
    request = SpeechRequest(
        [given.native, given.learners], given.out, _STEPS, dictionary=given.dictionary, without=given.without
    )
    texts = phrases(given.words.read_text("utf-8").split(), dictionary, words_of(given.without), request.seed)
    speak(given.out / "voices", texts, _PHRASES, given.piper)
    model = _MODEL.read_bytes()
    sources = [
        *_sources(model, request, _BATCHES[:2]),
        *_sources(model, replace(request, corpora=[given.out / "voices"]), _BATCHES[2:]),
    ]
    _MODEL.with_suffix(SUFFIX).write_bytes(fit_encoder(model, sources, _STEPS, request.seed))


def _sources(model: bytes, request: SpeechRequest, batches: tuple[int, ...]) -> Iterator[Heard]:
    """Align the corpora together, and listen to each by itself."""
    examples, cuts, _ = prepare(request, _LISTENER)
    ends = np.cumsum([len(read_corpus(folder)) for folder in request.corpora])
    corpus_of_cut = np.searchsorted(ends, cuts.recordings, "right")
    for corpus, count in enumerate(batches):
        weights = np.where(corpus_of_cut == corpus, cuts.weights, 0)
        heard = listen(model, examples, replace(cuts, weights=weights), count, request.seed)
        if heard is None:
            raise SystemExit(f"{request.corpora[corpus]}: the dictionary has no English phonemes for its words")
        yield heard


if __name__ == "__main__":
    main()
