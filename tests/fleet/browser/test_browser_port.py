"""The firmware as WebAssembly, against the native firmware and the package `cryptography`."""

from __future__ import annotations

import hmac
import struct
import wave
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from PIL import Image

from gossamer.extras.browser.module import PORT, compile_module
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.image import data_key
from gossamer.fleet.traces.trace import read_fleet_trace
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.native import FIRMWARE
from gossamer.spec.constants import MessageType
from gossamer.spec.wire import Header, parse_frame
from tests.fleet.browser.browser import (
    RATE_HZ,
    TURN_MS,
    needs_node,
    needs_zig,
    run_script,
    scenes,
    starter,
    starter_site,
    turns,
)

pytestmark = [pytest.mark.long, needs_zig, needs_node]
Answer = tuple[int, int, bytes, int]  # The label, the likeliest class, the bits of probability and distance, the event.
UNKNOWN = 255
_ANSWERS = """
const answers = fleet.boards.map(() => []);
fleet.on("guess", (guess) => answers[guess.board].push({ ...guess, label: guess.label ?? 255, event: 255 }));
fleet.on("event", ({ board, label }) => (answers[board].at(-1).event = label));
"""


def by_time(answers: Sequence[dict[str, float]]) -> dict[int, Answer]:
    return {
        one["atMs"]: (
            one["label"],
            one["likeliest"],
            struct.pack("<2f", one["probability"], one["distance"]),
            one["event"],
        )
        for one in answers
    }


def native_answers(fleet: Fleet, image: bytes, paths: Sequence[Path], folder: Path) -> list[dict[int, Answer]]:
    """Play a trace to each board as `fleet try` does, and return their answers by time."""
    traces = [read_fleet_trace(fleet, path) for path in paths]
    program = build_board(FIRMWARE / "port/pc/idle", front_sources(fleet.own.front))
    answers: list[dict[int, Answer]] = [{} for _ in traces]
    with Air(program, image, bytes(32), traces, folder / "native") as air:
        air.step_ms = 50
        for event in air.run(int(traces[0].ms[-1]) + 100):
            if event.kind == "W":
                label, probability, _ = event.values
                distance, likeliest, shown = event.more
                answers[event.board][event.ms] = label, likeliest, struct.pack("<2f", probability, distance), shown
    return answers


def test_words_get_the_answers_of_the_native_firmware_bit_for_bit(tmp_path: Path) -> None:
    fleet = starter("words")
    words = [0, 1, 2, 0, 1, 2, 3, 0, 1, 2, None]
    teachers = [0, 0, 1, 1, 0, 1]
    # The made-up word 1 lies between "lights on" and "lights off", which leaves boards unsure. So nobody teaches it.
    sound = turns([{1: 3, 3: 1}.get(word, word) for word in words])
    sound.tofile(tmp_path / "turns")
    script = f"""
        const fleet = await load();
        {_ANSWERS}
        const turns = await sound("turns");
        given.words.forEach((word, turn) => say(fleet, turns, turn, given.teachers[turn], word));
        return answers;"""
    found = run_script(starter_site(), tmp_path, script, words=words, teachers=teachers)

    for board in range(3):
        with wave.open(str(tmp_path / f"{board}.wav"), "wb") as file:
            file.setparams((1, 2, RATE_HZ, 0, "NONE", ""))
            file.writeframes(sound.tobytes())
        told = [(4 * turn + 1, words[turn]) for turn, teacher in enumerate(teachers) if teacher == board]
        lines = [f"{begin_s}\t{begin_s + 1.999}\t{fleet.own.classes[label]}\n" for begin_s, label in told]
        (tmp_path / f"{board}.told.txt").write_text("".join(lines))
    image = (starter_site() / "0/experiment.bin").read_bytes()
    expected = native_answers(fleet, image, [tmp_path / f"{board}.wav" for board in range(3)], tmp_path)

    for answers, native in zip(map(by_time, found), expected, strict=True):
        assert answers.keys() == native.keys() and len(native) == 535
        # A lesson ends 3.64 s into its turn, and the two radios then take different times to carry it.
        settled = [ms for ms in native if not (3640 < ms % TURN_MS < 3900 and ms < TURN_MS * len(teachers))]
        assert {ms: answers[ms] for ms in settled} == {ms: native[ms] for ms in settled}
        assert [event for ms, (*_, event) in answers.items() if event != UNKNOWN and ms > 7 * TURN_MS] == [0, 1, 2]


def test_pictures_get_the_answers_of_the_native_firmware_bit_for_bit(tmp_path: Path) -> None:
    fleet = starter("camera")
    shown = [0, 0, 0, 1, 1, 1, 2, 2, 2, 0, 1, 2, 1, 0, 2]
    pictures = scenes(shown)
    pictures[-2] //= 40  # This one is too dark.
    pictures.tofile(tmp_path / "pictures")
    script = f"""
        const fleet = await load("1/");
        {_ANSWERS}
        const pictures = await read("pictures");
        for (const [second, label] of given.shown.entries()) {{
            fleet.idle(1000);
            fleet.see(pictures.subarray(second * 27648, (second + 1) * 27648));
            if (second < 9 && second % 3 === 0) fleet.teach(0, label);
        }}
        return answers;"""
    found = run_script(starter_site(), tmp_path, script, shown=shown)

    for board in range(3):
        (tmp_path / str(board)).mkdir()
        lines = ["ms,file,label"]
        for second, label in enumerate(shown):
            Image.fromarray(pictures[second]).save(tmp_path / f"{board}/{second}.bmp")
            is_told = board == 0 and second in (2, 5, 8)  # Each is the first picture 1.5 s after `teach`.
            lines.append(f"{1000 * (second + 1)},{second}.bmp,{fleet.own.classes[label] if is_told else ''}")
        (tmp_path / f"{board}/pictures.csv").write_text("\n".join(lines))
    image = (starter_site() / "1/experiment.bin").read_bytes()
    expected = native_answers(fleet, image, [tmp_path / str(board) for board in range(3)], tmp_path)

    assert list(map(by_time, found)) == expected
    assert {label for label, *_ in expected[2].values()} == {0, 1, 2, UNKNOWN}


def test_the_cipher_agrees_with_cryptography_and_notices_any_changed_byte(tmp_path: Path) -> None:
    module = compile_module("cipher", [Path(__file__).with_name("browser_cipher.c"), PORT / "gs_cipher.zig"])
    draw = np.random.default_rng(0)
    jobs = []
    expected = []
    for length in *range(70), 127, 128, 129, 255, 256, 257, 1000, 2000:
        key, nonce, aad, text = map(draw.bytes, (32, 12, length % 20, length))
        sealed = AESGCM(key).encrypt(nonce, text, aad)
        jobs += [
            (False, len(aad), length, key + nonce + aad + text),
            (True, len(aad), length, key + nonce + aad + sealed),
        ]
        expected += [sealed.hex(), text.hex()]
    _, aad_length, length, job = jobs[2 * 23 + 1]
    for at in range(len(job)):
        jobs.append((True, aad_length, length, job[:at] + bytes([job[at] ^ 1]) + job[at + 1 :]))
        expected.append(None)
    script = """
        const { exports } = (await WebAssembly.instantiate(await read(given.module))).instance;
        const memory = Buffer.from(exports.memory.buffer);
        return given.jobs.map(([opens, aadLength, length, job]) => {
            memory.write(job, exports.job(), "hex");
            const out = exports.run(opens, aadLength, length);
            return out ? memory.toString("hex", out, out + length + (opens ? 0 : 16)) : null;
        });"""
    given = [(*words, job.hex()) for *words, job in jobs]
    assert run_script(starter_site(), tmp_path, script, module=str(module), jobs=given) == expected


def test_lessons_travel_encrypted_and_only_their_frames_are_called_lessons(tmp_path: Path) -> None:
    turns([0]).tofile(tmp_path / "turns")
    script = """
        const { Board } = await import(new URL("runtime/board.js", site));
        const { start, receive } = Board.prototype;
        const [starts, frames] = [[], []];
        Board.prototype.start = function (parts, host) {
            starts.push([parts.key, parts.nonce].map((bytes) => Buffer.from(bytes).toString("hex")));
            start.call(this, parts, host);
        };
        Board.prototype.receive = function (frame) {
            frames.push(Buffer.from(frame).toString("hex"));
            receive.call(this, frame);
        };
        const fleet = await load();
        const received = collect(fleet, "receive");
        say(fleet, await sound("turns"), 0, 1, 2);
        await load();
        return { starts, frames, kinds: received.map(({ kind }) => kind) };"""
    found = run_script(starter_site(), tmp_path, script)
    keys, nonces = zip(*found["starts"], strict=True)
    assert len(set(keys)) == 2 and len(set(nonces)) == 6, "each fleet draws its key, and each start its nonce"

    tag_key = data_key((starter_site() / "0/experiment.bin").read_bytes(), bytes.fromhex(keys[0]))
    cipher = AESGCM(hmac.digest(tag_key, b"seal", "sha256"))
    entries = []
    for data, kind in zip(map(bytes.fromhex, found["frames"]), found["kinds"], strict=True):
        message = b""
        if Header.of(data).type == MessageType.LEDGER:
            frame = parse_frame(data, tag_key)
            sealed = bytes(frame.payload)  # SPEC.md 15.14
            nonce = struct.pack("<H", frame.src) + sealed[1:11]
            message = cipher.decrypt(nonce, sealed[11:], struct.pack("<BH", frame.type, frame.dst))
        assert (kind == "lesson") == message.startswith(b"\2")
        if kind == "lesson":
            entries.append((frame.src, frame.dst, message[20]))
    assert entries == [(1, 0, 2), (1, 2, 2)]
