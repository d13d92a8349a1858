"""Epsilon and delta stand beside every score of a private run or study."""

from __future__ import annotations

import csv
import json
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.results import corrections

# Each node has 100 samples. For 50 steps at the rate 0.2 and the noise 2, Opacus 1.6.0 gives this epsilon.
EPSILON = 3.8494
CELL = "3.85 (1e-05)"
EXPERIMENT = """
experiment = { name = "e", seed = 1, nodes = 2, rounds = 10 }
data = { file = "data.npz", test_fraction = 0.2 }
model = { layers = [3, 3] }
train = { batch = 20, local_steps = 5, lr = 0.5 }
policy = { name = "dpsgd" }
topology = { kind = "full" }
"""
GREEK = "".join(map(chr, [*range(0x391, 0x3A2), *range(0x3A3, 0x3CF)]))
STUDY = f"""
study = {{ name = "s", experiment = "e.toml", seeds = 2 }}
case = [{{ name = "{GREEK}" }}, {{ name = "ε ≤ 4", set = {{ "train.dp_noise" = 2.0 }} }}]
"""


@pytest.fixture(autouse=True)
def _folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("dp_accounting")
    monkeypatch.chdir(tmp_path)
    y = np.arange(250) % 3
    np.savez("data.npz", x=np.random.default_rng(0).normal(size=(250, 3)) + 3 * np.eye(3)[y], y=y)
    Path("e.toml").write_text(EXPERIMENT)
    Path("s.toml").write_text(STUDY, "utf-8")


def text_of(path: str) -> str:
    return Path(path).read_text("utf-8")


def test_a_run_states_its_guarantee(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["run", "e.toml", "--set", "train.dp_noise=2.0", "--out", "private", "--references", "--json"]) == 0
    printed = capsys.readouterr()
    found = json.loads(printed.out)
    assert found["epsilon"] == pytest.approx(EPSILON, rel=0.002) and found["delta"] == 1e-5
    assert found["references_private"] is False
    assert "at epsilon 3.85 and delta 1e-05" in printed.err and "nodes alone, not private" in printed.err
    page = text_of("private/report.html")
    assert CELL in page and page.count("nodes alone") == page.count("nodes alone, not private") > 0
    assert main(["run", "e.toml", "--out", "plain", "--references", "--json"]) == 0
    assert "epsilon" not in json.loads(capsys.readouterr().out) and "not private" not in text_of("plain/report.html")


@pytest.mark.long
def test_a_study_states_the_guarantee_of_each_case(capsys: pytest.CaptureFixture[str], monkeypatch) -> None:
    command = ["study", "s.toml", "--out", "out", "--jobs", "1", "--json"]
    assert main(command) == 0
    capsys.readouterr()
    for path in Path("out/trials").glob("*.npz"):  # These become the files of 0.12.0.
        with np.load(path) as arrays:
            older = {name: arrays[name] for name in arrays if name != "guarantee"} | {"reading": 7}
        np.savez(path, **older)
    # The correction of tables would have all of them run again.
    monkeypatch.setattr(corrections, "CORRECTIONS", [one for one in corrections.CORRECTIONS if not one.only_samples])
    for cached in 2, 4:
        assert main(command) == 0
        printed = capsys.readouterr()
        assert f"{cached} of them cached" in printed.err
    cases = {case["case"]: case for case in json.loads(printed.out)["situations"][0]["cases"]}
    assert cases["ε ≤ 4"]["epsilon"] == pytest.approx(EPSILON, rel=0.002) and "epsilon" not in cases[GREEK]
    rows = csv.DictReader(text_of("out/table.csv").splitlines())
    assert [(row["epsilon"][:3], row["delta"]) for row in rows] == [("", "")] * 2 + [("3.8", "1e-05")] * 2
    for text in printed.err, text_of("out/summary.md"), text_of("out/report.html"):
        assert CELL in text and "pooled samples, not private" in text
    table = text_of("out/ranking.tex").partition(r"\begin")[2]
    assert table.isascii() and r"$\varepsilon$ $\leq$ 4" in table and "3.85 ($10^{-5}$)" in table
    assert table.count("not private") == 3 and "lrrrr@" in table
    assert {line.count("&") for line in table.splitlines()} == {0, 4}
    if shutil.which("pdflatex"):
        Path("paper.tex").write_text(r"\documentclass{article}\begin{document}\input{out/ranking}\end{document}")
        subprocess.run(["pdflatex", "-halt-on-error", "paper"], check=True, stdin=subprocess.DEVNULL)
