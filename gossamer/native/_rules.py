"""Put an author's rules into C files, for every build of a node."""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import TYPE_CHECKING

from gossamer.cache import cache_folder, forget_unused, make_cache_folder, reuse
from gossamer.errors import RunError
from gossamer.files import write_whole
from gossamer.native._compiler import BuildError

if TYPE_CHECKING:
    from gossamer.job import Job


def rules_text(job: Job) -> str | None:
    """Return an experiment's rules as C; None where it has none of its own. Raises RunError if a file changed since."""
    if "rules_hash" not in job.config:
        return None
    from gossamer.rules import c_source, rules_hash

    programs = job.experiment.policy.program, job.experiment.schedule.program
    if rules_hash(*programs) != job.config["rules_hash"]:
        names = ", ".join(program.source for program in programs if program is not None)
        raise RunError("changed while the experiment was starting", names, "begin again")
    return c_source(*programs)


def rules_sources(job: Job) -> tuple[Path, ...]:
    """Write an experiment's rules as C into the cache; return the file, or nothing where it has none of its own."""
    text = rules_text(job)
    return () if text is None else (rules_file(text),)


def rules_file(text: str) -> Path:
    """Return the file in the cache that has this C. If it is there already, the cache may be read-only."""
    return generated_file("rules.c", text)


def generated_file(name: str, text: str) -> Path:
    """Return a file with this name and text in the cache. If it is there already, the cache may be read-only."""
    # Each file has a folder of its own, because compiling it puts that folder on the include path.
    folder = cache_folder() / "rules" / hashlib.sha256(text.encode()).hexdigest()[:24]
    path = folder / name
    if not (reuse(folder) and path.exists()):
        make_cache_folder(BuildError)
        folder.mkdir(parents=True, exist_ok=True)
        write_whole(path, text)
        forget_unused(folder.parent)
    return path
