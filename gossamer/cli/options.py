"""Hold what several commands have in common: exit codes, choices, arguments and options."""

from __future__ import annotations

import re
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any, Final, override

import typer

REFUSED: Final[Any] = typer.BadParameter.__mro__[2]  # typer names the base class of its errors only from 0.28 on.
ERROR_EXIT = 2
PARTED_EXIT = 1
INTERRUPTED_EXIT = 130
_TYPE: Final = re.compile(r" <(?:list\[)?([^<>]+?)(?: range)?\]?>$")
_PLACEHOLDERS: Final = {"int": "N", "float": "X", "path": "PATH", "str": "TEXT"}


class Hurt(StrEnum):
    """What `gossamer experiment worst` harms."""

    ACCURACY = "accuracy"
    TIME = "time"
    SECONDS = "seconds"


class Where(StrEnum):
    """Places to run an experiment."""

    SIM = "sim"
    HOST = "host"
    EMU = "emu"
    HIL = "hil"


class BuildTarget(StrEnum):
    """What firmware can be built for."""

    QEMU = "qemu"
    ESP32S3 = "esp32s3"
    ESP_IDF = "esp_idf"


class Compilers(StrEnum):
    """Where an Xtensa compiler may come from."""

    ESPRESSIF = "espressif"
    SYSTEM = "system"
    CACHE = "cache"


class Manifest(StrEnum):
    """What can run a cluster."""

    COMPOSE = "compose"
    SWARM = "swarm"
    KUBERNETES = "kubernetes"


class Engine(StrEnum):
    """Engines of the simulator."""

    AUTO = "auto"
    NUMPY = "numpy"
    NATIVE = "native"
    TORCH = "torch"


def _hide_type(parameter: Any) -> None:
    """Replace a type in the help, such as `<list[Path]>`, by a placeholder or the choices. An argument needs none."""
    typed_row = parameter.get_help_record

    def row(ctx: Any) -> tuple[str, str] | None:
        found: tuple[str, str] | None = typed_row(ctx)
        if found is None or (kind := _TYPE.search(found[0])) is None:
            return found
        name = found[0][: kind.start()]
        if parameter.param_type_name == "argument" and (kind[1] == name or kind[1].lower() in _PLACEHOLDERS):
            return name, found[1]
        return f"{name} {_PLACEHOLDERS.get(kind[1].lower(), kind[1])}", found[1]

    parameter.get_help_record = row


class Commands(typer.core.TyperGroup):  # ty: ignore[possibly-missing-submodule]
    """List commands with the whole first line of what they do, and their parameters without Python's types."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        for command in self.commands.values():
            for parameter in command.params:
                _hide_type(parameter)

    def similar_commands(self, name: str) -> list[str]:
        """Return the commands to suggest for an unknown one."""
        from gossamer.util.suggestions import similar_names

        return similar_names(name, self.commands)

    @override
    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Find the command, or refuse its name with a suggestion."""
        name = args[0]
        try:
            return super().resolve_command(ctx, args)
        except REFUSED as error:
            from gossamer.util.suggestions import did_you_mean

            if not name.startswith("-"):
                question = did_you_mean(self.similar_commands(name))
                error.message = "; ".join(filter(None, (f"No such command {name!r}", question)))
            raise

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Return a command, with its whole first paragraph as the short help."""
        command = super().get_command(ctx, cmd_name)
        if command is not None and command.help:
            command.short_help = command.help.partition("\n\n")[0]
        return command


class Target(StrEnum):
    """Processors that a model's C is written for."""

    PORTABLE = "portable"
    ESP32S3 = "esp32s3"


class Package(StrEnum):
    """Build systems that a model can be packaged for."""

    ESP_IDF = "esp-idf"
    ARDUINO = "arduino"


class Precision(StrEnum):
    """Types that a model's activations are quantized to."""

    INT8 = "int8"
    INT16 = "int16"
    AUTO = "auto"


class Feature(StrEnum):
    """Types of what a function of trees takes."""

    FLOAT32 = "float32"
    INT16 = "int16"
    INT8 = "int8"
    UINT8 = "uint8"


class ForestLayout(StrEnum):
    """How trees lie in flash."""

    AUTO = "auto"
    TABLE = "table"
    CODE = "code"
    INDEX = "index"


ModelTarget = Annotated[
    Target, typer.Option(help="Generate portable C, or C and assembly for the ESP32-S3's vector unit.")
]
ExperimentFile = Annotated[
    Path, typer.Argument(metavar="EXPERIMENT.toml", help="The experiment file.", show_default=False)
]
Overrides = Annotated[
    list[str] | None,
    typer.Option(
        "--set", metavar="KEY=VALUE", help="Override an option of the file, such as train.lr=0.1. Can be repeated."
    ),
]
Seeds = Annotated[
    int | None,
    typer.Option(
        min=1,
        max=10_000,
        help="Number of simulated runs with the changed options [default: 10, with --set].",
        show_default=False,
    ),
]
Virtual = Annotated[
    int | None,
    typer.Option(
        min=1, max=1000, help="With --on hil: use this many emulated boards on pseudo-terminals.", show_default=False
    ),
]
Ports = Annotated[
    list[str] | None,
    typer.Option(
        "--port", metavar="PATH", help="Serial port of a board. Can be repeated [default: all].", show_default=False
    ),
]
Overwrite = Annotated[
    bool, typer.Option("--yes", help="Do not ask before overwriting a fleet's board or other firmware.")
]
Desk = Annotated[
    Path | None,
    typer.Option(
        "--boards",
        metavar="FILE",
        help="File that assigns boards to nodes [default: boards.toml, if it exists].",
        show_default=False,
    ),
]
Tracked = Annotated[
    str | None,
    typer.Option(
        "--track", metavar="URI", help="Also log the results to this MLflow server or store.", show_default=False
    ),
]
Jobs = Annotated[
    int | None, typer.Option(min=1, help="Number of parallel processes [default: one per core].", show_default=False)
]
WorkersEngine = Annotated[
    str, typer.Option(metavar="local|ray", help="Run on this machine's cores or on a Ray cluster.")
]
RayAddress = Annotated[
    str | None,
    typer.Option(
        metavar="HOST:PORT", help="Address of the Ray cluster [default: a cluster on this machine].", show_default=False
    ),
]
Json = Annotated[
    bool, typer.Option("--json", help="Print the result as one JSON object, and all other output to standard error.")
]
Verbose = Annotated[bool, typer.Option("--verbose", "-v", help="Print all details, instead of a summary.")]
Figures = Annotated[
    bool,
    typer.Option(
        "--figures",
        help="Also write the score over rounds, bytes, seconds and joules as PDF and SVG, for a paper. This needs the"
        " extra `figures`.",
    ),
]
