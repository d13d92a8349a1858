"""Write the experiments of a study from Python into its folder `given`, and equal samples only once."""

from __future__ import annotations

import json
import shutil
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from gossamer.api.given import Files, Options, as_files
from gossamer.api.private_arrays import ARRAYS_FILE
from gossamer.api.stored_arrays import with_same_arrays
from gossamer.experiment import dump
from gossamer.models.dataset_reader import FEATURES_FILE
from gossamer.util.digests import contents_hash
from gossamer.util.files import write_changed
from gossamer.util.given_form import FORM_FILE


@dataclass(frozen=True)
class Draft:
    """An experiment in a temporary folder, unless it is a file already."""

    files: Files
    path: Path
    contents: dict[str, bytes]

    @classmethod
    def of(cls, experiment: Any, folder: Path, options: Options = None) -> Draft:
        """Write an experiment without functions of the seed, for trials with these `model_options`.

        Raises: GossamerError, OSError.
        """
        files = as_files(experiment, options)
        path = files.write(folder).resolve()
        files.name_outputs(folder)
        return cls(files, path, {file.name: file.read_bytes() for file in folder.glob("*")})


@dataclass(frozen=True)
class Inputs:
    """The folder `given` of a study. That of a private study gets no samples."""

    folder: Path
    is_private: bool

    def write(self, draft: Draft) -> Path:
        """Move an experiment into a folder that is named by its contents, and return its file. Raises OSError."""
        contents = dict(draft.contents)
        if not contents:
            return draft.path
        if (stored := self._stored_samples(contents)) is not None:
            contents[ARRAYS_FILE] = stored.read_bytes()
        folder = self.folder / f"{draft.path.parent.name}-{contents_hash(contents)}"
        if self.is_private:
            write_changed(folder, {name: content for name, content in contents.items() if name != ARRAYS_FILE})
            if "weights.npy" in contents:  # Their path is part of a trial's digest, so it must not be temporary.
                draft.files.sections["model"]["weights"] = str(folder / "weights.npy")
            return draft.files.write(draft.path.parent)
        if stored is not None and not (folder / ARRAYS_FILE).is_file():
            data = {**draft.files.sections["data"], "file": f"../{stored.parent.name}/{ARRAYS_FILE}"}
            contents[draft.path.name] = dump(draft.files.sections | {"data": data}).encode()
            del contents[ARRAYS_FILE]
        write_changed(folder, contents)
        if features := draft.files.features:  # It lies beside the samples, and is in no hash.
            beside = folder if ARRAYS_FILE in contents or stored is None else stored.parent
            write_changed(beside, {FEATURES_FILE: json.dumps(features).encode()})
        shutil.rmtree(draft.path.parent)
        return folder / draft.path.name

    def _stored_samples(self, contents: Mapping[str, bytes]) -> Path | None:
        """Find a file with the same samples, which were given in the same form."""
        if ARRAYS_FILE not in contents:
            return None
        for path in with_same_arrays(contents[ARRAYS_FILE], sorted(self.folder.glob(f"*/{ARRAYS_FILE}"))):
            form = path.with_name(FORM_FILE)
            if (form.read_bytes() if form.is_file() else None) == contents.get(FORM_FILE):
                return path
        return None
