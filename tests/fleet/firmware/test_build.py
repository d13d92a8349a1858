"""`gossamer fleet build` into a folder that boards were flashed from: nothing is lost or split without a word."""

from __future__ import annotations

import errno
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image import memory as _fit
from gossamer.native import BuildError
from gossamer.starters import begin
from gossamer.system import system
from tests.fleet.sensors import write_fleet
from tests.messages import mentions

Said = pytest.CaptureFixture[str]
BETWEEN = '--set=fleet.classes=["quiet", "bell", "shaken"]', "--set=model.layers=[17, 8, 3]"
OUT = Path("out")
TINY = str(Path(__file__).parents[2] / "stored/tiny.toml")


@pytest.fixture(autouse=True)
def _built(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: Said) -> None:
    monkeypatch.chdir(tmp_path)
    write_fleet(Path("fleet"), 10, ())
    assert build("--boards=4", "--flash-mb=8") == 0
    capfd.readouterr()


def build(*words: str) -> int:
    return main(["fleet", "build", "fleet/fleet.toml", "-o", "out", *words])


def contents(folder: Path = OUT) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def add_trace() -> None:
    rows = "".join(f"{20 * row},{row % 7 * 900},,0\n" for row in range(500))
    Path("fleet/traces/2.csv").write_text(f"ms,z,label,truth\n{rows}")


@pytest.mark.long
def test_another_trace_and_another_board_leave_the_fleet_whole(capfd: Said) -> None:
    before = contents()
    add_trace()
    assert build("--boards=5") == 0 and build() == 0
    after = contents()
    assert after.keys() - before.keys() == {"identity-4.bin"} and FleetFolder.read(OUT).boards == 5
    assert [name for name in before if before[name] != after[name]] == ["fleet.json"]
    assert "the image is the same as before" in capfd.readouterr().out


@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "says"),
    [
        (["--rescale"], ["lose their weights, and do not hear", "lose all their samples"]),
        (["--set=fleet.traces.counts_per_unit=0.5"], ["lose their weights", "lose all their samples"]),
        (["--set=fleet.front.window=64"], ["changed: fleet.front\n", "lose all their samples"]),
        (["--set=fleet.front.step=8"], ["lose their weights", "keep their samples"]),
        (BETWEEN, ["lose their weights", "keep their samples", "classes get other numbers"]),
        (['--set=fleet.classes=["quiet", "bell"]'], ["lose their samples of 'shaken'"]),
        (["--set=fleet.keep=30"], ["keep their weights", "lose up to 10 samples each"]),
        (["--set=policy.bits=4"], ["changed: policy.bits\n", "keep their weights", "reject each other's messages"]),
    ],
)
def test_what_costs_boards_something_needs_replace(words: list[str], says: list[str], capfd: Said) -> None:
    before, key = contents(), FleetFolder.read(OUT).key()
    add_trace()
    assert build(*words) == 2 and contents() == before
    error = capfd.readouterr().err
    assert build(*words, "--replace") == 0
    told = capfd.readouterr().out
    assert [text for text in says if text not in error or text not in told] == [] and "--replace" in error
    earlier = FleetFolder.read(OUT / "earlier/1")
    assert (earlier.image, earlier.key(), earlier.boards) == (before["experiment.bin"], key, 4)
    assert contents()["experiment.bin"] != earlier.image and "out/earlier/1" in told


@pytest.mark.long
def test_an_update_is_offered_unless_the_program_has_to_change_too(capfd: Said) -> None:
    assert build("--set=fleet.front.step=8") == 2
    assert mentions(capfd.readouterr().err, "flash all", "fleet update")
    assert build(*BETWEEN) == 2
    error = capfd.readouterr().err
    assert "flash all" in error and "fleet update" not in error


@pytest.mark.long
def test_removed_identities_are_named_and_can_be_written_again(capfd: Said) -> None:
    before = contents()
    assert build("--boards=3") == 0 and mentions(capfd.readouterr().out, "identity-3.bin", "later", "--boards 4")
    assert build("--boards=4") == 0 and contents() == before


@pytest.mark.long
def test_a_harmless_change_goes_through_and_every_image_is_kept(capfd: Said) -> None:
    key = FleetFolder.read(OUT).key()
    assert build("--set=fleet.home=show") == build("--set=fleet.home=teach") == 0
    assert mentions(capfd.readouterr().out, "changed: fleet.home\n", "keep their weights", "keep their samples")
    folders = [FleetFolder.read(OUT / name) for name in ("earlier/1", "earlier/2", ".")]
    assert [(folder.fleet.own.home, folder.key()) for folder in folders] == [
        ("off", key),
        ("show", key),
        ("teach", key),
    ]


@pytest.mark.long
def test_a_lost_key_is_not_replaced_silently(capfd: Said) -> None:
    (OUT / "fleet.key").unlink()  # as in a fresh clone
    assert build() == 2 and mentions(capfd.readouterr().err, "restore it", "owner.key", "--new-key")
    assert build("--new-key") == 0


@pytest.mark.long
def test_a_new_key_leaves_no_identity_with_the_old_one() -> None:
    before = FleetFolder.read(OUT)
    old_key, frames_key = bytes.fromhex((OUT / "fleet.key").read_text()), before.key()
    assert build("--new-key", "--boards=3") == 0
    assert [name for name, data in contents().items() if old_key in data] == []
    assert FleetFolder.read(OUT).image == before.image
    assert FleetFolder.read(OUT / "earlier/1").key() == frames_key != FleetFolder.read(OUT).key()


@pytest.mark.long
@pytest.mark.parametrize("out", ["out", "new"])
def test_a_full_disk_changes_nothing(out: str, monkeypatch: pytest.MonkeyPatch, capfd: Said) -> None:
    def create(path: Path, private: bool) -> int:
        if path.name.endswith("experiment.bin") and path.parent.name == out:
            raise OSError(errno.ENOSPC, "No space left on device")
        return real(path, private=private)

    before, real = contents(Path(out)), system.create
    monkeypatch.setattr(system, "create", create)
    assert build("-o", out, "--new-key", "--set=fleet.home=show") == 2
    assert f"{out}/experiment.bin: No space left on device" in capfd.readouterr().err
    after = {name: data for name, data in contents(Path(out)).items() if not name.startswith("earlier")}
    assert after == {".gitignore": after[".gitignore"]} | before


@pytest.mark.long
def test_one_peer_gets_a_warning_where_it_gives_no_neighbour(capfd: Said) -> None:
    assert build("--set=fleet.peers=1") == 0 and "warning: fleet.peers" in capfd.readouterr().out
    assert build("--set=fleet.peers=1", "--boards=2") == 0 and "warning: fleet.peers" not in capfd.readouterr().out


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("sets", "status", "says"),
    [
        (["model.layers=[17, 8, 2]"], 0, " bytes of RAM, without stacks"),
        (["model.layers=[17, 110, 110, 2]"], 0, "warning: a board needs 2"),
        (["model.layers=[17, 4000, 4000, 2]"], 2, "bytes of RAM, but an ESP32-S3 has at most 300,000 free"),
        (
            ["model.layers=[17, 60, 62, 2]", "policy.bits=32", "fleet.peers=8"],
            2,
            "a board's flash holds at most 172,000",
        ),
    ],
)
def test_ram_is_told_and_what_does_not_fit_is_refused(sets: list[str], status: int, says: str, capfd: Said) -> None:
    assert build("-o", "new", *(f"--set={text}" for text in sets)) == status
    assert says in "".join(capfd.readouterr()) and Path("new").exists() == (status == 0)


@pytest.mark.long
def test_without_a_compiler_the_weights_still_have_to_fit(monkeypatch: pytest.MonkeyPatch, capfd: Said) -> None:
    def fail() -> None:
        raise BuildError("there is no compiler")

    monkeypatch.setattr(_fit, "_library", fail)
    assert build() == 0 and "needs more than 1,296 bytes" in capfd.readouterr().out  # 162 parameters, twice
    assert build("-o", "new", "--set=model.layers=[17, 400, 400, 2]") == 2


def git_would_add(folder: Path) -> dict[str, bytes]:
    if shutil.which("git") is None:
        pytest.skip("git is not installed")
    subprocess.run(["git", "init", "-q", folder], check=True)
    command = ["git", "ls-files", "--others", "--exclude-per-directory=.gitignore"]
    names = subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True).stdout.splitlines()
    return {name: (folder / name).read_bytes() for name in names}


@pytest.mark.long
def test_git_takes_images_but_no_key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(Path("state").resolve()))
    monkeypatch.delenv("GOSSAMER_KEY_FILE", raising=False)
    Path(".gitignore").write_text("mine")
    assert build("--new-key") == build("-o", ".") == build("-o", ".") == 0
    assert main(["board", "build", TINY, "--target", "esp_idf", "-o", "nodes"]) == 0
    keys = [bytes.fromhex(path.read_text()) for path in Path().rglob("*.key") if path.name != "owner.key"]
    keys += [path.read_bytes() for path in Path().rglob("owner.key")]
    added = git_would_add(Path())
    assert len(keys) == 6 and {"out/experiment.bin", "out/earlier/1/experiment.bin"} <= added.keys()
    assert [name for name, data in added.items() for key in keys if key in data or key.hex().encode() in data] == []
    lines = Path(".gitignore").read_text().splitlines()
    assert lines[0] == "mine" and len(lines) == len(set(lines))


# Ends the command without any cleanup when it is about to rename a file with a key, as SIGKILL would.
KILLED = """
import os, pathlib, sys
from gossamer.cli import main
rename = pathlib.Path.replace
pathlib.Path.replace = lambda old, new: os._exit(9) if new.match(sys.argv[1]) else rename(old, new)
main(sys.argv[2:])
"""


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("new/identity-0.bin", ["fleet", "build", "fleet/fleet.toml", "-o", "new"]),
        ("earlier/1/fleet.key", ["fleet", "build", "fleet/fleet.toml", "-o", "out", "--set=train.lr=0.04"]),
        ("nodes/identity-0.bin", ["board", "build", TINY, "--target", "esp_idf", "-o", "nodes"]),
        ("keys/*.key", ["board", "build", TINY, "--target", "esp_idf", "-o", "nodes"]),
    ],
)
def test_a_killed_command_leaves_no_key_to_git_and_the_next_one_removes_it(
    name: str, words: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(Path("state").resolve()))
    monkeypatch.delenv("GOSSAMER_KEY_FILE", raising=False)
    assert subprocess.run([sys.executable, "-c", KILLED, name, *words], capture_output=True).returncode == 9
    left = [*Path().rglob(".*.key"), *Path().rglob(".*-identity-*.bin")]
    assert left and not git_would_add(Path()).keys() & set(map(str, left))
    assert main(words) == 0
    assert not list(Path().rglob(".[0-9]*"))


@pytest.mark.long
def test_keys_that_a_killed_build_of_an_earlier_version_left_are_removed_with_a_warning(capfd: Said) -> None:
    assert build("--set=train.lr=0.04") == 0
    (OUT / ".gitignore").write_text("/fleet.key\n/owner.key\n/identity-*.bin\n")
    (OUT / "earlier/1/.gitignore").write_text("/fleet.key\n")
    left = [OUT / name for name in (".1-4-owner.key", ".1-9-identity-77.bin", "earlier/1/.1-0-fleet.key")]
    for path in *left, OUT / ".1-2-notes.txt":
        path.write_text("secret")
    capfd.readouterr()
    assert build("--set=train.lr=0.04") == 0
    assert "--new-key" in capfd.readouterr().out
    assert not any(path.exists() for path in left) and (OUT / ".1-2-notes.txt").exists()
    for path in left:
        path.write_text("secret")
    assert not git_would_add(Path()).keys() & set(map(str, left))


@pytest.mark.long
def test_a_new_project_commits_what_its_image_depends_on() -> None:
    begin(Path("door"), "sensor")
    assert main(["fleet", "build", "door/door.toml", "-o", "door/out"]) == 0
    added = git_would_add(Path("door"))
    assert {"traces/0.csv", "out/experiment.bin"} <= added.keys() and "out/fleet.key" not in added
