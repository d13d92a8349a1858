"""A folder is whole or absent, and the user's files in and around it stay."""

import errno
import json
import os
import shutil
import subprocess
import time
from contextlib import nullcontext
from pathlib import Path

import pytest

from gossamer.errors import GossamerError
from gossamer.system import system
from gossamer.util.scratch import scratch_folder, sweep
from gossamer.util.whole_folder import copy_files, entries, recover, whole_folder
from tests.kills import after_each_write, everything, remains_of, visible

NEW = {"a": b"new a", "main": b"new main", "same": b"same", "sub": None, "sub/b": b"new b", "void": None}
OLD = {"a": b"old", "main": b"old", "same": b"same", "stale": b"old", "mine": b"mine"}
RENEWED = NEW | {"mine": b"mine"}


def fill(folder, files):
    folder.mkdir(exist_ok=True)
    for name, data in files.items():
        (folder / name).mkdir() if data is None else (folder / name).write_bytes(data)


def write(folder, check=lambda: None):
    with whole_folder(folder, check, last="main", obsolete=["stale"]) as draft:
        fill(draft, NEW)


@pytest.fixture
def out(tmp_path):
    (tmp_path / "root").mkdir()
    return tmp_path / "root/out"


def test_a_new_folder_is_whole_or_absent_after_any_kill(out):
    seen = set()
    for root in remains_of(lambda: write(out), out.parent):
        seen.add(out.exists())
        assert not out.exists() or everything(out) == NEW
        write(out)
        assert os.listdir(root) == ["out"] and everything(out) == NEW
    assert seen == {False, True}


@pytest.mark.parametrize(("before", "after"), [({}, NEW), (OLD, RENEWED)], ids=["empty", "renewed"])
def test_an_existing_folder_never_mixes_versions_and_is_restored(before, after, out):
    fill(out, before)
    unfinished = 0
    for _ in remains_of(lambda: write(out), out.parent):
        found = visible(out)
        if found not in (before, after):
            unfinished += 1
            assert "main" not in found and found.get("mine") == before.get("mine")
            assert not (b"old" in found.values() and b"new a" in found.values())
        recover(out)
        assert everything(out) == (after if found == after else before)
    assert unfinished >= 4


def unfinished_exchange(out):
    """Leave a folder as a kill does when only `main` is still to come."""
    fill(out, OLD)
    next(root for root in remains_of(lambda: write(out), out.parent) if (out / "sub/b").exists())


def test_the_restoring_may_be_killed_too(out):
    unfinished_exchange(out)
    for _ in remains_of(lambda: recover(out), out.parent):
        recover(out)
        assert everything(out) == OLD


def test_what_the_user_changed_after_a_kill_stays(out):
    unfinished_exchange(out)
    edits = {"a": b"edited by the user", "main": b"theirs", "sub/c": b"added"}
    fill(out, edits)
    recover(out)
    assert everything(out) == OLD | edits | {"sub": None}


def test_a_command_beside_an_unfinished_exchange_keeps_its_journal(out):
    unfinished_exchange(out)
    write(out / "inner")
    shutil.rmtree(out / "inner")
    recover(out)
    assert everything(out) == OLD


@pytest.mark.parametrize("outside", [False, True], ids=["empty", "outside"])
def test_a_damaged_journal_brings_old_files_back_and_removes_none(outside, out):
    unfinished_exchange(out)
    (other := out.with_name("other")).write_bytes(b"x")
    files = {"../other": [1, other.stat().st_mtime_ns], "main": [0, 0]}
    [journal] = out.glob(".*/journal")
    journal.write_text(json.dumps({"folders": [], "files": files}) if outside else "")
    recover(out)
    assert other.exists() and everything(out) == NEW | OLD | {"a": b"new a"}


@pytest.mark.parametrize("before", [None, OLD], ids=["absent", "renewed"])
@pytest.mark.parametrize("error", [KeyboardInterrupt(), OSError(errno.ENOSPC, "full")], ids=["ctrl-c", "full"])
def test_an_error_at_any_move_changes_nothing(before, error, out, monkeypatch):
    if before:
        fill(out, before)
    found, failing = everything(out.parent), 0

    def fail_once(real):
        def move(*arguments):
            nonlocal count
            if (count := count + 1) == failing:
                raise error
            return real(*arguments)

        return move

    monkeypatch.setattr(shutil, "move", fail_once(shutil.move))
    monkeypatch.setattr(system, "replace", fail_once(system.replace))
    for failing in range(1, 9 if before else 2):
        count = 0
        with pytest.raises(type(error)):
            write(out)
        assert everything(out.parent) == found, failing


def test_the_working_folder_and_links_keep_their_identity(out, monkeypatch):
    out.mkdir(mode=0o750)
    before = out.stat()
    monkeypatch.chdir(out)
    touched = []
    with after_each_write(out.parent, lambda: touched.extend(os.listdir(out.parent))):
        write(Path())
    assert set(touched) == {"out"}  # The parent may be read-only, or on another disk.
    assert everything(Path()) == NEW and (out.stat().st_ino, out.stat().st_mode) == (before.st_ino, before.st_mode)
    for name, target in ("link", out), ("dangling", out.with_name("far") / "away"):
        out.with_name(name).symlink_to(target)
        write(out.with_name(name))
        assert out.with_name(name).is_symlink() and everything(target) == NEW


def test_permissions_follow_the_umask(out):
    before = os.umask(0o027)
    try:
        write(out)
    finally:
        os.umask(before)
    assert [path.stat().st_mode & 0o777 for path in (out, out / "sub", out / "a")] == [0o750, 0o750, 0o640]


def test_an_equal_file_stays_in_place_unless_it_must_become_private(out):
    fill(out, {"same": b"same", "key": b"key"})
    (out / "key").chmod(0o644)
    os.utime(out / "same", (0, 0))
    inode = (out / "same").stat().st_ino
    with whole_folder(out, lambda: None) as draft:
        fill(draft, {"same": b"same", "key": b"key"})
        (draft / "key").chmod(0o600)
    assert (out / "same").stat().st_ino == inode and (out / "same").stat().st_mtime > 0
    assert (out / "key").stat().st_mode & 0o777 == 0o600


def test_a_folder_of_the_users_is_never_replaced_by_a_file(out):
    fill(out, mine := {"a": None, "a/notes": b"mine"})
    with pytest.raises(IsADirectoryError):
        write(out)
    assert everything(out) == mine


@pytest.mark.parametrize("exists", [False, True])
def test_of_two_commands_at_once_the_slower_is_checked_again(exists, out):
    def check():
        if out.exists() and entries(out):
            raise GossamerError("already exists")

    if exists:
        out.mkdir()
    with pytest.raises(GossamerError, match="already exists"), whole_folder(out, check) as draft:
        (draft / "slow").touch()
        write(out, check)
        assert (draft / "slow").exists()
    assert os.listdir(out.parent) == ["out"] and everything(out) == NEW


def test_errors_name_the_folder_and_not_its_draft(out):
    with pytest.raises(GossamerError) as caught, whole_folder(out, lambda: None) as draft:
        raise GossamerError(f"lacks {draft}/b", f"{draft}/a", f"edit {draft}/c")
    assert str(caught.value) == f"{out}/a: lacks {out}/b; edit {out}/c"
    with pytest.raises(FileNotFoundError) as caught, whole_folder(out, lambda: None) as draft:
        (draft / "no/file").touch()
    assert caught.value.filename == str(out / "no/file")


@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="needs Linux")
@pytest.mark.parametrize("copies", [False, True])
def test_a_full_disk_names_the_folder(out, tmp_path, copies):
    fill(tmp_path / "source", {"sub": None, "sub/b": b"text"})
    with pytest.raises(OSError, match="No space") as caught, whole_folder(out, lambda: None) as draft:
        (draft / "sub").mkdir()
        (draft / "sub/b").symlink_to("/dev/full")
        if copies:
            copy_files(tmp_path / "source", draft)
        (draft / "sub/b").write_bytes(b"text")
    assert Path(caught.value.filename).is_relative_to(out)
    assert not out.exists()


@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
def test_git_sees_no_draft(out):
    subprocess.run(["git", "init", "-q", out.parent], check=True)
    with whole_folder(out, lambda: None) as draft:
        fill(draft, NEW)
        assert not subprocess.check_output(["git", "-C", out.parent, "status", "--short"])


def test_without_locks_only_an_old_scratch_folder_is_swept(tmp_path, monkeypatch):
    monkeypatch.setattr(system, "locked", lambda path, wait: nullcontext(path.exists() or path.touch()))
    with scratch_folder(tmp_path) as scratch:
        for age_h, is_swept in (23, False), (25, True):
            os.utime(scratch, (0, time.time() - age_h * 3600))
            assert sweep(tmp_path) == is_swept and scratch.exists() != is_swept
