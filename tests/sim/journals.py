"""Run free nodes in real time, and edit their journals."""

from pathlib import Path

from gossamer.cli import main
from gossamer.record import read_run

EXAMPLES = Path(__file__).parents[2] / "examples"
BAD_LINKS = ["link.corruption=0.1", "link.duplication=0.1", "link.overtaking=0.1"]
FAST_LINKS = ["link.delay_ms=0.0", "link.jitter_ms=0.0", "link.bandwidth_kbps=[50000,50000]"]


def run_free(folder, *sets):
    options = [word for text in ("experiment.nodes=6", *FAST_LINKS, *sets) for word in ("--set", text)]
    assert main(["run", str(EXAMPLES / "digits_free.toml"), "--on", "host", "--out", str(folder), *options]) == 0
    assert read_run(folder).columns["messages_merged"].sum() > 0
    return folder


def change_lines(path, how):
    path.write_text("".join(how(path.read_text().splitlines(keepends=True))))
