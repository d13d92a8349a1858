"""Define [metrics]: what is computed from all nodes' weights at each evaluation (docs/experiments/studies.md)."""

from __future__ import annotations

import hashlib
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, PrivateAttr

from gossamer.experiment._explain import Finding
from gossamer.experiment.editors import IN_FILE
from gossamer.experiment.own_rules import names_rules, split
from gossamer.experiment.section import Section
from gossamer.util.code_copy import CodeCopy

BuiltIn = Literal["consensus_distance", "mean_model", "macro_f1", "local_test"]


def _function(text: str) -> str:
    if not names_rules(text):
        raise ValueError("does not name a function in a file; write FILE.py:FUNCTION")
    return text


class MetricsSection(Section):
    """Extra metrics that are recorded at each evaluation. They do not change what the nodes compute."""

    built_in: tuple[BuiltIn, ...] | None = None
    """The built-in metrics to record."""
    callback: Annotated[str, AfterValidator(_function), IN_FILE] | None = None
    """Your own metric, as `FILE.py:FUNCTION` relative to the experiment file. Its Python runs on this machine."""
    _may_run: bool = PrivateAttr(True)
    _copy: CodeCopy | None = PrivateAttr(None)

    def with_copy(self, copy: CodeCopy) -> MetricsSection:
        """Return the same section, which reads a copy instead of the callback's file."""
        section = self.model_copy()
        section._copy = copy
        return section

    def code(self) -> CodeCopy:
        """Return the copy of the callback's file, or else its present contents without its modules. Raises OSError."""
        copy: CodeCopy | None = (self.__pydantic_private__ or {}).get("_copy")
        return copy or CodeCopy(b"" if self.callback is None else split(self.callback)[0].read_bytes(), ())

    @property
    def on(self) -> bool:
        """Tell whether anything is asked for."""
        return bool(self.built_in or self.callback)

    @property
    def may_run(self) -> bool:
        """Tell whether the callback's file may be run: not if only a run's folder names it."""
        return self._may_run

    def completed(self, folder: Path, may_run: bool) -> tuple[MetricsSection, list[Finding]]:
        """Return the section with the callback's file found from a folder, and what is wrong with it."""
        if self.callback is None:
            return self, []
        file, name = split(self.callback)
        file = (folder / file).resolve()
        section = self.model_copy(update={"callback": f"{file}:{name}"})
        section._may_run = may_run
        if may_run and not file.is_file():
            return section, [
                (("metrics", "callback"), f"there is no file {file}", "the path is relative to the experiment file")
            ]
        return section, []

    def identity(self) -> dict[str, Any]:
        """Return what tells a callback from others: its name and its file's bytes, wherever the file is."""
        if self.callback is None:
            return {}
        name = split(self.callback)[1]
        with suppress(OSError):
            return {"callback": f"{name}, {hashlib.sha256(self.code().content).hexdigest()}"}
        return {"callback": name}
