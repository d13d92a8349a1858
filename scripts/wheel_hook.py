"""Let a clone without symbolic links, as git makes on Windows, give the same wheel as any other."""

from __future__ import annotations

import shutil
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class WithoutLinks(BuildHookInterface):
    """Put the top-level folders where `gossamer/` has plain files of their names in place of links."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Include a copy of each folder, without the files that the wheel excludes."""
        root, self._copies = Path(self.root), tempfile.TemporaryDirectory()
        for link in (root / "gossamer").iterdir() if version != "editable" else ():
            if link.is_file() and (root / link.name).is_dir():
                copy = Path(self._copies.name, link.name)
                for path in filter(Path.is_file, (root / link.name).rglob("*")):
                    if self.build_config.include_path(str("gossamer" / path.relative_to(root))):
                        (target := copy / path.relative_to(root / link.name)).parent.mkdir(parents=True, exist_ok=True)
                        shutil.copy(path, target)
                build_data["force_include"][str(copy)] = f"gossamer/{link.name}"
                self.build_config.build_reserved_paths.add(str(link.relative_to(root)))  # leaves the plain file out

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """Remove the copies."""
        self._copies.cleanup()
