"""Tell whether the user allowed lost nodes, or whether Gossamer only wrote down its default.

`emu.on_loss = "continue"` is the default, and writing it is how a user accepts a run without some nodes. Versions
before 0.8 wrote every default into run folders and clusters' files, this one too. Such a table is recognized by having
all options of that time, and no `clock`. Files now have `on_loss` only if the user wrote it.
"""

from __future__ import annotations

from typing import Any, Final

from gossamer.experiment._sections import EmuSection

_ALWAYS_WRITTEN: Final = {"on_loss", "patience_s", "broker", "shaping", "backend", "machine", "memory_mib", "cpus"}


def forget_written_default(tables: dict[str, Any]) -> None:
    """Remove `emu.on_loss` from a file's tables if an earlier version wrote it there."""
    emu = tables.get("emu")
    if isinstance(emu, dict) and emu.keys() >= _ALWAYS_WRITTEN and "clock" not in emu and emu["on_loss"] == "continue":
        del emu["on_loss"]


def chosen_emu_options(emu: EmuSection) -> dict[str, Any]:
    """Return the options of [emu] that a file must have to mean the same."""
    # Without `patience_s`, a virtual clock derives a shorter limit from the modelled work.
    return emu.model_dump(exclude_none=True, exclude={"on_loss", "patience_s"} - emu.model_fields_set)
