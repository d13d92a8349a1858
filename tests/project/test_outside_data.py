"""Outside test data is used only if it is the listed file."""

import pytest

from tests.outside import LISTED, VARIABLE, outside

SHA256_OF_ABC = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"  # FIPS 180-2, appendix B.1


def test_a_file_is_skipped_by_name_then_refused_then_found(tmp_path, monkeypatch):
    monkeypatch.setenv(VARIABLE, str(tmp_path))
    monkeypatch.setitem(LISTED, "set/a.txt", {"sha256": SHA256_OF_ABC})
    with pytest.raises(pytest.skip.Exception, match="set/a.txt is missing"):
        outside("set")
    (tmp_path / "set").mkdir()
    (tmp_path / "set/a.txt").write_text("abd")
    with pytest.raises(AssertionError, match="is not the file"):
        outside("set")
    (tmp_path / "set/a.txt").write_text("abc")
    assert outside("set/a.txt").read_text() == "abc"


def test_an_unlisted_file_fails():
    with pytest.raises(AssertionError, match="add models/unknown.tflite"):
        outside("models/unknown.tflite")


def test_every_file_names_its_source_and_licence():
    assert {tuple(entry) for entry in LISTED.values()} == {("source", "licence", "sha256")}
