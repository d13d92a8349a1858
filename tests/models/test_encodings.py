"""The encodings of users' text files."""

import gzip
import io
import subprocess
import sys
import tracemalloc

import pytest

from gossamer.errors import RunError
from gossamer.fleet.traces.entries import Entry
from gossamer.models.files import Findings, UnreadableError, find_text, start_of
from gossamer.util.decoding import decode_text, read_piece
from tests.messages import mentions
from tests.models.test_makers_logs import assert_all_rows, lines, reading_of

ROW = b"20.5,1013,ok\n"
ROWS = 200_000  # They fill more than two of the pieces in which a file is read.
WESTERN = ["°", "é\n", "t °C,pm µg/m³\n1,2\n", "±;²;³;€;‰\n1;2;3;4;5\n", "ÄÖÜ\näöü\n", "# coding: cp1252\nTür\n", "-,-"]
OTHERS = ["Ω,Δp\n1,2\n", "żółć\n", "бег,шаг\n", "上楼,不动\n", "🙂\n"]


def read(content, name="t.csv"):
    findings = Findings(name)
    text = find_text(lambda: io.BytesIO(content), findings)
    return "".join(text.chunks()), findings.notes


def refusal(content):
    findings = Findings("t.csv")
    with pytest.raises(UnreadableError):
        find_text(lambda: io.BytesIO(content), findings)
    (problem,) = findings.problems()
    return f"{problem.what}; {problem.mend}"


@pytest.mark.parametrize("text", ["", *WESTERN, *OTHERS])
@pytest.mark.parametrize(
    ("mark", "encoding"), [("", "utf-8"), ("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"), ("\ufeff", "utf-16-be")]
)
def test_unicode_is_read_without_a_note(text, mark, encoding):
    content = (mark + text).encode(encoding)
    assert read(content) == (text, [])
    assert decode_text(content, pytest.fail) == text


@pytest.mark.parametrize("text", [text for text in WESTERN if not text.isascii()])
def test_windows_1252_is_read_with_a_note(text):
    notes = []
    assert decode_text(text.encode("cp1252"), notes.append) == text
    assert read(text.encode("cp1252")) == (text, notes)
    assert mentions(notes[0], "Windows-1252")


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252"])
def test_the_only_accent_may_come_late(encoding):
    text, notes = read(ROW * ROWS + "1,2,Tür\n".encode(encoding))
    assert text.endswith("ok\n1,2,Tür\n")
    assert len(notes) == (encoding == "cp1252")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
@pytest.mark.parametrize("size", range(3, 12))
def test_a_piece_ends_with_a_whole_character(encoding, size):
    text = "é,上🙂é€,b\n" * 3
    piece = read_piece(io.BytesIO(text.encode(encoding)), size)
    assert size <= len(piece) < size + 24
    assert text.startswith(piece.decode(encoding))


def test_a_piece_without_any_ascii_is_bounded():
    assert len(read_piece(io.BytesIO(b"\xff" * 1_000_000), 100)) < 100_000


@pytest.mark.parametrize(
    ("content", "line"),
    [
        ("a,label\n1,x\n2,走る、歩く\n".encode("shift_jis"), 3),
        (ROW * ROWS + b"1,2,\x81\n", ROWS + 1),
        ("Tür\n".encode() + ROW * ROWS + "Tür\n".encode("cp1252"), ROWS + 2),
        ("Tür\n".encode() + ROW * ROWS + b"T\xc3", ROWS + 2),
    ],
    ids=["Japanese", "late", "mixed", "cut off"],
)
def test_a_text_of_no_encoding_is_refused_by_line(content, line):
    assert mentions(refusal(content), f"line {line};", "save it as UTF-8", ".log")


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf_16_without_a_byte_order_mark_is_refused(encoding):
    assert mentions(refusal("t,label\n1,a\n".encode(encoding)), "UTF-16", "save it as UTF-8")


def test_a_small_file_of_no_encoding_is_refused(tmp_path):
    (tmp_path / "labels.txt").write_bytes(b"1\t2\t\x81\n")
    with pytest.raises(RunError, match="save it as UTF-8"):
        Entry(tmp_path / "labels.txt").read_text()


@pytest.mark.parametrize("name", ["putty.log", "PUTTY.LOG.gz"])
@pytest.mark.parametrize("noise", [b"\xfc", b"\x81"])
def test_a_serial_log_stays_utf_8_in_spite_of_noise(name, noise):
    text, notes = read(b"r" + noise + "\n1,Tür\n".encode(), name)
    assert text == "r\ufffd\n1,Tür\n"
    assert mentions(notes[0], "not UTF-8", "noise")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_serial_log_without_noise_has_no_note(encoding):
    assert read("1,Tür\n".encode(encoding), "putty.log") == ("1,Tür\n", [])


def test_each_of_several_files_is_a_serial_log_by_its_own_name(tmp_path):
    clean, noisy = ["x,y,label", *lines()[:30]], ["x,y,label", "\x81\xff", *lines()[30:]]
    assert_all_rows(*reading_of(tmp_path, {"a.csv": clean, "b.log": noisy}))
    _, problems = reading_of(tmp_path, {"a.log": clean, "b.csv": noisy})
    assert mentions(problems[0].what, "not UTF-8", "line 2")


@pytest.mark.parametrize(("end", "is_ended"), [("", False), ("\n", True), ("\r", True)])
@pytest.mark.parametrize(("text", "encoding"), [("a\nb", "ascii"), ("é\nb", "cp1252"), ("a\nb", "utf-16")])
def test_a_missing_last_line_end_is_found(text, encoding, end, is_ended):
    content = (text + end).encode(encoding)
    assert find_text(lambda: io.BytesIO(content), Findings("t.csv")).is_ended == is_ended


@pytest.mark.parametrize(
    ("text", "start", "is_ended"),
    [("é,b\r1,2\r3,4\r5,6", "é,b\r1,2\r", True), ("é,b,c,d,e,f,g", "é,b,c,d,e,", False), ("é\n1", "é\n1", False)],
)
def test_the_start_of_a_file_is_cut_at_a_line_end_if_there_is_one(text, start, is_ended, tmp_path):
    (tmp_path / "t.csv").write_bytes(text.encode("cp1252"))
    found = start_of(tmp_path / "t.csv", 10, Findings("t.csv"))
    assert ("".join(found.chunks()), found.is_ended) == (start, is_ended)


def test_a_long_file_is_not_held_in_memory():
    packed = gzip.compress("°C\n".encode("cp1252") + ROW * 3_000_000, 1)
    decode_text(b"")  # The library's import does not count.
    tracemalloc.start()
    try:
        find_text(lambda: gzip.open(io.BytesIO(packed)), Findings("t.csv"))
        assert tracemalloc.get_traced_memory()[1] < 10_000_000
    finally:
        tracemalloc.stop()


@pytest.mark.long
def test_the_library_is_imported_only_on_use():
    code = "import sys, gossamer.models.files; sys.exit('charset_normalizer' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0
