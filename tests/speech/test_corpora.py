"""The stages of `gossamer models speech` that need no PyTorch."""

import numpy as np
import pytest
import soundfile

from gossamer.errors import GossamerError
from gossamer.extras.speech.corpora import Utterance, read_corpus, words_of
from gossamer.extras.speech.lexicon import read_dictionary, spell
from gossamer.extras.speech.spectra import decoded, levels_of, open_spectra, store_spectra
from gossamer.spec.fronts.sound import log_mel
from tests.messages import mentions

LAYOUTS = {
    "LibriSpeech": ({"dev/19/198/19-198.trans.txt": "19-198-0001 LIGHTS ON\n"}, "dev/19/198/19-198-0001.flac"),
    "Kaldi": (
        {"train/wav.scp": "u1\tWAVE/a.WAV\n", "train/text": "u1\tLIGHTS ON\n", "train/utt2spk": "u1 19\n"},
        "WAVE/a.WAV",
    ),
    "Common Voice": ({"de/validated.tsv": 'client_id\tpath\tsentence\n19\ta.mp3\t"Lights, on!\n'}, "de/clips/a.mp3"),
    "Speech Commands": ({"_background_noise_/tap.wav": ""}, "lights_on/19_nohash_0.wav"),
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_published_layout_is_read(layout, tmp_path):
    files, audio = LAYOUTS[layout]
    for name, text in (files | {audio: ""}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert read_corpus(tmp_path) == [Utterance(tmp_path / audio, "19", ("lights", "on"))]


def test_a_folder_without_transcripts_is_refused_with_the_layouts(tmp_path):
    (tmp_path / "a.wav").touch()
    with pytest.raises(GossamerError, match=r"trans\.txt.*validated\.tsv"):
        read_corpus(tmp_path)


def test_words_keep_their_marks_in_any_script():
    assert words_of("„Ku\u0308che“ - l\u2019eau, नमस्ते!") == ("küche", "l'eau", "नमस्ते")


def test_the_dictionary_spells_only_its_own_language(tmp_path):
    (tmp_path / "dict").write_text(";;; a comment\nHUT  HH AH1 T\nHUT(1)  HH UW1 T\ntut T AH0 T # a remark\n")
    english, german = ([Utterance(tmp_path, "", words)] for words in (("hut", "tut"), ("hut", "tür")))
    spelled = spell([english, german], read_dictionary(tmp_path / "dict"))
    assert spelled.utterances == [[(1, 2, 3), (3, 2, 3)], [(4, 5, 6), (6, 5, 7, 8)]] and spelled.units == 9


def test_stored_spectra_give_the_bands_of_the_front_end(tmp_path):
    samples = (np.random.default_rng(0).normal(300, 900, 4000) * np.linspace(0, 1, 4000) ** 3).astype(np.int16)
    store_spectra(tmp_path / "s.bin", [samples[:800], samples[:0], samples])
    spectra = open_spectra(tmp_path / "s.bin")
    assert spectra.starts.tolist() == [0, 10, 10, 60]
    exact = log_mel(samples[None])[0][0] / np.log(10) + 2
    np.testing.assert_allclose(levels_of(spectra.powers(slice(10, 60))), exact, atol=0.003)
    (tmp_path / "s.bin").write_bytes(b"cut off")
    assert open_spectra(tmp_path / "s.bin") is None


@pytest.mark.long
def test_unusable_recordings_are_named_and_other_rates_are_converted(tmp_path):
    soundfile.write(tmp_path / "good.wav", 0.1 * np.sin(2 * np.pi * 1000 * np.arange(44100) / 44100), 44100)
    soundfile.write(tmp_path / "mute.wav", np.zeros(8000), 8000)
    (tmp_path / "torn.wav").write_bytes(b"RIFF")
    said = []
    names = "gone", "torn", "good", "mute", "lost"
    found = list(decoded([Utterance(tmp_path / f"{name}.wav") for name in names], said.append))
    assert [len(samples) for samples in found] == [0, 0, 8000, 0, 0] and np.abs(np.fft.rfft(found[2])).argmax() == 1000
    assert mentions(said, "2 missing", "gone.wav") and mentions(said, "1 damaged", "torn.wav")
    assert mentions(said, "1 silent", "mute.wav") and len(said) == 3
