"""Write the node as a library for the Arduino IDE: `python -m gossamer.codegen.arduino FOLDER [EXPERIMENT.toml]`.

The IDE compiles what lies in a library's `src`, with flags that the library cannot choose. So all sources lie there
side by side, and those of the core begin with the flags that their results need. The experiment is for its author's
rules, and for a model of more than 32 layers. Otherwise, one library serves all.
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Final

from gossamer.bundling import flatten_includes
from gossamer.codegen.output import refuse_foreign
from gossamer.errors import GossamerError
from gossamer.experiment import load_experiment
from gossamer.native import FIRMWARE, core_sources, rules_text
from gossamer.spec.constants import LAYERS_MAX

_NODE: Final = FIRMWARE / "port" / "esp_idf" / "components" / "gossamer_node"
_BARE: Final = FIRMWARE / "port" / "bare"
_OWN: Final = FIRMWARE / "port" / "arduino"
_RULES: Final = "src/rules.c"
_FLAGS: Final = '#pragma GCC optimize("O3", "fp-contract=off", "no-math-errno", "no-trapping-math")\n'


def write_library(folder: Path, rules: str | None = None, layers: int = LAYERS_MAX) -> None:
    """Write the library's files into a folder, which is made if it is missing; `rules` are an author's, as C.

    The node gets room for a model of so many `layers`.
    An earlier version of the library is replaced. Raises GossamerError if other files are in the way, and writes none.
    """
    files = _files(rules)
    files["src/gs_layers_room.h"] = f"#define GS_LAYERS_ROOM {layers}u\n".encode()
    is_update = _is_library(folder)
    guarded = {folder / name: data for name, data in files.items() if name == _RULES or not is_update}
    refuse_foreign(guarded, "folder")
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)


def _files(rules: str | None) -> dict[str, bytes]:
    """Return the library's files by their paths within it."""
    own = [_OWN / "library.properties", *sorted((_OWN / "examples").rglob("*.*"))]
    files = {path.relative_to(_OWN).as_posix(): path.read_bytes() for path in own}
    files |= {f"src/{path.name}": _FLAGS.encode() + flatten_includes(path.read_bytes()) for path in core_sources()}
    headers = [path for folder in ("node", "q8") for path in (FIRMWARE / folder).rglob("*.h")]
    others = [*headers, *_NODE.glob("*/*.[ch]"), *_BARE.glob("gs_flash.*"), _BARE / "gs_board.h"]
    files |= {f"src/{path.name}": flatten_includes(path.read_bytes()) for path in others}
    if rules is not None:
        files[_RULES] = (_FLAGS + rules).encode()
        files["src/gs_has_rules.h"] = b"/* There are rules of an author: rules.c. */\n"
    return files


def _is_library(folder: Path) -> bool:
    properties = folder / "library.properties"
    return properties.is_file() and b"name=Gossamer" in properties.read_bytes().splitlines()


def _write_for(experiment: Path, folder: Path) -> None:
    from gossamer.models.modules.obstacles import check_inference
    from gossamer.preparing import prepare

    job = prepare(load_experiment(experiment))
    check_inference(job.experiment)
    write_library(folder, rules_text(job), job.experiment.network.layers_room)


def main(words: list[str]) -> int:
    """Do what the command line says; return the exit code."""
    if not 1 <= len(words) <= 2 or words[0].startswith("-"):
        usage = "python -m gossamer.codegen.arduino FOLDER [EXPERIMENT.toml]   (such as ~/Arduino/libraries/Gossamer)"
        print(f"usage: {usage}", file=sys.stderr)
        return 2
    try:
        if len(words) == 2:
            _write_for(Path(words[1]), Path(words[0]))
        else:
            write_library(Path(words[0]))
    except GossamerError as error:
        print(error, file=sys.stderr)
        return 2
    except OSError as error:
        print(f"{error.filename}: {error.strerror}; name a folder that can be written", file=sys.stderr)
        return 2
    print(words[0])
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
