"""Every starter fits its partition at a broker, and the room that is promised to a backbone exists.

CI has no ESP-IDF. So a program's size is that of our portable code, compiled here, plus shares for the rest. Only
the first part is measured by these tests. The shares were measured once, and do not follow later changes of our port.
"""

from __future__ import annotations

import re
import subprocess
from dataclasses import dataclass
from itertools import product
from pathlib import Path

import pytest

from gossamer import toolchain
from gossamer.cli import main
from gossamer.experiment import FREE_FLASH_BYTES
from gossamer.experiment.free_memory import backbone_room_bytes
from gossamer.fleet.config.board import CODECS, BoardKind, Sense
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.config.named_boards import missing_part, named_boards
from gossamer.fleet.esp_idf.linking import learner_definitions
from gossamer.fleet.esp_idf.sdkconfig import read_settings
from gossamer.fleet.image.memory import check_backbone
from gossamer.native import FIRMWARE
from gossamer.spec.constants import Learner
from gossamer.starters import STARTS, begin
from tests.esphome.test_chip import xtensa_compiler
from tests.fleet.esp_idf.portable_code import compile_sources, configure_components, linked_bytes, portable
from tests.hil.idf.test_project import needs_cmake

pytestmark = [pytest.mark.long, needs_cmake]

PARTITION_BYTES = 1_572_864
OWNER_BYTES = 30_000
SLACK_BYTES = 15_000  # A stated figure may be this much too cautious.

# ESP-IDF, our port and the application. These are real programs of 0.23.0, built with ESP-IDF 5.5.4 and gcc 13.3, less
# what `linked_bytes` gave for the same sources and options. As a check, most of the fleet's runtime was then compiled
# with -Os. The real program shrank by 59,696 bytes, and `linked_bytes` by 59,760.
# `words` of 0.26.0 at a broker, on a Voice PE, corrects them. It had 1,550,832 bytes where they gave 1,542,204, and
# 1,531,184 without the features that sdkconfig.defaults switches off. Of that saving, a program over ESP-NOW is
# credited only with the software GCM. All figures include the access point, so they hold if an owner enables it.
MISSED_BYTES = 1_550_832 - 1_542_204
SWITCHED_OFF_BYTES = 1_550_832 - 1_531_184
SOFTWARE_GCM_BYTES = 3_106
# `words` ran on a XIAO, which has neither a bus nor addressable LEDs, and `sensor` on a DevKitC, which has both.
WORDS_AT_BROKER_BYTES = 1_577_968 - 674_102 + MISSED_BYTES - SWITCHED_OFF_BYTES
WORDS_OVER_ESP_NOW_BYTES = 1_452_848 - 674_102 + MISSED_BYTES - SOFTWARE_GCM_BYTES
SENSOR_AT_BROKER_BYTES = 1_317_952 - 387_203 + MISSED_BYTES - SWITCHED_OFF_BYTES

# Each driver was compiled with the same tools and linked alone, with the functions that the starters call.
I2S_BYTES = 13_300
I2C_BYTES = 17_000
STRIP_BYTES = 17_600  # led_strip 3.0.3 and the RMT driver
CODEC_BYTES = 6_500  # esp_codec_dev 1.5.2, for the ES8311; the ES7210 needs less
CAMERA_BYTES = 73_600  # esp32-camera, with its default sensors
PSRAM_BYTES = 15_000  # This one is an estimate.

FLEETS = [kind for kind, start in STARTS.items() if "flash" in start.commands[-1]]


@dataclass(frozen=True)
class Starter:
    sense: Sense
    learner: Learner
    portable_bytes: dict[Learner, int]  # with the backbone, for its own learner and for the others in its place
    constant_bytes: int  # of the backbone

    def program_bytes(self, learner: Learner) -> dict[str, int]:
        """Return the size of the program at a broker, for each board that has the starter's sensor."""
        boards = {name: kind for name, kind in named_boards().items() if not missing_part(kind, self.sense)}
        return {name: self.portable_bytes[learner] + other_bytes(self.sense, kind) for name, kind in boards.items()}


def other_bytes(sense: Sense, board: BoardKind) -> int:
    """Return what a program at a broker needs besides the portable code."""
    if sense == "sensor":
        return SENSOR_AT_BROKER_BYTES
    total = WORDS_AT_BROKER_BYTES
    if board.light is not None and board.light.kind == "ws2812":
        total += STRIP_BYTES
    if sense == "camera":
        return total - I2S_BYTES + I2C_BYTES + CAMERA_BYTES + PSRAM_BYTES
    if board.bus is not None:
        total += I2C_BYTES
    if board.microphone is not None and board.microphone.kind in CODECS:
        total += CODEC_BYTES
    return total


@pytest.fixture(scope="module")
def starters(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Starter]:
    """Link the portable code of every starter. It also shows that GCC, which has crashed on it before, compiles it."""
    xtensa_compiler()
    objects: dict[tuple[Path, str], Path] = {}

    def link(options: dict[Path, list[str]], project: Path, elf: Path) -> int:
        # The programs share the objects of all sources that cannot tell them apart.
        keys = {source: (source, _options_that_matter(source, words)) for source, words in options.items()}
        missing = {source: words for source, words in options.items() if keys[source] not in objects}
        elf.parent.mkdir()
        objects.update(zip(map(keys.get, missing), compile_sources(missing, elf.parent), strict=True))
        return linked_bytes([objects[key] for key in keys.values()], project.glob("main/*.c"), elf)

    found = {}
    for kind in FLEETS:
        folder = tmp_path_factory.mktemp(kind)
        begin(folder / "mine", kind)
        file, out = folder / "mine" / STARTS[kind].file, folder / "out"
        assert main(["fleet", "build", str(file), "--out", str(out)]) == 0
        fleet, sizes = load_fleet(file), {}
        options = portable(configure_components(out, folder / "build"))
        for learner in Learner:
            elf = folder / learner.name / "portable.elf"
            sizes[learner] = link(options if learner is fleet.kind else _with(learner, options), file.parent, elf)
            symbols = subprocess.check_output([toolchain.find().tool("nm"), elf], text=True)
            assert re.findall(r" gs_learner_(network|examples|anomaly)\b", symbols) == [learner.name.lower()]
        found[kind] = Starter(fleet.own.sense, fleet.kind, sizes, check_backbone(fleet)[1])
    return found


def _with(learner: Learner, options: dict[Path, list[str]]) -> dict[Path, list[str]]:
    (definition,) = learner_definitions(learner)
    return {
        source: [f"-D{definition}" if word.startswith("-DGS_ONLY_LEARNER") else word for word in words]
        for source, words in options.items()
    }


def _options_that_matter(source: Path, words: list[str]) -> str:
    is_asked = "GS_HAS_BACKBONE" in source.read_text("utf-8")
    return " ".join(word for word in words if is_asked or word != "-DGS_HAS_BACKBONE")


def check_partition(starters: dict[str, Starter]) -> None:
    sizes = {
        (kind, board): size for kind, one in starters.items() for board, size in one.program_bytes(one.learner).items()
    }
    assert {("words", "esp32-s3-box-3"), ("camera", "m5stack-cores3"), ("meter", "xiao-esp32s3")} <= sizes.keys()
    left = {program: PARTITION_BYTES - size for program, size in sizes.items()}
    assert {program: size for program, size in left.items() if size < OWNER_BYTES} == {}


def check_backbone_room(starters: dict[str, Starter]) -> None:
    for learner, has_camera in product(Learner, (False, True)):
        chosen = [one for one in starters.values() if (one.sense == "camera") == has_camera]
        largest = max(max(one.program_bytes(learner).values()) - one.constant_bytes for one in chosen)
        for at_broker, saved in (True, 0), (False, WORDS_AT_BROKER_BYTES - WORDS_OVER_ESP_NOW_BYTES):
            room = PARTITION_BYTES - largest + saved
            stated = backbone_room_bytes(learner, at_broker=at_broker, has_camera=has_camera)
            assert room - SLACK_BYTES <= stated <= room, (learner, at_broker, has_camera)


def check_refusal(starters: dict[str, Starter]) -> None:
    """No backbone that could link is refused, even if the rest of the program took nothing."""
    room = PARTITION_BYTES - min(min(one.portable_bytes.values()) - one.constant_bytes for one in starters.values())
    assert room <= FREE_FLASH_BYTES <= room + 2 * SLACK_BYTES


def test_the_starters_leave_room_for_the_owner_and_for_a_backbone(starters: dict[str, Starter]) -> None:
    """The checks are one test, so that only one of pytest's workers compiles the firmware."""
    check_partition(starters)
    check_backbone_room(starters)
    check_refusal(starters)


def test_the_defaults_switch_off_what_these_sizes_leave_out() -> None:
    options = {
        name: value for name, (value, _) in read_settings([FIRMWARE / "port/esp_idf/sdkconfig.defaults"]).items()
    }
    unused = ("ESP_WIFI_ENTERPRISE_SUPPORT", "MBEDTLS_GCM_SUPPORT_NON_AES_CIPHER", "MQTT_TRANSPORT_WEBSOCKET")
    assert options.items() >= {"MBEDTLS_TLS_CLIENT_ONLY": "y", **dict.fromkeys(unused, "n")}.items()
    assert "ESP_WIFI_SOFTAP_SUPPORT" not in options, "an application may open an access point"


def test_the_manual_states_the_room_that_the_build_checks() -> None:
    page = (FIRMWARE.parent / "docs/hardware/profiles.md").read_text("utf-8")
    for learner in Learner:
        columns = product((False, True), repeat=2)
        rooms = (backbone_room_bytes(learner, at_broker=broker, has_camera=camera) for camera, broker in columns)
        assert f"| `{learner.name.lower()}` | {' | '.join(f'{room:,}' for room in rooms)} |" in page.splitlines()
    assert f"{FREE_FLASH_BYTES:,}" in page and f"{PARTITION_BYTES - FREE_FLASH_BYTES:,}" in page
