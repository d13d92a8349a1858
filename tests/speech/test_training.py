"""`gossamer models speech` on a made-up language whose letters are tones, so that every word's place is known."""

import os
import shutil
import zlib
from dataclasses import replace
from random import Random

import numpy as np
import pytest
import soundfile

from gossamer.cli import main
from gossamer.extras.typed import WordingError, beside
from gossamer.fleet.config.backbone_file import read_backbone
from gossamer.util.files import bundled
from tests.messages import mentions

pytestmark = pytest.mark.slow
TONES_HZ = dict(zip("abcdef", (300, 600, 1000, 1500, 2200, 3000), strict=True))
WORDS = ("abc", "fed", "cafe", "bad", "dace", "ebf")


@pytest.fixture(scope="module")
def torch():
    torch = pytest.importorskip("torch")
    threads = torch.get_num_threads()
    yield torch
    torch.set_num_threads(threads)


def say(path, words, draw):
    """Write a recording, and return the first frame and the end of each word."""
    parts, spans = [np.zeros(1600)], []
    for word in words:
        first = sum(map(len, parts)) // 80
        parts += [np.sin(2 * np.pi * TONES_HZ[c] / 8000 * np.arange(160 * draw.integers(4, 7))) for c in word]
        spans.append((first, sum(map(len, parts)) // 80))
        parts.append(np.zeros(draw.choice([1200, 1600])))
    sound = np.concatenate(parts)
    path.parent.mkdir(parents=True, exist_ok=True)
    soundfile.write(path, 0.2 * sound + draw.normal(0, 0.001, len(sound)), 8000)
    return spans


@pytest.fixture(scope="module")
def trained(torch, tmp_path_factory):
    """Return the folder of a whole run, the command without its output and steps, and each recording's words."""
    root, draw, truth, lines = tmp_path_factory.mktemp("speech"), np.random.default_rng(0), [], []
    for number in range(40):
        words = draw.choice(WORDS, 3).tolist()
        truth += zip(words, say(root / f"corpus/{number % 4}-1-{number}.flac", words, draw), strict=True)
        lines.append(f"{number % 4}-1-{number} {' '.join(words).upper()}\n")
    (root / "corpus/all.trans.txt").write_text("".join(lines))
    command = ["models", "speech", str(root / "corpus"), "--without", "bad"]
    assert main([*command, "-o", str(root / "whole"), "--steps", "5"]) == 0
    return root, command, truth


def prepared(root, dictionary=None):
    from gossamer.exporting.common import Listener
    from gossamer.extras.speech.request import SpeechRequest
    from gossamer.extras.speech.run import prepare

    request = SpeechRequest([root / "corpus"], root / "whole", 5, dictionary=dictionary, without="bad")
    return prepare(request, Listener(print, print, print))


def test_words_are_found_and_a_barred_one_is_never_heard(trained):
    root, _, truth = trained
    words = np.load(next(root.glob("whole/work/alignment-*")))["words"]
    starts = np.load(max(root.glob("whole/work/spectra-*.npy"), key=lambda path: path.stat().st_size))
    expected = np.array([span for _, span in truth])[3 * words[:, 0] + words[:, 1]] + starts[words[:, :1]]
    assert len(words) > 100 and np.median(np.abs(words[:, 2:] - expected)) <= 3
    cuts = prepared(root)[1]
    is_barred = np.array([word == "bad" for word, _ in truth])[3 * words[:, 0] + words[:, 1]]
    middles = expected.sum(axis=1) // 2
    assert (
        is_barred.any() and (cuts.units[middles[is_barred]] == -1).all() and (cuts.units[middles[~is_barred]] > 0).all()
    )
    assert not ((cuts.frames[:, 1:2] < middles[is_barred]) & (middles[is_barred] < cuts.frames[:, 2:3])).any()


def test_a_twin_is_the_same_text_by_another_speaker(trained, torch):
    from gossamer.extras.speech.twins import Twins

    cuts = prepared(trained[0])[1]
    twins = Twins(cuts)
    voices = {}
    for text, speaker in zip(map(bytes, cuts.texts), cuts.speakers, strict=True):
        voices.setdefault(text, set()).add(speaker)
    assert twins.exist.tolist() == [len(voices[bytes(text)]) > 1 for text in cuts.texts] and not twins.exist.all()
    paired = np.flatnonzero(twins.exist)
    drawn = twins.of(torch.from_numpy(paired)).numpy()
    assert np.array_equal(cuts.texts[drawn], cuts.texts[paired])
    assert (cuts.speakers[drawn] != cuts.speakers[paired]).mean() > 0.9


def test_a_recording_that_changes_but_keeps_its_size_is_read_again(torch, tmp_path):
    from gossamer.extras.speech.corpora import recordings
    from gossamer.extras.speech.spectra import stamps_of

    soundfile.write(path := tmp_path / "hum.wav", np.zeros(800), 8000)
    os.utime(path, (1, 1))
    before = stamps_of(recordings([tmp_path]))
    assert stamps_of(recordings([tmp_path])) == before
    soundfile.write(path, np.full(800, 0.1), 8000)
    assert stamps_of(recordings([tmp_path])) != before


def test_an_interrupted_run_ends_with_the_same_bytes(trained, monkeypatch, capfd):
    from gossamer.extras.speech import training

    root, command, _ = trained
    shutil.copytree(root / "whole/work", root / "parts/work", ignore=shutil.ignore_patterns("training-*"))
    command = [*command, "-o", str(root / "parts")]
    advance = training.Trainer._advance

    def interrupted(trainer, *more):
        if trainer.step == 3:
            raise OSError("the power failed")
        return advance(trainer, *more)

    with monkeypatch.context() as patch:
        patch.setattr(training, "_SAVE_S", -1)
        patch.setattr(training.Trainer, "_advance", interrupted)
        assert main([*command, "--steps", "5"]) != 0
    assert main([*command, "--steps", "6"]) != 0 and mentions(capfd.readouterr().err, "--steps 5")
    assert main([*command, "--steps", "5"]) == 0
    printed = capfd.readouterr()
    assert mentions(printed.out, "step 3 of 5") and mentions(printed.err, "LibriSpeech", "--commands", "--talk")
    assert mentions(printed.out + printed.err, "taught", "--dictionary") and not (root / "parts/speech.text").exists()
    assert (root / "parts/speech.tflite").read_bytes() == (root / "whole/speech.tflite").read_bytes()


def test_the_streaming_int8_model_follows_the_network(trained, torch):
    from gossamer.extras.speech.exporting import embedder, frozen
    from gossamer.extras.speech.training import Trainer

    root = trained[0]
    examples, cuts, key = prepared(root)
    trainer = Trainer(cuts.kinds, 1)
    trainer.resume(root / f"whole/work/training-{key}.pt", 5)
    levels = examples.draw().levels[:4].reshape(-1, 32)
    with embedder((root / "whole/speech.tflite").read_bytes()) as embed:
        rounded = embed(levels.numpy().reshape(-1, 8, 32))
    exact = trainer.ear.eval()(levels[None, 4:])[0][0].detach().numpy()
    assert np.corrcoef((rounded - rounded.mean(axis=0)).ravel(), (exact - exact.mean(axis=0)).ravel())[0, 1] > 0.95
    windows = levels[4:].unfold(0, 124, 8).transpose(1, 2)
    fast = frozen((root / "whole/speech.tflite").read_bytes())(windows).numpy()
    assert np.corrcoef((rounded - rounded.mean(axis=0)).ravel(), (fast - fast.mean(axis=0)).ravel())[0, 1] > 0.95


def test_the_limit_rises_above_the_talk_that_resembles_a_command(trained, capfd):
    root, command, _ = trained
    draw = np.random.default_rng(1)
    for word in WORDS[:3]:
        for take in range(4):
            say(root / f"commands/{word}/ann_{take}.wav", [word], draw)
    say(root / "talk/all.wav", WORDS[:3], draw)
    command = [*command, "-o", str(root / "limit"), "--steps", "5", "--commands", str(root / "commands")]
    assert main([*command, "--talk", str(root / "corpus")]) != 0 and mentions(capfd.readouterr().err, "trained on")
    shutil.copytree(root / "whole/work", root / "limit/work")
    assert main([*command, "--talk", str(root / "talk")]) == 0
    limit = read_backbone("speech", root / "limit/speech.tflite").speech.unknown_below
    assert limit > 0.8 and mentions(capfd.readouterr().out, f"{limit:.2f}", "nearby")


def test_a_model_with_a_dictionary_gets_a_text_encoder(trained, torch):
    from gossamer.extras.speech.encoder import fit_encoder, listen
    from gossamer.extras.speech.exporting import embedder
    from gossamer.extras.speech.validation import _levels, _slot
    from gossamer.extras.typed import TextEncoder

    root, command, _ = trained
    phonemes = dict(zip("abcdef", ("AA", "B", "K", "D", "EH", "F"), strict=True))
    spelled = {word: [phonemes[letter] for letter in word] for word in WORDS}
    (root / "tones.dict").write_text("".join(f"{word} {' '.join(sounds)}\n" for word, sounds in spelled.items()))
    assert main([*command, "-o", str(root / "typed"), "--steps", "1", "--dictionary", str(root / "tones.dict")]) == 0
    encoder = beside(root / "typed/speech.tflite")
    assert encoder.seconds(spelled["cafe"]) == pytest.approx(0.4, abs=0.08)  # A tone lasts 0.1 s on average.
    with pytest.raises(WordingError, match="ZH"):
        encoder.prototype(["ZH"])

    # A model of one step tells no words apart, so english_2 shows whether the fitting works.
    model = (bundled("models") / "speech/english_2.tflite").read_bytes()
    heard = listen(model, *prepared(root, root / "tones.dict")[:2], batches=2, seed=1)
    encoder = TextEncoder(fit_encoder(model, [heard], steps=60, seed=1))
    words = [word for word in WORDS if word != "bad"]
    prototypes = np.array([encoder.prototype(spelled[word]) for word in words], float)
    prototypes /= np.linalg.norm(prototypes, axis=1, keepdims=True)
    draw = np.random.default_rng(2)
    with embedder(model) as embed:
        for at, word in enumerate(words):
            say(root / "one.wav", [word], draw)
            features = embed(_levels(_slot(soundfile.read(root / "one.wav", dtype="int16")[0])))
            assert (prototypes @ features[len(features) // 2]).argmax() == at


def test_a_spliced_word_has_its_tones_although_nobody_said_it(trained):
    from gossamer.extras.speech.splicing import Splicer

    examples, cuts, _ = prepared(trained[0])
    letters = dict.fromkeys("".join(word for word, _ in trained[2]))  # Units are numbered as they first occur.
    splicer = Splicer(replace(cuts, phonemes=("", *letters)))
    draw = Random(0)
    for word in ("face", "decaf", "dbe", "bccd"):  # The last two have transitions that no recording has.
        lines = [np.median(examples.spectra.powers(frames).argmax(axis=1)) for frames in splicer.say(word, draw)]
        assert 31.25 * np.array(lines) == pytest.approx([TONES_HZ[letter] for letter in word], abs=32)
    assert splicer.say("fog", draw) is None


def test_tuning_starts_at_its_parent_and_learns_commands(trained, torch):
    from gossamer.extras.speech.exporting import frozen
    from gossamer.extras.speech.household import draw_order
    from gossamer.extras.speech.orders import Orders, phonemes_of
    from gossamer.extras.speech.splicing import Splicer
    from gossamer.extras.speech.tuning import Tuner
    from gossamer.extras.typed import TextEncoder

    examples, cuts, _ = prepared(trained[0])
    order = draw_order(Random(0), ["fan"])
    takes = [(order, [examples.spectra.powers(slice(*cuts.frames[0, 1:3]))])]
    orders = Orders(examples.spectra, Splicer(cuts), ["fan"], {}, takes)
    said = examples.played(torch.from_numpy(np.stack([orders.draw(Random(seed))[1] for seed in range(16)])))
    parent = [(bundled("models") / f"speech/english_2{suffix}").read_bytes() for suffix in (".tflite", ".text")]
    tuner = Tuner(*parent, examples, cuts, orders, seed=1)
    assert torch.allclose(tuner.ear(said)[0][:, 0], frozen(parent[0])(said), atol=1e-3)

    def fit(model, encoder):
        assert TextEncoder(encoder).model_crc == zlib.crc32(model)
        prototype = torch.tensor([TextEncoder(encoder).prototype(phonemes_of(order.text))]).float()
        return torch.cosine_similarity(frozen(model)(said), prototype).mean()

    for step in range(30, 35):  # These come after the warming up.
        tuner.advance(step, 1000)
    assert fit(*tuner.files(0.7)) > fit(*parent) + 0.02


def test_letters_reproduce_their_dictionary_and_guess_by_analogy():
    from gossamer.extras.speech.spelling import train_letters
    from gossamer.extras.typed.letters import Letters

    readings = {"bat": "B AE T", "tab": "T AE B", "bit": "B IH T", "tax": "T AE K S", "bite": "B AY T", "ax": "AE K S"}
    letters = Letters(train_letters({word: tuple(sounds.split()) for word, sounds in readings.items()}))
    assert {word: " ".join(letters.phonemes(word)) for word in readings} == readings
    assert all(map(letters.knows, readings)) and not letters.knows("bab")
    assert letters.phonemes("bab") == ("B", "AE", "B")
