"""The browser's typed.js gives the same words, messages and numbers as gossamer.extras.typed."""

import json
import random
import shutil
import subprocess
import zlib

import pytest

from gossamer.extras.typed import WordingError, built_in, pronounce
from tests.fleet.browser.browser import needs_node
from tests.typed.test_encoding import MODELS, ROOT
from tests.typed.test_pronouncing import READINGS, REFUSALS, SOUNDS, WRONG_CORRECTIONS

PROGRAM = """
import { readFileSync } from "node:fs";
import { CommandEncoder, EncoderError, Letters, WordingError, pronounce } from "./runtime/typed.js";

const [lettersFile, encoderFile] = process.argv.slice(2);
const letters = new Letters(readFileSync(lettersFile));
const encoder = new CommandEncoder(readFileSync(encoderFile));
const results = JSON.parse(readFileSync(0, "utf8")).map(([wording, corrections, isEncoded]) => {
  try {
    const words = pronounce(wording, corrections, letters);
    const phonemes = words.flatMap((word) => word.phonemes);
    const numbers = isEncoded ? [encoder.seconds(phonemes), ...encoder.prototype(phonemes)] : [];
    return [words.map((word) => [word.text, word.phonemes, word.isGuessed]), numbers];
  } catch (error) {
    if (!(error instanceof WordingError)) throw error;
    return [error.what, error.fix];
  }
});
let isDamageFound = false;
try {
  new CommandEncoder(readFileSync(encoderFile).subarray(0, -1));
} catch (error) {
  isDamageFound = error instanceof EncoderError;
}
console.log(JSON.stringify([results, encoder.modelCrc, isDamageFound]));
"""
PIECES = [*"aAsSeEiIoTtVkKnyz''--  0123:,./%°CÉß’\n", "TV", "led", "luna", "th", "constructor", "💡", "я", "\u0301"]


def in_python(wording, corrections, is_encoded):
    try:
        words = pronounce(wording, corrections)
    except WordingError as error:
        return [error.what, error.fix]
    encoder = built_in("english_2")
    phonemes = [phoneme for word in words for phoneme in word.phonemes]
    numbers = [encoder.seconds(phonemes), *encoder.prototype(phonemes)] if is_encoded else []
    return [[[word.text, list(word.phonemes), word.is_guessed] for word in words], numbers]


@pytest.mark.long
@needs_node
def test_javascript_agrees_with_python(tmp_path):
    draw = random.Random(1)
    mixtures = ["".join(draw.choices(PIECES, k=draw.randint(1, 8))) for _ in range(600)]
    cases = [
        *((wording, {}, True) for wording in [*READINGS, *SOUNDS, *REFUSALS]),
        *(("stop", corrections, False) for corrections, _ in WRONG_CORRECTIONS),
        *((wording, {"Lúna": "l uw1 n ah0", "я": "Y AA"}, False) for wording in mixtures),
    ]
    shutil.copytree(ROOT / "gossamer/extras/browser/runtime", tmp_path / "runtime")
    (tmp_path / "main.mjs").write_text(PROGRAM)
    command = [
        "node",
        tmp_path / "main.mjs",
        ROOT / "gossamer/extras/typed/english.letters",
        MODELS / "english_2.text",
    ]
    results, crc, is_damage_found = json.loads(subprocess.check_output(command, input=json.dumps(cases).encode()))
    for case, result in zip(cases, results, strict=True):
        assert result == in_python(*case), case
    assert crc == zlib.crc32((MODELS / "english_2.tflite").read_bytes()) and is_damage_found
