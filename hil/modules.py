"""Ask a board's loader for its flash and PSRAM, and compare them with a profile of `[[boards]]`."""

from __future__ import annotations

from collections.abc import Mapping

from gossamer.errors import RunError
from gossamer.experiment import MIB, Profile
from gossamer.hil.bench import Port


def check_module(port: Port, profile: Profile, facts: Mapping[str, int | None]) -> str:
    """Return the name of a board's module. Raises RunError if it has less than the profile.

    `facts` are `flash_mb` and `psram_mb`, None where the loader cannot tell. The eFuses know only the PSRAM in the
    chip's package, which is where all modules have theirs. So a size that is given without a module may be a separate
    chip, and the board itself checks it when it starts.
    """
    flash_mb, psram_mb = facts["flash_mb"], facts["psram_mb"]
    found = f"N{flash_mb or '?'}" + ("" if psram_mb == 0 else f"R{psram_mb or '?'}")
    may_be_separate = psram_mb == 0 and not (profile.module and Profile.of(profile.module).psram_bytes)
    lacks = []
    if psram_mb is not None and psram_mb * MIB < profile.psram_bytes and not may_be_separate:
        lacks.append(f"{f'{psram_mb} MB of' if psram_mb else 'no'} PSRAM")
    if flash_mb is not None and flash_mb * MIB < profile.flash_bytes:
        lacks.append(f"{flash_mb} MB of flash")
    if lacks:
        mend = f'connect another board, or set module = "{found.lower()}" in [[boards]]'
        raise RunError(f"has {' and '.join(lacks)}, but is declared as {profile}", str(port), mend)
    return found
