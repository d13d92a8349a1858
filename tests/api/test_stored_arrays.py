"""Runs and studies on arrays go on after an upgrade of Python, whose zipfile then writes other headers."""

import io
from contextlib import contextmanager
from pathlib import Path
from zipfile import ZipFile

import numpy as np
import pytest

import gossamer as gs
from gossamer.api.stored_arrays import as_stored
from tests.api.test_run import sections, small


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@contextmanager
def older_python():
    """Let numpy write its files without ZIP64 headers, as it does in Python 3.11.2."""

    def savez(file, **arrays):
        with ZipFile(file, "w") as archive:
            for name, array in arrays.items():
                np.save(member := io.BytesIO(), array)
                archive.writestr(f"{name}.npy", member.getvalue())

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(np, "savez", savez)
        yield


def shifted():
    experiment = sections()
    experiment["data"]["x"][0, 0] += 1
    return experiment


def test_a_run_is_resumed_with_the_same_arrays_and_no_others():
    with older_python():
        small(sections(), out="run")
    stored = Path("run/given/data.npz").read_bytes()
    with pytest.raises(gs.GossamerError, match="was recorded with another data.npz"):
        small(shifted(), out="run", resume=True)
    longer = sections(experiment={"nodes": 3, "rounds": 4})
    resumed, whole = small(longer, out="run", resume=True), small(longer, out="whole")
    assert resumed.rounds == 4 and np.array_equal(resumed.weights(0), whole.weights(0))
    assert Path("run/given/data.npz").read_bytes() == stored != Path("whole/given/data.npz").read_bytes()


@pytest.mark.long
def test_a_study_keeps_its_trials_for_the_same_arrays_and_no_others():
    def trials(experiment):
        head = {"experiment": experiment, "seeds": 1, "references": False}
        gs.study({"study": head, "case": [{"name": "only"}]}, out="study", jobs=1, show=False)
        return len(list(Path("study/trials").glob("*.npz")))

    with older_python():
        assert trials(sections()) == 1
    assert trials(sections()) == 1
    assert trials(shifted()) == 2


def test_a_stored_file_with_a_further_array_or_with_damage_is_not_taken():
    np.savez("new.npz", x=[1, 2])
    np.savez("more.npz", x=[1, 2], node=[0, 1])
    Path("damaged.npz").write_bytes(b"PK")
    content = Path("new.npz").read_bytes()
    assert as_stored(content, map(Path, ["more.npz", "damaged.npz", "missing.npz"])) == content
