"""Put what an experiment adds to the firmware into C files, for every build of a node."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from gossamer.errors import RunError
from gossamer.native._compiler import BuildError
from gossamer.spec.constants import CONFIG_WORDS, DEEP_LAYERS_MAX, IMAGE_HEADER_BYTES, LAYERS_MAX
from gossamer.util.cache import cache_folder, cached, forget_unused, make_cache_folder, note_use, reuse

if TYPE_CHECKING:
    from gossamer.job import Job

_LAYERS_AT = IMAGE_HEADER_BYTES + 4 * list(CONFIG_WORDS).index("layers")


def rules_text(job: Job, *, without_drafts: bool = False) -> str | None:
    """Return an experiment's rules as C; None where it has none of its own.

    Raises: RunError if a file changed since, and RulesError for a class that is not translated and not left out.
    Only the simulator leaves out drafts, so without that option, an attack is refused too.
    """
    if not without_drafts:
        job.experiment.faults.refuse_attack()
    if "rules_hash" not in job.config:
        return None
    from gossamer.rules import c_source, rules_hash

    programs = job.experiment.policy.program, job.experiment.schedule.program
    if rules_hash(*programs) != job.config["rules_hash"]:
        names = ", ".join(program.source for program in programs if program is not None)
        raise RunError("changed while the experiment was starting", names, "begin again")
    policy, schedule = (None if without_drafts and one and one.obstacles else one for one in programs)
    return c_source(policy, schedule, marks_lines=True) if policy or schedule else None


def rules_sources(job: Job) -> tuple[Path, ...]:
    """Write the C that an experiment adds to the firmware into the cache, and return the files.

    These are its own rules, and the room for a model of more than LAYERS_MAX layers. Most experiments add nothing.
    """
    return added_sources(rules_text(job), job.experiment.network.layers_room)


def added_sources(text: str | None, room: int) -> tuple[Path, ...]:
    """Return the same for rules as C, and the `layers_room` of a model."""
    return (*([] if text is None else [rules_file(text)]), *([_room_file(room)] if room > LAYERS_MAX else []))


def _room_file(room: int) -> Path:
    """Return a source whose folder gives gs_model.h the header that it looks for, and which checks the room."""
    check = f'#include "gs_model.h"\n_Static_assert(GS_LAYERS_ROOM >= {room}, "the model needs more room");\n'
    files = {"gs_layers_room.c": check.encode(), "gs_layers_room.h": f"#define GS_LAYERS_ROOM {room}u\n".encode()}
    return generated_folder("rules", files) / "gs_layers_room.c"


def room_defines(image: bytes) -> tuple[str, ...]:
    """Return the macros with which a library for this PC has room for the layers of an image."""
    return defines_for(int.from_bytes(image[_LAYERS_AT : _LAYERS_AT + 4], "little"))


def defines_for(layers: int) -> tuple[str, ...]:
    """Return the same for a number of layers."""
    return (f"GS_LAYERS_ROOM={DEEP_LAYERS_MAX}u",) if layers > LAYERS_MAX else ()


def rules_file(text: str) -> Path:
    """Return the file in the cache that has this C. If it is there already, the cache may be read-only."""
    return generated_file("rules.c", text)


def generated_file(name: str, text: str) -> Path:
    """Return a file with this name and text in the cache. If it is there already, the cache may be read-only."""
    # Each file has a folder of its own, because compiling it puts that folder on the include path.
    return generated_folder("rules", {name: text.encode()}) / name


def generated_folder(kind: str, files: Mapping[str, bytes]) -> Path:
    """Return a folder with these files, below the cache's folder `kind`. If they are there, it may be read-only."""
    folder = cache_folder() / kind / hashlib.sha256(b"".join(files.values())).hexdigest()[:24]
    note_use(folder)
    if missing := [name for name in files if not reuse(folder / name)]:
        make_cache_folder(BuildError)
        for name in missing:
            cached(folder / name, partial(Path.write_bytes, data=files[name]), is_shared=False)
        forget_unused(folder)
        forget_unused(folder.parent)
    return folder
