"""`gossamer fleet build --package arduino` writes a library, keeps the user's files, and hides the key from git."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.firmware.arduino.sketchbook import sketchbooks
from gossamer.fleet.firmware.arduino.sources import PORT
from gossamer.fleet.firmware.build import places_of, table_of
from gossamer.native import FIRMWARE
from gossamer.util.cache import cache_folder
from tests.arduino.fleets import PLANTS, write_library

BUILD = ["fleet", "build", "plants.toml", "--package", "arduino"]


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(cache_folder().parent))  # Another home would compile everything again.
    monkeypatch.setattr(Path, "home", lambda: tmp_path / "home")
    for variable in [name for name in os.environ if name.startswith("ARDUINO_")]:
        monkeypatch.delenv(variable)
    (tmp_path / "plants.toml").write_text(PLANTS)
    return tmp_path


def array_in(file: Path) -> bytes:
    (numbers,) = re.findall(r"uint8_t \w+\[\] = \{(.*?)\}", file.read_text("utf-8"), re.DOTALL)
    return bytes(map(int, numbers.split(",")))


@pytest.mark.long
def test_the_library_has_the_fleet_of_its_folder_and_an_update_keeps_the_key_and_the_sketch(tmp_path: Path) -> None:
    library = write_library(tmp_path)
    sketch, sources = library / "examples/Learn/Learn.ino", library / "src/gossamer"
    key = bytes.fromhex((tmp_path / "out/fleet.key").read_text())
    assert [path.name for path in library.glob("src/*.*")] == ["plants_fleet.h"]
    assert len([line for line in sketch.read_text().splitlines() if line and not line.startswith("//")]) <= 20
    assert "Features: moisture, celsius." in sketch.read_text()

    sketch.write_text("mine")
    write_library(tmp_path, PLANTS + "keep = 100\n", "--replace")
    assert sketch.read_text() == "mine"
    assert array_in(sources / "gs_sketch_key.h") == key
    assert array_in(sources / "gs_sketch_fleet.c") == (tmp_path / "out/experiment.bin").read_bytes()


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
def test_git_sees_everything_but_the_key(tmp_path: Path) -> None:
    library = write_library(tmp_path)
    subprocess.run(["git", "init", "-q"], cwd=library, check=True)
    listing = ["git", "ls-files", "--others", "--exclude-standard"]
    seen = [library / name for name in subprocess.check_output(listing, cwd=library, text=True).splitlines()]
    secret = library / "src/gossamer/gs_sketch_key.h"
    assert {path for path in library.rglob("*.*") if path.is_file() and ".git" not in path.parts} - {*seen} == {secret}
    start = ",".join(map(str, array_in(secret)[:8]))
    assert start in secret.read_text() and not any(start in path.read_text("utf-8") for path in seen)


@pytest.mark.long
def test_the_library_goes_where_the_users_tools_look(
    project: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def is_written_into(pattern: str) -> bool:
        return main(BUILD) == 0 and any(project.glob(f"{pattern}/plants_fleet/library.properties"))

    assert is_written_into("home/**/Arduino/libraries")
    (project / "home/.arduinoIDE").mkdir()
    preferences = f"directories:\n    data: /data\n    user: {project / 'my sketches'}\n"
    (project / "home/.arduinoIDE/arduino-cli.yaml").write_text(preferences)
    assert is_written_into("my sketches/libraries")
    monkeypatch.setenv("ARDUINO_DIRECTORIES_USER", "cli")
    assert is_written_into("cli/libraries")
    (project / "platformio.ini").touch()
    assert is_written_into("lib") and "pioarduino" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({".arduino15/arduino-cli.yaml": "directories: {user: '/cli # 1'}"}, ["/cli # 1"]),
        ({".arduino15/preferences.txt": "a=b\nsketchbook.path=/old\n"}, ["/old"]),
        ({".arduinoIDE/arduino-cli.yaml": "network:\n  user: me", ".arduino15/arduino-cli.yaml": "{}"}, ["Arduino"]),
        (
            {".arduinoIDE/arduino-cli.yaml": "", ".arduino15/arduino-cli.yaml": "directories: {user: /b}"},
            ["Arduino", "/b"],
        ),
        ({".arduinoIDE/arduino-cli.yaml": "directories: ["}, ["Arduino"]),
    ],
)
def test_each_tools_sketchbook_is_found(
    project: Path, monkeypatch: pytest.MonkeyPatch, files: dict[str, str], expected: list[str]
) -> None:
    monkeypatch.setattr("sys.platform", "linux")
    for name, text in files.items():
        (project / "home" / name).parent.mkdir(parents=True, exist_ok=True)
        (project / "home" / name).write_text(text)
    assert sketchbooks() == [project / "home" / name for name in expected]


@pytest.mark.long
def test_an_old_core_gets_one_error() -> None:
    words = ["gcc", "-E", "-x", "c", f"-I{FIRMWARE / 'port/pc/include'}", PORT / "gs_sketch_version.h"]
    old, new = (
        subprocess.run([*words, f"-DESP_IDF_VERSION={version}"], capture_output=True, text=True, timeout=300)
        for version in (0x40407, 0x50302)
    )
    assert old.stderr.count("error:") == 1 and "pioarduino" in old.stderr and not new.returncode


@pytest.mark.parametrize(
    ("options", "expected"),
    [("-o mine", "holds other files"), ("-o out", "the fleet's own folder"), ("--boards 3", "leave out --boards")],
)
def test_a_refusal_writes_nothing(
    project: Path, capsys: pytest.CaptureFixture[str], options: str, expected: str
) -> None:
    (project / "mine").mkdir()
    (project / "mine/notes.txt").touch()
    assert main([*BUILD, *options.split()]) == 2
    assert expected in capsys.readouterr().err
    assert {path.name for path in project.rglob("*")} == {"plants.toml", "mine", "notes.txt"}


@pytest.mark.long
def test_arduinos_flags_fuse_no_products(tmp_path: Path) -> None:
    """Haswell has fused products, as the ESP32-S3 does, and gcc prefers them unless it is told otherwise."""
    file = write_library(tmp_path) / "src/gossamer/gs_dense.c"
    words = ["gcc", "-std=gnu17", "-Os", "-march=haswell", f"-I{FIRMWARE / 'port/pc/include'}", "-S", "-o-", file]
    assembly = subprocess.check_output(words, text=True, timeout=300)
    assert "mulss" in assembly and "fmadd" not in assembly


def test_a_lost_key_is_not_replaced_silently(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write_library(project)
    (project / "out/fleet.key").unlink()
    assert main(BUILD) == 2 and "add --new-key and upload" in capsys.readouterr().err


def test_a_lost_folder_is_restored_from_the_library(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    table = project / "data/rows.csv"
    table.parent.mkdir()
    table.write_text("moisture,celsius,label\n" + "1,2,dry\n30,4,fine\n70,9,wet\n" * 5)
    sources = (
        write_library(project, PLANTS.replace("ranges = [[0, 100], [0, 40]]", 'scaling = "data"')) / "src/gossamer"
    )
    before = [array_in(sources / name) for name in ("gs_sketch_key.h", "gs_sketch_fleet.c")]
    shutil.rmtree("out")
    table.write_text(table.read_text() + "90,30,wet\n")
    build = [*BUILD, "-o", "libraries/plants_fleet"]
    assert main(build) == 2 and "--replace" in capsys.readouterr().err and not Path("out").exists()
    assert main([*build, "--replace", "--set", 'fleet.classes=["wet", "dry", "fine"]']) == 2
    assert main([*build, "--replace"]) == 0 == main(build)
    assert [array_in(sources / name) for name in ("gs_sketch_key.h", "gs_sketch_fleet.c")] == before


def test_a_namesake_replaces_a_library_only_with_a_new_key(project: Path) -> None:
    key = write_library(project) / "src/gossamer/gs_sketch_key.h"
    before = array_in(key)
    (project / "other").mkdir()
    write_library(project / "other")
    build = ["fleet", "build", "other/plants.toml", "--package=arduino", "-o", "libraries/plants_fleet"]
    assert main([*build, "--replace"]) == 2 and array_in(key) == before
    assert main([*build, "--new-key"]) == 0 and array_in(key) != before


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("old", "new", "word", "option"),
    [('"a", "b"', '"b", "a"', "another place", "--new-key"), ('"3"]', '"3", "none"]', "other numbers", "--replace")],
)
def test_features_and_classes_do_not_move_in_silence(
    project: Path, capsys: pytest.CaptureFixture[str], old: str, new: str, word: str, option: str
) -> None:
    text = 'name = "plants"\n[fleet]\nclasses = ["1", "2", "3"]\nfeatures = ["a", "b"]\nranges = [[0, 9]]\n'
    write_library(project, text.replace('"a"', '"c"'))
    write_library(project, text)  # Another name in the same place is harmless.
    (project / "plants.toml").write_text(text.replace(old, new))
    assert main(BUILD) == 2 and word in capsys.readouterr().err
    assert main([*BUILD, option]) == 0


def test_the_fixes_that_a_sketch_replaces_are_still_in_the_firmware() -> None:
    replaced = re.findall(r'^    \{"([^"]+)",', (PORT / "gs_sketch.c").read_text("utf-8"), re.MULTILINE)
    sources = [
        *FIRMWARE.glob("fleet/**/*.[ch]"),
        *FIRMWARE.glob("port/esp_idf/components/*/src/*.[ch]"),
    ]
    text = re.sub(r'"\n +"', "", "".join(path.read_text("utf-8") for path in sources))
    assert replaced and [fix for fix in replaced if f'{fix}"' not in text] == []


def test_a_sketch_has_the_flash_that_the_build_checks_a_fleet_against() -> None:
    (sectors,) = re.findall(r"FULL_LAYOUT \D*(\d+)\D*(\d+)", (PORT / "gs_sketch_layout.h").read_text("utf-8"))
    samples, checkpoints = (4096 * int(count) for count in sectors)
    places = places_of(table_of(4))
    assert samples == places["samples"][1]
    assert checkpoints // 4096 // 3 == places["checkpoints"][1] // 4096 // 3  # A board needs three places.


@pytest.mark.long
def test_a_network_that_may_not_fit_is_warned_of(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write_library(tmp_path, PLANTS + "[model]\nlayers = [2, 96, 96, 3]\n")
    assert "bytes of RAM, and with Wi-Fi" in capsys.readouterr().out
