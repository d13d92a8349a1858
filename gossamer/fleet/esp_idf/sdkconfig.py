"""Read the ESP-NOW options of a fleet's ESP-IDF project; defaults and ranges come from the component's Kconfig."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.native import FIRMWARE

INBOX: Final = "GOSSAMER_INBOX"
OPEN_FRAMES: Final = "GOSSAMER_RADIO_FRAMES"
RADIO: Final = "GOSSAMER_RADIO"
NODE_COMPONENT: Final = FIRMWARE / "port/esp_idf/components/gossamer_node"
_SKETCH_SETTINGS: Final = FIRMWARE / "port/arduino/fleet/gs_sketch_build.h"
_SETTING: Final = re.compile(r"CONFIG_(\w+)=(.*)|# CONFIG_(\w+) is not set")


@dataclass(frozen=True)
class RadioOptions:
    """Hold whether a project uses ESP-NOW, its buffer sizes in frames, and the file in which a change takes effect."""

    is_on: bool
    inbox: int
    open_frames: int
    file: Path
    is_fixed: bool = False  # The sizes are those of the Arduino library, which a sketch cannot change.

    @property
    def has_journal(self) -> bool:
        """Whether the boards write a journal to their flash. The Arduino library does not."""
        return not self.is_fixed


def declared(option: str) -> tuple[range, int]:
    """Return the allowed values and the default of a numeric option."""
    kconfig = (NODE_COMPONENT / "Kconfig").read_text("utf-8")
    found = re.search(rf"config {option}\n.*?range (\d+) (\d+)\s+default (\d+)", kconfig, re.DOTALL)
    assert found is not None
    low, high, default = map(int, found.groups())
    return range(low, high + 1), default


def _read_settings(project: Path) -> dict[str, tuple[str, str]]:
    """Read a project's options; as in ESP-IDF, sdkconfig overrides the defaults."""
    return read_settings(project / name for name in ("sdkconfig.defaults", "sdkconfig.defaults.esp32s3", "sdkconfig"))


def read_settings(files: Iterable[Path]) -> dict[str, tuple[str, str]]:
    """Return each option's value and where it is set, without the prefix CONFIG_; later files override earlier ones."""
    settings: dict[str, tuple[str, str]] = {}
    for path in files:
        lines = path.read_text("utf-8-sig", "replace").splitlines() if path.is_file() else []
        for number, line in enumerate(lines, 1):
            if found := _SETTING.fullmatch(line.strip()):
                settings[found[1] or found[3]] = (found[2] or "n").strip(), f"{path}:{number}"
    return settings


def enables_psram(project: Path) -> bool:
    """Tell whether a folder has an ESP-IDF project that enables PSRAM."""
    return _read_settings(project).get("SPIRAM", ("n",))[0] == "y"


def is_at_broker(project: Path) -> bool:
    """Tell whether a folder has an ESP-IDF project that does not use ESP-NOW."""
    return (project / "CMakeLists.txt").is_file() and _read_settings(project).get(RADIO, ("n",))[0] != "y"


def _project_of(app: Path) -> Path:
    folder = app if app.is_dir() else app.parent
    return folder.parent if folder.name == "main" else folder


def project_settings(app: Path) -> dict[str, tuple[str, str]]:
    """Return the settings of the project around an application, as `read_settings` does."""
    return _read_settings(_project_of(app))


def sketch_radio_options() -> RadioOptions:
    """Return the options with which the Arduino library is compiled."""
    sizes = dict(re.findall(r"#define CONFIG_(\w+) (\d+)", _SKETCH_SETTINGS.read_text("utf-8")))
    return RadioOptions(True, int(sizes[INBOX]), int(sizes[OPEN_FRAMES]), _SKETCH_SETTINGS, is_fixed=True)


def read_radio_options(app: Path) -> RadioOptions:
    """Read the project around an application. Raises RunError."""
    project = _project_of(app)
    defaults, configured = project / "sdkconfig.defaults", project / "sdkconfig"
    settings = _read_settings(project)

    def size(option: str) -> int:
        allowed, default = declared(option)
        text, where = settings.get(option, (str(default), ""))
        if not text.isdecimal() or int(text) not in allowed:
            raise RunError(f"CONFIG_{option} is {text}", where, f"allowed {allowed[0]} .. {allowed[-1]}")
        return int(text)

    is_on = settings.get(RADIO, ("n",))[0] == "y"
    return RadioOptions(is_on, size(INBOX), size(OPEN_FRAMES), configured if configured.is_file() else defaults)
