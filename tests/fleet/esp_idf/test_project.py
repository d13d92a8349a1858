"""What ESP-IDF's build asks of the component for fleets, and of a project with it."""

from __future__ import annotations

import re
import shutil
import subprocess
from collections import Counter
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.firmware.build import table_of
from tests.archives import unpack
from tests.fleet.esp_idf.portable_code import configure_components
from tests.hil.idf.project import FLEET, NODE, PROJECT, fleet_sources
from tests.hil.idf.test_project import needs_cmake, registered

pytestmark = needs_cmake

STORED = Path(__file__).parents[2] / "stored"
# Where ESP-IDF 5.3 to 6 have their headers; the stubs have all in one folder.
HOMES = {"driver/gpio.h": "esp_driver_gpio", "bootloader_random.h": "bootloader_support", "esp_timer.h": "esp_timer"}
COMPONENTS = sorted(path.parent for path in PROJECT.glob("*/gossamer_*/CMakeLists.txt"))
FOR_ALL = ("esp_attr.h", "esp_heap_caps.h", "esp_log.h", "esp_random.h", "esp_system.h", "freertos/")


def test_the_component_requires_those_whose_headers_it_includes() -> None:
    said = registered(FLEET, {})
    assert set(said["SRCS"]) == set(map(str, fleet_sources()))
    headers = {name for path in fleet_sources() for name in re.findall(r'#include "(.+)"', path.read_text("utf-8"))}
    others = {name for name in headers if not Path(name).name.startswith(("gs_", "gossamer"))}
    needed = {HOMES[name] for name in others if not name.startswith(FOR_ALL)}
    assert needed <= set(said["PRIV_REQUIRES"])


def include_folders() -> list[Path]:
    said = registered(FLEET, {})
    return [*map(Path, (*said["INCLUDE_DIRS"], *said["PRIV_INCLUDE_DIRS"])), NODE / "src", NODE / "portable"]


def test_no_header_of_the_component_hides_another() -> None:
    """The builds with stubs search the folders in another order, so they would not notice."""
    names = Counter(path.name for folder in include_folders() for path in folder.glob("*.h"))
    assert [name for name, count in names.items() if count > 1] == []


@pytest.mark.parametrize("component", COMPONENTS, ids=lambda path: path.name)
def test_no_component_registers_the_files_of_another(component: Path) -> None:
    """ESP-IDF 6 warns about each (tools/cmake/component_validation.cmake)."""
    said = registered(component, {})
    paths = [
        (component / name).resolve() for key in ("SRCS", "INCLUDE_DIRS", "PRIV_INCLUDE_DIRS") for name in said[key]
    ]
    others = [other.resolve() for other in COMPONENTS if other != component]
    assert [path for path in paths if any(map(path.is_relative_to, others))] == []


@pytest.mark.long
def test_training_and_the_front_ends_are_optimized_for_speed(tmp_path: Path) -> None:
    """With -Os, the loops of gs_coach.c take a sixth longer (benchmarks/fleet_cycles.py)."""
    options = {source.stem: words for source, words in configure_components(tmp_path, tmp_path / "build").items()}
    levels = {name: [word for word in words if word.startswith("-O")][-1] for name, words in options.items()}
    fastest = ("gs_nn", "gs_blocks", "gs_math", "gs_front", "gs_front_words", "gs_coach", "gs_discriminant")
    assert {levels[name] for name in fastest} == {"-O3"}
    fast = ("gs_merge", "gs_box", "gs_learner_anomaly", "gs_ledger", "gs_outline", "gs_rehearsal")
    fast += ("gs_texts", "gs_typed")
    assert {levels[name] for name in fast} == {"-O2"}
    assert levels["gs_bursts_radio"] == levels["gs_topics"] == "-Os"
    assert all("-ffp-contract=off" in words for words in options.values())
    folders = {Path(word[2:]).resolve() for word in options["gs_os_idf"] if word.startswith("-I")}
    assert folders >= {folder.resolve() for folder in include_folders()}


@pytest.mark.parametrize("flash_mb", [4, 8])
def test_settings_fit_the_partitions_and_a_project_has_the_last_word(flash_mb: int, tmp_path: Path) -> None:
    (tmp_path / "ask.cmake").write_text(f'include("{PROJECT}/fleet.cmake")\nmessage("${{SDKCONFIG_DEFAULTS}}")')
    (tmp_path / "sdkconfig.defaults").write_text("CONFIG_FREERTOS_HZ=250\n")

    def ask() -> str:
        return subprocess.run(["cmake", "-P", "ask.cmake"], cwd=tmp_path, capture_output=True, text=True).stderr

    assert "partitions.csv is missing" in ask()
    shutil.copy(table_of(flash_mb), tmp_path / "partitions.csv")
    settings = "".join(Path(name).read_text("utf-8") for name in ask().strip().split(";"))
    assert 'CONFIG_IDF_TARGET="esp32s3"' in settings and settings.endswith("HZ=250\n")
    assert re.findall(r"FLASHSIZE_(\d+)MB=y", settings)[-1] == str(flash_mb)


def configure(project: Path, *options: str) -> tuple[dict[str, str], str]:
    """Run a project's own CMakeLists.txt up to ESP-IDF's part; return the settings in effect, and CMake's messages."""
    ahead = (project / "CMakeLists.txt").read_text("utf-8").partition("include($ENV{IDF_PATH}")[0]
    (project / "ask.cmake").write_text(
        ahead + 'message("${GOSSAMER_BACKBONE};${GOSSAMER_LEARNER_MACROS};${SDKCONFIG_DEFAULTS}")'
    )
    command = ["cmake", *options, "-P", "ask.cmake"]
    said = subprocess.run(command, cwd=project, capture_output=True, text=True, check=True).stderr
    backbone, learner, *files = said.splitlines()[-1].split(";")
    text = "".join(Path(name).read_text("utf-8") for name in files)
    return {
        "backbone": backbone,
        "learner": learner,
        **dict(re.findall(r"^CONFIG_(\w+)=(.*)", text, re.MULTILINE)),
    }, said


@pytest.mark.long
def test_a_new_project_needs_no_variable_copy_or_option(tmp_path: Path) -> None:
    project = tmp_path / "my projects" / "eye"
    assert main(["new", str(project), "--from", "camera"]) == 0
    settings, said = configure(project)
    assert settings["PARTITION_TABLE_CUSTOM_FILENAME"] == '"out/partitions.csv"' and "Warning" not in said
    assert settings["learner"] == "GS_ONLY_LEARNER=GS_LEARNER_EXAMPLES"
    assert Path(settings["backbone"]).samefile(project / "out/backbone.c")

    image = (project / "out/experiment.bin").read_bytes()
    with (project / "camera.toml").open("a") as file:
        file.write("peers = 1\n")
    assert "camera.toml has changed" in " ".join(configure(project)[1].split())
    assert (project / "out/experiment.bin").read_bytes() == image  # boards may be running it


@pytest.mark.parametrize(
    ("archive", "learner"), [("fleet", 0), ("fleet-bursts", 0), ("fleet-examples", 1), ("fleet-machine", 2)]
)
def test_a_stored_folder_links_the_learner_of_its_image(archive: str, learner: int, tmp_path: Path) -> None:
    unpack(STORED / f"{archive}.tar.gz", tmp_path / "stored")
    out = min(tmp_path.rglob("fleet.json")).parent
    shutil.copy(table_of(4), tmp_path / "partitions.csv")
    (tmp_path / "CMakeLists.txt").write_text(f'include("{PROJECT}/fleet.cmake")\n')
    assert configure(tmp_path, f"-DGOSSAMER_OUT={out}")[0]["learner"] == f"GS_ONLY_LEARNER={learner}"


@pytest.mark.long
def test_a_build_takes_the_pins_and_the_psram_mode_of_its_kind_of_board(tmp_path: Path) -> None:
    project = tmp_path / "mine"
    assert main(["new", str(project), "--from", "words", "--board=esp32-s3-eye", "--board=m5stack-cores3"]) == 0
    header = project / "gossamer_pins/gossamer_pins.h"  # For a script, the build folder is the working folder.
    assert "SPIRAM_MODE_OCT" in configure(project)[0] and '"esp32-s3-eye"' in header.read_text()
    settings, _ = configure(project, "-DGOSSAMER_BOARD=m5stack-cores3")
    assert "SPIRAM_MODE_QUAD" in settings and "SPIRAM_MODE_OCT" not in settings
    assert '"m5stack-cores3"' in header.read_text()
    with pytest.raises(subprocess.CalledProcessError) as caught:
        configure(project, "-DGOSSAMER_BOARD=esp32-s3-box-3")
    assert "the fleet has no board esp32-s3-box-3" in " ".join(caught.value.stderr.split())
