"""Carry out `gossamer models speech`. Each stage keeps its result in OUT/work, so repeating the command resumes it."""

from __future__ import annotations

import hashlib
import math
import zipfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import numpy as np
import torch

from gossamer.errors import GossamerError
from gossamer.exporting.common import Listener
from gossamer.extras.speech.aligning import Alignment, align
from gossamer.extras.speech.corpora import Utterance, read_corpus, recordings, word_folders, words_of
from gossamer.extras.speech.cuts import Cuts, list_cuts
from gossamer.extras.speech.encoder import fit_encoder, listen
from gossamer.extras.speech.examples import Examples
from gossamer.extras.speech.exporting import DESCRIPTION, centre, embedder, export
from gossamer.extras.speech.lexicon import Spelled, covers, read_dictionary, spell
from gossamer.extras.speech.progress import tracked
from gossamer.extras.speech.request import SpeechRequest
from gossamer.extras.speech.spectra import FRAMES_PER_HOUR, Spectra, decoded, open_spectra, stamps_of, store_spectra
from gossamer.extras.speech.training import Trainer
from gossamer.extras.speech.validation import ALARMS_PER_HOUR, Validation
from gossamer.extras.typed import SUFFIX
from gossamer.extras.typed.encoding import MAGIC
from gossamer.fleet.config.speech_entry import with_speech_entry
from gossamer.util.files import whole_file, write_together
from gossamer.util.outputs import check_outputs, starting_with
from gossamer.util.text import counted

MODEL: Final = "speech.tflite"
ENCODER: Final = f"speech{SUFFIX}"
_STEPS_PER_BATCH: Final = 8  # The text encoder gets one batch of commands for so many steps of the model.
_USUAL_LIMIT: Final = 0.73  # that of english_2
_CUTS_MIN, _HOURS_MIN, _SPEAKERS_MIN = 20, 2, 20
_RANGE_BATCHES, _TALK_WINDOWS = 3, 1000
_METHOD: Final = 2  # counts the changes to training, so that a run does not continue another method's checkpoint


def train_speech(request: SpeechRequest, listener: Listener) -> Path:
    """Train and write a model, and return its path. Raises GossamerError, OSError."""
    check_outputs([request.out / MODEL], lambda path: DESCRIPTION.encode() in path.read_bytes())
    check_outputs([request.out / ENCODER], starting_with(MAGIC))
    torch.set_num_threads(1)  # the matrices are too small to share, and the bits would depend on the number
    validation = _validation(request, listener.warn)
    examples, cuts, key = prepare(request, listener)
    trainer = Trainer(cuts.kinds, request.seed)
    checkpoint = request.out / "work" / f"training-{key}.pt"
    if checkpoint.exists():
        trainer.resume(checkpoint, request.steps)
        listener.say(f"resuming at step {trainer.step:,} of {request.steps:,}")
    trainer.train(examples, request.steps, checkpoint)
    torch.manual_seed(request.seed)
    centre(trainer.ear, examples.talk(_TALK_WINDOWS))
    content = export(trainer.ear, torch.cat([examples.draw().levels for _ in range(_RANGE_BATCHES)]))
    limit = _limit(content, validation, listener)
    model = with_speech_entry(content, pooled=1, unknown_below=limit)
    if heard := listen(model, examples, cuts, 1 + request.steps // _STEPS_PER_BATCH, request.seed):
        write_together(request.out, {MODEL: model, ENCODER: fit_encoder(model, [heard], request.steps, request.seed)})
        listener.say(f"wrote {request.out / ENCODER}; keep it beside the model, so that commands can be typed")
    else:
        write_together(request.out, {MODEL: model})
        (request.out / ENCODER).unlink(missing_ok=True)
        listener.note(
            "this model's commands must be taught, since no corpus is spelled in English phonemes; to type them, give"
            " a --dictionary in ARPAbet, such as CMUdict"
        )
    listener.say(f'wrote {request.out / MODEL}; in a fleet file: front = {{ kind = "words", file = "{MODEL}" }}')
    return request.out / MODEL


def prepare(request: SpeechRequest, listener: Listener, far: float = 0) -> tuple[Examples, Cuts, str]:
    """Return the examples, their cuts, and a key that changes with anything that they depend on.

    `far` is as for `Rooms`, and is no part of the key.
    """
    corpora, noises = [read_corpus(folder) for folder in request.corpora], recordings(request.noise)
    dictionary = read_dictionary(request.dictionary) if request.dictionary else {}
    for folder, corpus in zip(request.corpora, corpora, strict=True):
        if dictionary and not covers(dictionary, corpus):
            listener.note(f"{folder}: the dictionary lacks many of its words, so letters stand for its sounds")
    utterances, spelled = [one for corpus in corpora for one in corpus], spell(corpora, dictionary)
    work, without = request.out / "work", sorted(set(words_of(request.without)))
    work.mkdir(parents=True, exist_ok=True)
    speech_key, noise_key = _key(stamps_of(utterances)), _key(stamps_of(noises))
    spectra = _spectra(work / f"spectra-{speech_key}.bin", utterances, listener.warn)
    noise = _spectra(work / f"spectra-{noise_key}.bin", noises, listener.warn)
    aligned = _key(speech_key, spelled, request.seed)
    alignment = _alignment(work / f"alignment-{aligned}.npz", spectra, spelled, request.seed)
    cuts = list_cuts(utterances, spelled, alignment, set(without))
    _describe(cuts, len(np.unique(alignment.words[:, 0])), len(utterances), listener)
    torch.manual_seed(request.seed)
    return Examples(spectra, cuts, noise, far), cuts, _key(_METHOD, aligned, noise_key, without)


def _key(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:12]


def _spectra(path: Path, utterances: Sequence[Utterance], warn: Callable[[str], None]) -> Spectra:
    if (spectra := open_spectra(path)) is None:
        store_spectra(path, decoded(tracked(utterances, "reading"), warn))
        spectra = open_spectra(path)
        assert spectra is not None
    else:  # those that were left out are read again, for their warnings
        list(decoded([utterances[at] for at in np.flatnonzero(np.diff(spectra.starts) == 0).tolist()], warn))
    return spectra


def _alignment(path: Path, spectra: Spectra, spelled: Spelled, seed: int) -> Alignment:
    try:
        with np.load(path) as stored:
            return Alignment(stored["units"], stored["words"])
    except OSError, ValueError, EOFError, zipfile.BadZipFile:  # not yet written, or damaged
        alignment = align(spectra, spelled, seed)
    with whole_file(path) as partial:
        np.savez(partial, units=alignment.units, words=alignment.words)
    return alignment


def _describe(cuts: Cuts, used: int, listed: int, listener: Listener) -> None:
    """Say what there is to learn from, and warn or refuse if it is too little."""
    if len(cuts.texts) < _CUTS_MIN:
        what = f"only {counted(len(cuts.texts), 'phrase')} can be cut from {used:,} of {counted(listed, 'recording')}"
        raise GossamerError(what, None, "give hours of speech, in transcribed recordings of up to 40 s")
    hours, speakers = np.count_nonzero(cuts.units > 0) / FRAMES_PER_HOUR, len(np.unique(cuts.speakers))
    listener.say(
        f"{len(cuts.texts):,} phrases from {hours:.1f} h of words by {counted(speakers, 'speaker')},"
        f" in {used:,} of {counted(listed, 'recording')}"
    )
    if hours < _HOURS_MIN or speakers < _SPEAKERS_MIN:
        listener.warn(
            f"with less than {_HOURS_MIN} h or {_SPEAKERS_MIN} speakers, expect a much worse model than the built-in"
            " one; add a large corpus, such as LibriSpeech"
        )


def _validation(request: SpeechRequest, warn: Callable[[str], None]) -> Validation | None:
    if request.commands is None and not request.talk:
        return None
    if request.commands is None or not request.talk:
        raise GossamerError("--commands and --talk set the limit together", None, "give both, or neither")
    for folder in (request.commands, *request.talk):
        for trained in (*request.corpora, *request.noise):
            if folder.resolve().is_relative_to(trained.resolve()) or trained.resolve().is_relative_to(folder.resolve()):
                raise GossamerError(f"overlaps {trained}, which is trained on", str(folder), "use other speakers")
    commands, talk = word_folders(request.commands), recordings(request.talk)
    return Validation.of(commands, decoded(tracked(commands, "reading"), warn), decoded(talk, warn))


def _limit(content: bytes, validation: Validation | None, listener: Listener) -> float:
    if validation is None:
        listener.warn(f"the limit of {_USUAL_LIMIT} is a guess; to set it, repeat this with --commands and --talk")
        return _USUAL_LIMIT
    with embedder(content) as embed:
        scores = validation.score(embed)
    cases = (scores.near, "nearby"), (scores.far, "across a simulated room"), (scores.others, "of other speakers")
    found = ", ".join(f"{share:.1%} {case}" for share, case in cases if not math.isnan(share))
    listener.say(
        f"a limit of {scores.limit:.2f} leaves {ALARMS_PER_HOUR} false alarms per hour"
        f" in {60 * validation.hours:.0f} minutes of talk; commands found: {found}"
    )
    return scores.limit
