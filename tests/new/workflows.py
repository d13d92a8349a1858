"""Edit a new project in the current folder, and read the commands of its workflow."""

import shlex
import tomllib
from pathlib import Path

import yaml

from gossamer.experiment._dump import dump


def steps_of(job):
    return yaml.safe_load(Path(".github/workflows/ci.yml").read_text())["jobs"][job]["steps"]


def commands(job):
    install, *others = (shlex.split(step["run"].removeprefix("exec ")) for step in steps_of(job) if "run" in step)
    assert install[:3] == ["pip", "install", "-r"] and Path(install[3]).is_file()
    return others


def change(file, old, new):
    text = Path(file).read_text()
    assert old in text
    Path(file).write_text(text.replace(old, new, 1))


def edit_experiment(**tables):
    """Set options, as in `time={"round_every_s": 1}`. None removes a table, and one with a `name` replaces it."""
    file = Path("experiment.toml")
    found = tomllib.loads(file.read_text())
    for name, options in tables.items():
        if options is None:
            del found[name]
        else:
            found[name] = options if "name" in options else found.get(name, {}) | options
    file.write_text(dump(found))
