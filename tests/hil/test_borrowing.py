"""A borrowed board gets its flash back, also from a later command. The flash is in memory."""

import shutil

import pytest

from gossamer.hil import Port, backups
from gossamer.hil.backups import backup_folder, borrowed, sectors_of

MAC = "34:85:18:00:00:01"
OWNERS = b"a" * 4096 + b"b" * 4096 + b"c" * 4096


@pytest.fixture
def flash(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    flash = bytearray(OWNERS)

    def survey(port, regions, mac=""):
        return {"mac": MAC, "about": "", "flash": ""}, [bytes(flash[at : at + size]) for at, size in regions]

    def write(port, parts, *_, **options):
        for at, contents in parts:
            flash[at : at + len(contents)] = contents

    monkeypatch.setattr(backups, "survey_board", survey)
    monkeypatch.setattr(backups, "flash_board", write)
    return flash


def borrow():
    return borrowed([Port("port")], [sectors_of(4096, 4097)], lambda port, text: None)


def test_only_what_is_backed_up_can_be_written(flash):
    with borrow() as (board,):
        board.write([(4096, b"x" * 8192)])
        for at in (4095, 4097):
            with pytest.raises(ValueError, match="outside the backup"):
                board.write([(at, b"y" * 8192)])
        assert flash == b"a" * 4096 + b"x" * 8192
    assert flash == OWNERS and not backup_folder(MAC).exists()


@pytest.mark.parametrize(("last", "is_restored"), [(b"y", True), (b"\xff", True), (b"z", False)])
def test_a_later_command_restores_the_flash_unless_its_owner_has_written_it(flash, tmp_path, last, is_restored):
    with borrow() as (board,):
        board.write([(4096, b"x" * 4096 + b"y" * 4096)])
        shutil.copytree(backup_folder(MAC), tmp_path / "left by a kill")
    (tmp_path / "left by a kill").rename(backup_folder(MAC))
    flash[:] = found = b"a" * 4096 + b"x" * 4096 + last * 4096
    with borrow():
        assert flash == (OWNERS if is_restored else found)
