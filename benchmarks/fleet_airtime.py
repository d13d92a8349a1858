"""Measure how much encryption adds to the airtime of a periodic network.

Run: python benchmarks/fleet_airtime.py [--seconds 300]

The boards of examples/door run the firmware as in `gossamer fleet try`, with several models and frame sizes. Each frame
that they send over ESP-NOW is priced by the radio's model, including contention and acknowledgements. It is priced
again without the 27 bytes of its encryption, which is the frame that the board's node produced.

With the default `link.mtu_bytes`, a round takes 1.02 to 1.10 times its unencrypted airtime, and 1.03 for the knock
sensor. With 242, each frame needs a second packet, and the factor is 1.41.
"""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

from gossamer.experiment import RadioSection
from gossamer.fleet.trial.trial import TryRequest, open_try
from gossamer.network.channel import Channel
from gossamer.spec.constants import SEAL_BYTES, MessageType

DOOR: Final = Path(__file__).parents[1] / "examples/door"
CASES: Final = (
    (),
    ("model.layers=[51, 2]",),
    ("model.layers=[51, 8, 2]",),
    ("model.layers=[51, 96, 2]",),
    ("policy.name=gist",),
    ("policy.name=gist", "model.layers=[51, 8, 2]"),
    ("policy.frames=independent",),
    ("link.mtu_bytes=215",),
    ("link.mtu_bytes=242",),
)


def airtimes_s(project: Path, overrides: tuple[str, ...], seconds: int) -> tuple[float, float]:
    """Return the airtime of the frames of rounds with and without encryption."""
    channel = Channel.of(RadioSection(kind="esp_now"))
    request = TryRequest(
        file=project / "door.toml",
        overrides=overrides,
        app=project / "main",
        traces=None,
        speed=None,
        seconds=seconds,
        out=project / "run",
        sure=0.8,
    )
    lengths: list[int] = []

    def carry(frame: bytes) -> list[bytes]:
        if frame[1] != MessageType.RESUME:
            lengths.append(len(frame))
        return [frame]

    with open_try(request, lambda text: None) as trying:
        trying.air.fate = carry
        for _ in trying.run(1000 * seconds):
            pass
    return sum(map(channel.turn_s, lengths)), sum(channel.turn_s(length - SEAL_BYTES) for length in lengths)


def main() -> None:
    """Print the ratio for each case."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=300)
    seconds = parser.parse_args().seconds
    with tempfile.TemporaryDirectory() as work:
        project = shutil.copytree(DOOR, Path(work, "door"), ignore=shutil.ignore_patterns("traces", "out", "runs"))
        subprocess.run([sys.executable, "make_traces.py", str(seconds // 60 + 1)], cwd=project, check=True)
        for overrides in CASES:
            encrypted_s, plain_s = airtimes_s(project, overrides, seconds)
            print(f"{encrypted_s / plain_s:.3f} times {plain_s:6.2f} s  {' '.join(overrides) or 'as it is'}")


if __name__ == "__main__":
    main()
