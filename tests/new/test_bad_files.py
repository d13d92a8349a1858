"""Oversized and malformed files get a message from `gossamer new`, within bounds on memory and time."""

from __future__ import annotations

import gzip
import json
import os
import subprocess
import sys

import cbor2
import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.models.files import bytes as bytes_module
from tests.messages import mentions

CAPPED = """
import resource, sys
resource.setrlimit(resource.RLIMIT_DATA, (600 << 20, 600 << 20))
resource.setrlimit(resource.RLIMIT_CPU, (40, 40))
from gossamer.cli import main
for arguments in sys.argv[1:]:
    assert main(["new", "p", "--from", "arduino", *arguments.split()]) == 2
"""


def export(values, name="x", interval_ms=10):
    return {"payload": {"interval_ms": interval_ms, "sensors": [{"name": name}], "values": values}}


@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux", reason="needs sparse files")
def test_oversized_input_is_refused_under_caps(tmp_path):
    tree = [1.0]
    for _ in range(30):
        tree = [tree, tree]
    (tmp_path / "values.cbor").write_bytes(cbor2.dumps(export(tree), value_sharing=True))
    (tmp_path / "name.cbor").write_bytes(cbor2.dumps(export([1], tree), value_sharing=True))
    for name in "packed.cbor.gz", "packed.csv.gz":
        (tmp_path / name).write_bytes(gzip.compress(b"1,2\n" * (1 << 22)) * 160)
    with (tmp_path / "huge.csv").open("wb") as file:
        file.truncate(5 << 29)
    cases = {"values.cbor": "references", "name.cbor": "references", "packed.cbor.gz": "64 MiB"}
    cases |= dict.fromkeys(["packed.csv.gz", "huge.csv", "huge.csv --as rows", "huge.csv --as events"], "2,147,483,648")
    environment = os.environ | {"OPENBLAS_NUM_THREADS": "1"}
    command = [sys.executable, "-c", CAPPED, *cases]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    for line, (arguments, reason) in zip(done.stderr.splitlines(), cases.items(), strict=True):
        assert arguments.split()[0] in line and reason in line


@pytest.mark.parametrize("pack", [bytes, gzip.compress])
def test_a_file_may_have_exactly_the_limit(pack, tmp_path, monkeypatch):
    monkeypatch.setattr(bytes_module, "BYTES_MAX", 1000)
    (tmp_path / "a").write_bytes(pack(bytes(1000)))
    bytes_module.check_size(tmp_path / "a")
    (tmp_path / "a").write_bytes(pack(bytes(1001)))
    with pytest.raises(RunError, match="1,000 bytes"):
        bytes_module.check_size(tmp_path / "a")


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("on.json", json.dumps(export([10**400]))),
        ("on.json", json.dumps(export([1e300, 0] * 20))),
        ("on.json", json.dumps(export([1, 0] * 20, interval_ms=1e-320))),
        ("info.labels", "[" * 100_000),
    ],
    ids=["integer", "float", "interval", "nested"],
)
def test_a_malformed_export_is_named(name, text, tmp_path, capsys):
    for good in "on.json", "off.json":
        (tmp_path / good).write_text(json.dumps(export([1, 0] * 20)))
    (tmp_path / name).write_text(text)
    assert main(["new", str(tmp_path / "p"), "--from", "arduino", str(tmp_path)]) == 2
    assert mentions(capsys.readouterr().err, name, "export")
