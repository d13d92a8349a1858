"""Builds are kept where programs can be kept and run, or it is said where they could be."""

from __future__ import annotations

import os
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from gossamer import native
from gossamer.errors import GossamerError
from gossamer.util.cache import cache_folder, make_cache_folder


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "tmp").mkdir()
    monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    return tmp_path / "home"


@pytest.fixture
def temporary(home: Path) -> Path:
    return home.with_name("tmp") / f"gossamer-{os.getuid()}"


def test_it_is_in_the_home(home: Path) -> None:
    assert make_cache_folder(GossamerError) == home / ".cache/gossamer"
    assert (home / ".cache/gossamer").is_dir()


def test_the_environment_decides(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(home / "elsewhere"))
    assert cache_folder() == home / "elsewhere/gossamer"


def test_without_a_home_it_is_beside_temporary_files(home: Path, temporary: Path) -> None:
    home.write_text("")  # no folder; permissions do not stop root
    assert make_cache_folder(GossamerError) == temporary
    assert temporary.stat().st_mode & 0o777 == 0o700
    assert cache_folder() == temporary


def test_without_a_name_too(home: Path, temporary: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As in a container that is started with any number for a user."""
    monkeypatch.delenv("HOME")
    monkeypatch.setattr(os, "getuid", lambda: 54321)
    assert cache_folder() == temporary.with_name("gossamer-54321")


def test_a_folder_that_others_can_write_to_is_not_taken(home: Path, temporary: Path) -> None:
    home.write_text("")
    temporary.mkdir()
    temporary.chmod(0o777)
    with pytest.raises(GossamerError, match=f"{home} is not a folder; set XDG_CACHE_HOME to"):
        make_cache_folder(GossamerError)


def test_a_home_where_no_program_may_run_is_not_taken(
    home: Path, temporary: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home.mkdir()
    monkeypatch.setattr(os, "statvfs", lambda path: SimpleNamespace(f_flag=os.ST_NOEXEC if path == home else 0))
    assert cache_folder() == temporary
    monkeypatch.setenv("XDG_CACHE_HOME", str(home))
    with pytest.raises(GossamerError, match="noexec.*XDG_CACHE_HOME"):
        make_cache_folder(GossamerError)


@pytest.mark.long
@pytest.mark.skipif(not native.available(), reason="no C compiler")
def test_what_edited_rules_leave_goes_after_two_weeks(home: Path) -> None:
    def build(number: int) -> tuple[Path, Path]:
        source = native.rules_file(f"const int gs_rules = {number};\n")
        return source.parent, native.shared_object("rules", [source])

    def leave(days: int) -> None:
        then_s = time.time() - days * 24 * 3600
        for path in list(home.rglob("*")):
            os.utime(path, (then_s, then_s))

    edited, used = build(1), build(2)
    tools = edited[1].with_name("toolchain")
    tools.mkdir()
    leave(13)
    build(3)
    assert all(path.exists() for path in edited)
    leave(15)
    assert build(2) == used
    new = build(4)
    assert not any(path.exists() for path in edited)
    assert all(path.exists() for path in (*used, *new, tools))
    assert [path.name for path in tools.with_name("locks").iterdir()] == [new[1].name]
