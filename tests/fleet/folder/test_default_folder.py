"""A fleet is built beside its file, and neither shares a key nor gets a new one unasked."""

import shutil
from pathlib import Path

import pytest

from gossamer.cli import main
from tests.fleet.sensors import write_fleet
from tests.messages import mentions

RECORD = "built-from.txt"  # Folders of 0.28.0 and before lack it.
LIBRARY = "--package=arduino", "--out=library"


@pytest.fixture
def build(tmp_path, monkeypatch, capfd):
    monkeypatch.chdir(tmp_path)
    write_fleet(Path("a"), 10, ())
    shutil.copytree("a", "b")

    def run(file, *options, code=0):
        status = main(["fleet", "build", file, *options])
        said = "".join(capfd.readouterr())
        assert status == code, said
        return said

    return run


def key(folder):
    return Path(folder, "fleet.key").read_text()


def rename_fleet(file, name):
    Path(file).write_text(Path(file).read_text().replace('"shaker"', f'"{name}"'))


def test_two_projects_get_two_keys(build):
    build("a/fleet.toml")
    build("b/fleet.toml")
    assert key("a/out") != key("b/out") and not Path("out").exists()


def test_a_fleet_in_the_working_folder_is_not_left_behind(build):
    build("a/fleet.toml", "--out=out")
    assert mentions(build("a/fleet.toml", code=2), "--out out", "--out a/out") and not Path("a/out").exists()
    build("b/fleet.toml")
    build("a/fleet.toml", "--out=a/out")
    build("a/fleet.toml")
    assert len({key("out"), key("a/out"), key("b/out")}) == 3


def test_a_former_default_folder_is_found_by_every_fleet_that_was_built_there(build):
    rename_fleet("b/fleet.toml", "other")
    build("a/fleet.toml", "--out=out")
    build("b/fleet.toml", "--out=out", "--set=fleet.home=show")
    Path("out", RECORD).unlink()
    for file in "a/fleet.toml", "b/fleet.toml":
        assert "--out out" in build(file, code=2)
    rename_fleet("a/fleet.toml", "third")
    build("a/fleet.toml")
    former = key("out")
    Path("out").rename("b/out")
    build("b/fleet.toml")
    assert key("b/out") == former != key("a/out")


@pytest.mark.parametrize("options", [(), LIBRARY])
def test_a_former_default_folder_above_the_project_is_found_from_within_it(build, options, monkeypatch):
    build("a/fleet.toml", "--out=out")
    Path("out", RECORD).unlink()
    former = Path("out").resolve()
    rename_fleet("b/fleet.toml", "other")
    monkeypatch.chdir("b")
    build("fleet.toml", *options)
    monkeypatch.chdir("../a")
    assert mentions(build("fleet.toml", *options, code=2), str(former), "another key") and not Path("out").exists()
    before = key(former)
    former.rename("out")
    build("fleet.toml", *options)
    assert key("out") == before


@pytest.mark.parametrize("options", [(), LIBRARY])
def test_a_second_file_in_one_folder_does_not_get_the_key_of_the_first(build, options):
    build("a/fleet.toml")
    shutil.copy("a/fleet.toml", "a/second.toml")
    said = build("a/second.toml", *options, code=2)
    assert mentions(said, "key of fleet.toml", "gossamer fleet build a/second.toml --out a/out")
    build("a/second.toml", "--out=a/out")
    assert "key of second.toml" in build("a/fleet.toml", *options, code=2)


def test_a_renamed_file_keeps_its_fleet(build):
    build("a/fleet.toml")
    before = key("a/out")
    Path("a/fleet.toml").rename("a/door.toml")
    build("a/door.toml")
    assert key("a/out") == before


@pytest.mark.parametrize("name", ["shaker", "other"])
def test_a_folder_without_a_record_belongs_to_the_file_that_is_most_like_its_copy(build, name):
    build("a/fleet.toml")
    Path("a/out", RECORD).unlink()
    Path("a/second.toml").write_text("# Two\n# lines\n" + Path("a/fleet.toml").read_text())
    rename_fleet("a/second.toml", name)
    edits = "# Edited\n" * (1 if name == "shaker" else 9)  # The name counts for more than the other lines.
    Path("a/fleet.toml").write_text(edits + Path("a/fleet.toml").read_text())
    assert "key of fleet.toml" in build("a/second.toml", code=2)
    build("a/fleet.toml")
