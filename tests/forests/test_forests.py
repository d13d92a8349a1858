"""Forests in C predict what the library that trained them does."""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import joblib
import numpy as np
import pytest
from sklearn import datasets, ensemble, tree
from sklearn.decomposition import PCA
from sklearn.dummy import DummyClassifier
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import MinMaxScaler, RobustScaler, StandardScaler

from gossamer.cli import main
from gossamer.codegen.forests import check
from gossamer.codegen.forests.branches import can_branch
from gossamer.codegen.forests.export import compile_source, export_forest
from gossamer.codegen.forests.files import holds_trees
from gossamer.codegen.forests.layout import BYTES, HALVES, WIDE, Format
from gossamer.codegen.forests.plan_page import forest_page
from gossamer.codegen.forests.program import ForestProgram, ForestSettings, Layout
from gossamer.codegen.forests.read import open_source
from gossamer.codegen.forests.splits import Input
from gossamer.codegen.program import Target
from gossamer.errors import GossamerError

SAMPLES = Path(__file__).parent / "samples"
DIGITS = datasets.load_digits(return_X_y=True)
CELLS = datasets.load_breast_cancer(return_X_y=True)
PATIENTS = datasets.load_diabetes(return_X_y=True)


def compiled(model: Any, **settings: Any) -> ForestProgram:
    return compile_source(open_source(model), ForestSettings(**settings))


def outcome(model: Any, x: np.ndarray, **settings: Any) -> tuple[bool, tuple[str, ...]]:
    """Compare a model on samples and on the thresholds themselves, in every layout that suits its size."""
    program = compiled(model, layout=Layout.TABLE, **settings)
    programs = [program]
    if sum(tree.splits for tree in program.forest.trees) < 2000 and can_branch(program.splits):
        programs.append(compiled(model, layout=Layout.CODE, **settings))
    if max(tree.depth for tree in program.forest.trees) <= 6:
        programs.append(compiled(model, layout=Layout.INDEX, **settings))
    if (auto := compiled(model, **settings)).mixed:
        programs.append(auto)
    library = check.find_library(open_source(model))
    drawn = check.draw_features(program, 300)
    x = np.concatenate([x.astype(drawn.dtype), drawn])
    answers = check.ask(library, x, "x")
    found = [check.check_forest(program, answers, x) for program in programs]
    return all(one.equal for one in found), tuple(line for one in found for line in one.lines)


ESTIMATORS = {
    "one tree": (tree.DecisionTreeClassifier(random_state=0), CELLS),
    "a tree of one leaf": (tree.DecisionTreeClassifier(max_depth=1, min_samples_leaf=0.6), CELLS),
    "two classes": (ensemble.RandomForestClassifier(30, max_depth=6, random_state=0), CELLS),
    "ten classes": (ensemble.RandomForestClassifier(12, max_depth=5, random_state=0), DIGITS),
    "weighted": (ensemble.RandomForestClassifier(12, max_depth=5, class_weight="balanced", random_state=0), CELLS),
    "wide": (ensemble.ExtraTreesClassifier(12, random_state=0), DIGITS),
    "numbers": (ensemble.RandomForestRegressor(12, random_state=0), PATIENTS),
    "boosted": (ensemble.GradientBoostingClassifier(n_estimators=12, random_state=0), CELLS),
    "boosted, ten classes": (ensemble.GradientBoostingClassifier(n_estimators=3, random_state=0), DIGITS),
    "boosted numbers": (ensemble.GradientBoostingRegressor(n_estimators=12, random_state=0), PATIENTS),
    "histograms": (ensemble.HistGradientBoostingClassifier(max_iter=12, random_state=0), CELLS),
    "histograms, counts": (ensemble.HistGradientBoostingRegressor(loss="poisson", max_iter=12), PATIENTS),
}


@pytest.mark.long
@pytest.mark.slow(after=4)
@pytest.mark.parametrize("name", ESTIMATORS)
def test_scikit_learn(name: str) -> None:
    model, (x, y) = ESTIMATORS[name]
    equal, lines = outcome(model.fit(x, y), x)
    assert equal, lines


@pytest.mark.slow(after=2)
@pytest.mark.long
@pytest.mark.parametrize(
    "scaler", [StandardScaler(copy=False), MinMaxScaler((-3, 5)), RobustScaler(), "passthrough", None], ids=str
)
def test_scalers_are_taken_over(scaler: Any) -> None:
    """Samples on the moved thresholds and right behind them go where the scaler and the trees send them."""
    x, y = CELLS
    forest = ensemble.RandomForestClassifier(10, max_depth=5, random_state=0)
    equal, lines = outcome(make_pipeline(scaler, forest).fit(x.copy(), y), x)
    assert equal, lines


@pytest.mark.parametrize(("classes", "depth", "layout"), [(10, 8, "auto"), (10, 3, "code"), (3, 4, "table")])
def test_small_forests(classes: int, depth: int, layout: str) -> None:
    x, y = DIGITS[0], DIGITS[1] % classes
    model = ensemble.RandomForestClassifier(3, max_depth=depth, random_state=0).fit(x[:400], y[:400])
    ours, theirs = check.run_forest(compiled(model, layout=layout), x), model.predict_proba(x)
    assert np.abs(ours.numbers - theirs).max() < 3e-7
    assert (theirs.max(axis=1) - theirs[np.arange(len(x)), ours.classes]).max() < 1e-7


@pytest.mark.long
def test_missing_values() -> None:
    x, y = CELLS
    x = np.where(np.random.default_rng(0).random(x.shape) < 0.2, np.nan, x)
    histograms = ensemble.HistGradientBoostingClassifier(max_iter=5)
    for model in (ensemble.RandomForestClassifier(10, max_depth=6, random_state=0), histograms):
        equal, lines = outcome(model.fit(x, y), x)
        assert equal, lines


@pytest.mark.slow(after=1)
@pytest.mark.long
@pytest.mark.parametrize("input_", [Input.INT8, Input.UINT8, Input.INT16])
def test_whole_numbers(input_: Input) -> None:
    x, y = DIGITS
    shift = {Input.INT8: -20, Input.UINT8: 0, Input.INT16: -900}[input_]
    scale = 70 if input_ is Input.INT16 else 1
    x = x * scale + shift
    equal, lines = outcome(ensemble.RandomForestClassifier(20, max_depth=9, random_state=1).fit(x, y), x, input=input_)
    assert equal, lines


@pytest.mark.long
def test_every_format_of_nodes_is_met() -> None:
    x, y = DIGITS
    many = np.tile(x, 5)  # more features than a byte counts
    few = ensemble.RandomForestClassifier(5, max_depth=4, random_state=0).fit(x, y)
    line = np.arange(2000.0)[:, None] ** 1.5
    fine = ensemble.RandomForestRegressor(2, random_state=0).fit(line, np.sin(line[:, 0]))
    wide = ensemble.ExtraTreesClassifier(10, random_state=0).fit(many, y)
    laid = [compiled(model, layout=Layout.TABLE).laid for model in (few, fine, wide)]
    assert [one and one.format for one in laid] == [BYTES, HALVES, WIDE]
    assert outcome(wide, many)[0]
    assert outcome(wide, many, input=Input.UINT8)[0]
    assert outcome(fine, line)[0]
    deep = ensemble.RandomForestClassifier(3, random_state=0).fit(x, y)
    far = compiled(deep, layout=Layout.TABLE).laid
    assert far and far.far


@pytest.mark.slow(after=1)
@pytest.mark.long
@pytest.mark.parametrize(
    ("input_", "scale", "copies", "format_"),
    [
        (Input.INT8, -7, 1, BYTES),
        (Input.INT16, -900, 1, HALVES),
        (Input.UINT8, 15, 5, WIDE),
        (Input.FLOAT32, 1, 1, BYTES),
    ],
)
def test_rare_paths_are_a_table(input_: Input, scale: int, copies: int, format_: Format) -> None:
    x, y = np.tile(DIGITS[0], copies) * scale, DIGITS[1]
    model = ensemble.RandomForestClassifier(8, max_depth=9, random_state=0).fit(x[::2], y[::2])
    program = compiled(model, input=input_)
    assert program.mixed and any(program.mixed.exits) and program.mixed.laid.format == format_
    assert "Rare paths are nodes" in forest_page(program)
    equal, lines = outcome(model, x, input=input_)
    assert equal, lines


@pytest.mark.slow(after=1)
@pytest.mark.long
@pytest.mark.parametrize("layout", [Layout.TABLE, Layout.CODE])
def test_rounded_shares_change_nothing(layout: Layout) -> None:
    """Trees that learned noise leave leads narrower than the rounding, which the exact shares must settle."""
    draw = np.random.default_rng(3)
    x, y = draw.integers(0, 99, (20_000, 8)), draw.integers(0, 9, 1500)
    model = ensemble.RandomForestClassifier(6, max_depth=4, random_state=0).fit(x[:1500], y)
    shares = np.sort(model.predict_proba(x))
    lead = shares[:, -1] - shares[:, -2]
    assert (lead < 1e-4).sum() > 10 and lead.min() > 1e-7
    program = compiled(model, input=Input.UINT8, layout=layout)
    assert program.coarse and program.has_tally == (layout is Layout.CODE)
    ours = check.run_forest(program, x)
    assert np.array_equal(ours.classes, model.predict(x))
    assert np.array_equal(ours.numbers, check.run_forest(replace(program, coarse=None), x).numbers)


@pytest.mark.long
def test_weighted_shares_stay_long() -> None:
    x, y = DIGITS
    weights = np.random.default_rng(0).random(len(x))
    model = ensemble.ExtraTreesClassifier(5, max_depth=4, random_state=0).fit(x, y, weights)
    assert compiled(model).coarse is None
    equal, lines = outcome(model, x)
    assert equal, lines


@pytest.mark.long
def test_a_limit_of_flash_leaves_the_code_out() -> None:
    model = ensemble.RandomForestClassifier(6, random_state=0).fit(*DIGITS)
    assert compiled(model).mixed and compiled(model, flash_limit_bytes=10_000).laid
    small = SAMPLES / "xgboost_three.json"
    assert not compiled(small).laid and compiled(small, flash_limit_bytes=compiled(small).code_bytes - 1).laid


def test_settings_may_be_text() -> None:
    assert compiled(SAMPLES / "xgboost_three.json", input="int8", layout="index", target="esp32s3").index
    with pytest.raises(GossamerError, match="no target 'esp32'"):
        ForestSettings(target="esp32")


def test_another_missing_value_is_refused() -> None:
    x, y = DIGITS[0], DIGITS[1] % 2
    model = pytest.importorskip("xgboost").XGBClassifier(n_estimators=5, missing=0, n_jobs=1).fit(x, y)
    with pytest.raises(GossamerError, match="takes 0 for a missing value"):
        compiled(model)
    theirs, advised = model.predict_proba(x), compiled(model.set_params(missing=np.nan))
    assert np.allclose(check.run_forest(advised, np.where(x == 0, np.nan, x)).numbers, theirs, atol=1e-6)


@pytest.mark.long(after=2)
@pytest.mark.parametrize("path", sorted(SAMPLES.glob("*.npz")), ids=lambda path: path.stem)
def test_files_of_other_libraries(path: Path) -> None:
    """Their predictions lie beside the files (make_samples.py), so neither library is needed."""
    known = np.load(path)
    ours = check.run_forest(compiled(path.with_suffix("")), known["x"])
    if ours.classes is None:
        assert np.allclose(ours.numbers, known["predicted"], rtol=1e-6, atol=1e-6)
    else:
        assert np.array_equal(ours.classes, known["predicted"])
        assert np.allclose(ours.numbers, known["shares"], rtol=0, atol=1e-6)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    "name", ["xgboost_binary.json", "xgboost_three.json", "lightgbm_binary.txt", "lightgbm_numbers.txt"]
)
def test_check_asks_the_other_libraries(name: str) -> None:
    pytest.importorskip(name.partition("_")[0])
    equal, lines = outcome(SAMPLES / name, np.load(SAMPLES / f"{name}.npz")["x"])
    assert equal, lines


@pytest.mark.long
def test_estimators_of_other_libraries() -> None:
    """One that looked for its best round stops there, as its own predict() does."""
    xgboost, lightgbm = pytest.importorskip("xgboost"), pytest.importorskip("lightgbm")
    x, y = CELLS
    given = {"eval_set": [(x[::2], y[::2])]}
    early = xgboost.XGBClassifier(n_estimators=60, early_stopping_rounds=2, learning_rate=1, n_jobs=1)
    early.fit(x[1::2], y[1::2], **given, verbose=False)
    assert early.best_iteration + 1 < len(early.get_booster().get_dump())
    named = lightgbm.LGBMClassifier(n_estimators=9, n_jobs=1, verbose=-1).fit(x, np.where(y, "ill", "well"))
    for model in (early, named):
        equal, lines = outcome(model, x)
        assert equal, lines


def test_check_finds_a_wrong_leaf() -> None:
    x, y = CELLS
    model = ensemble.RandomForestClassifier(5, max_depth=4, random_state=0).fit(x, y)
    program = compiled(model)
    program.sums.values[:] = -program.sums.values
    answers = check.ask(check.find_library(open_source(model)), x, "x")
    found = check.check_forest(program, answers, x)
    assert not found.equal and "classes differ; sample 0 is class" in found.lines[0]


@pytest.mark.long
def test_ties_are_told() -> None:
    """Two trees that disagree: which class the library takes is its rounding's choice."""
    x, y = CELLS
    program = compiled(ensemble.RandomForestClassifier(2, random_state=0).fit(x, y))
    ours = check.run_forest(program, x)
    assert ours.classes is not None
    ties = ours.numbers[:, 0] == 0.5
    assert 0 < ties.sum() < 50
    found = check.check_forest(program, check.Answers(ours.numbers, np.where(ties, 1, ours.classes)), x)
    assert found.equal and f"equal but for {ties.sum()} ties" in found.lines[0]


def counted_votes(model: Any, x: np.ndarray) -> np.ndarray:
    return np.array(
        [np.bincount(row, minlength=model.n_classes_) for row in np.array([one.predict(x) for one in model], int).T]
    )


@pytest.mark.slow(after=4)
@pytest.mark.long
@pytest.mark.parametrize("layout", [Layout.AUTO, Layout.TABLE, Layout.CODE, Layout.INDEX])
@pytest.mark.parametrize("classes", [2, 10])
def test_one_vote_a_tree(classes: int, layout: Layout) -> None:
    """Equal shares of a leaf, and equal counts of votes, go to the first class."""
    x, y = DIGITS[0], DIGITS[1] % classes
    model = ensemble.RandomForestClassifier(6, max_depth=4, min_samples_leaf=2, random_state=0).fit(x[:300], y[:300])
    counts, ours = counted_votes(model, x), check.run_forest(compiled(model, layout=layout, votes=True), x)
    assert (np.sort(counts)[:, -1] == np.sort(counts)[:, -2]).any()
    assert np.array_equal(ours.classes, counts.argmax(axis=1)) and np.allclose(ours.numbers, counts / 6, atol=1e-6)


def test_a_leaf_of_equal_shares_votes_for_the_first() -> None:
    model = tree.DecisionTreeClassifier().fit([[0], [0], [1]], [0, 1, 1])
    assert check.run_forest(compiled(model, votes=True), np.c_[[0, 1]]).numbers.tolist() == [[1, 0], [0, 1]]


@pytest.mark.long
def test_check_of_votes_excuses_no_tie() -> None:
    x, y = CELLS
    model = make_pipeline(StandardScaler(), ensemble.ExtraTreesClassifier(2, max_depth=3, random_state=0))
    program = compiled(model.fit(x, np.where(y, "ill", "well")), votes=True)
    theirs = check.ask(check.find_library(open_source(model), votes=True), x, "x")
    assert check.check_forest(program, theirs, x).equal
    assert not check.check_forest(compiled(model), theirs, x).equal
    other = replace(theirs, classes=np.where(theirs.numbers[:, 0] == 0.5, 1, theirs.classes))
    assert not check.check_forest(program, other, x).equal


def test_names_of_classes(tmp_path: Path) -> None:
    x, y = datasets.load_iris(return_X_y=True)
    names = np.array(['se"tosa', "versicolor", "virgínica"])[y]
    export_forest(tree.DecisionTreeClassifier().fit(x, names), tmp_path, ForestSettings("iris"))
    source = (tmp_path / "iris.c").read_text()
    assert 'iris_labels[3] = {"se\\042tosa", "versicolor", "virg\\303\\255nica"};' in source


@pytest.mark.slow
def test_compiles_without_warnings(tmp_path: Path) -> None:
    compilers = ["gcc", "clang"] if shutil.which("clang") else ["gcc"]
    strict = "-Wall -Wextra -Wconversion -Wshadow -Wpedantic -Werror -O1".split()
    for number, (name, input_, layout) in enumerate(
        (
            ("two classes", Input.INT16, Layout.CODE),
            ("ten classes", Input.FLOAT32, Layout.TABLE),
            ("ten classes", Input.FLOAT32, Layout.CODE),
            ("two classes", Input.FLOAT32, Layout.AUTO),
            ("wide", Input.INT8, Layout.AUTO),
            ("boosted, ten classes", Input.INT8, Layout.TABLE),
            ("histograms, counts", Input.FLOAT32, Layout.TABLE),
            ("one tree", Input.FLOAT32, Layout.CODE),
            ("boosted", Input.INT16, Layout.INDEX),
        )
    ):
        model, (x, y) = ESTIMATORS[name]
        export_forest(model.fit(x, y), tmp_path, ForestSettings(f"m{number}", input_, None, layout, Target.ESP32S3))
        for compiler in compilers:
            subprocess.run([compiler, "-std=c11", *strict, "-c", f"m{number}.c", "-o", "m.o"], cwd=tmp_path, check=True)
    (tmp_path / "use.cpp").write_text('#include "m0.h"\nint main() { return 0; }\n')
    subprocess.run(["g++", "-std=c++11", *strict, "-c", "use.cpp", "-o", "m.o"], cwd=tmp_path, check=True)


# --- the command line -------------------------------------------------------------------------------------------------


@pytest.fixture
def forest(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    x, y = DIGITS
    joblib.dump(ensemble.RandomForestClassifier(10, max_depth=5, random_state=0).fit(x, y), "forest.joblib")
    np.savez("digits.npz", x=x, y=y)
    return tmp_path / "forest.joblib"


@pytest.mark.long
def test_command(forest: Path, capsys: pytest.CaptureFixture[str]) -> None:
    words = ["codegen", str(forest), "-o", "out", "--name", "digits", "--input", "uint8", "--plan", "plan.html"]
    assert main([*words, "--check"]) == 0
    said = capsys.readouterr().out
    assert "code" in said and "100 samples: classes equal" in said
    words += ["--layout", "table"]
    assert main([*words, "--check", "digits.npz"]) == 0
    said = capsys.readouterr().out
    assert "1,797 samples: classes equal" in said and "blocks" in said
    assert sorted(path.name for path in Path("out").iterdir()) == ["digits.c", "digits.h"]
    assert "Trees, and the blocks of 32 bytes" in Path("plan.html").read_text()


@pytest.mark.long
def test_command_with_votes(forest: Path, capsys: pytest.CaptureFixture[str]) -> None:
    model, x = joblib.load(forest), DIGITS[0]
    changed = (counted_votes(model, x).argmax(axis=1) != model.predict(x)).sum()
    assert changed and main(["codegen", str(forest), "--votes", "--check", "digits.npz"]) == 0
    assert f"\n{changed} of them get another class" in capsys.readouterr().out
    assert "--votes" in Path("generated/model.h").read_text()


@pytest.mark.long
def test_votes_of_other_models_are_refused(forest: Path, capsys: pytest.CaptureFixture[str]) -> None:
    numbers = save(ensemble.RandomForestRegressor(2).fit(*PATIENTS))()
    for model in numbers, str(SAMPLES / "xgboost_three.json"), "a.tflite":
        assert main(["codegen", model, "--votes", "--check"]) == 2
        assert ("--votes: does not apply" if model == "a.tflite" else "leave out --votes") in capsys.readouterr().err
    assert not Path("generated").exists()


@pytest.mark.long
@pytest.mark.parametrize("name", ["forest.joblib.gz", "forest.pkl.xz"])
def test_compressed_pickles(name: str, forest: Path) -> None:
    joblib.dump(joblib.load(forest), name)
    assert main(["codegen", name]) == 0


@pytest.mark.long(after=2)
@pytest.mark.parametrize("name", ["a.model", "a.bin", "a", "a.txt", "a.json"])
@pytest.mark.parametrize("sample", ["xgboost_dart.ubj", "xgboost_binary.json", "lightgbm_binary.txt"])
def test_content_tells_the_library(sample: str, name: str, tmp_path: Path) -> None:
    (tmp_path / name).write_bytes((SAMPLES / sample).read_bytes())
    assert main(["codegen", str(tmp_path / name), "-o", str(tmp_path)]) == 0
    assert sample.partition("_")[0] in (tmp_path / "model.h").read_text().lower()


@pytest.mark.parametrize("name", ["a.model", "a.bin"])
def test_a_tflite_model_may_have_such_a_name(name: str, tmp_path: Path) -> None:
    (tmp_path / name).write_bytes(b"\x80\x04\0\0TFL3")
    assert not holds_trees(tmp_path / name)


@pytest.mark.long
@pytest.mark.parametrize(("x", "lost"), [([0, 1, 2, 3], 0), ([0.1, 0.2, 0.3, 0.4], 2), ([0, 100, 200, 300], 2)])
def test_other_numbers_are_warned_of(x: list, lost: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    joblib.dump(tree.DecisionTreeClassifier().fit(np.c_[x], range(4)), tmp_path / "tree.joblib")
    assert main(["codegen", str(tmp_path / "tree.joblib"), "-o", str(tmp_path), "--input", "int8"]) == 0
    said = capsys.readouterr().err
    assert f"no int8 sample can reach {lost} of its leaves" in said if lost else not said


def test_the_chip_gets_an_index_where_it_pays() -> None:
    x, y = DIGITS[0][:, 26:30], DIGITS[1] % 2
    shallow = ensemble.GradientBoostingClassifier(max_depth=2, random_state=0).fit(x, y)
    wide = ensemble.GradientBoostingClassifier(n_estimators=20, max_depth=4, random_state=0).fit(DIGITS[0], y)
    chip = {"input": Input.UINT8, "target": Target.ESP32S3}
    assert "The index has" in forest_page(compiled(shallow, **chip))
    assert not compiled(shallow, input=Input.UINT8).index and not compiled(wide, **chip).index
    assert not compiled(shallow, flash_limit_bytes=100, **chip).index


def test_an_index_takes_255_thresholds_a_feature() -> None:
    x = np.c_[np.arange(257.0)]
    program = compiled(tree.DecisionTreeRegressor().fit(x[1:], x[1:, 0]), layout=Layout.INDEX)
    assert check.run_forest(program, x[1:]).numbers.tolist() == list(range(1, 257))
    with pytest.raises(GossamerError, match="256 different thresholds"):
        compiled(tree.DecisionTreeRegressor().fit(x, x[:, 0]), layout=Layout.INDEX)


def save(model: Any) -> Callable[[], str]:
    def write() -> str:
        joblib.dump(model, "bad.joblib")
        return "bad.joblib"

    return write


def torn(name: str, share: float = 0.7) -> Callable[[], str]:
    def write() -> str:
        data = (SAMPLES / name).read_bytes()
        Path(name).write_bytes(data[: int(len(data) * share)])
        return name

    return write


def older() -> str:
    data = Path("forest.joblib").read_bytes()
    import sklearn

    version = sklearn.__version__.encode()
    Path("older.joblib").write_bytes(data.replace(version, b"0" * len(version)))
    return "older.joblib"


def text(name: str, content: str) -> Callable[[], str]:
    def write() -> str:
        Path(name).write_text(content)
        return name

    return write


REFUSED = {
    "a pipeline": (
        save(make_pipeline(PCA(2), tree.DecisionTreeClassifier()).fit(*CELLS)),
        "PCA is not supported before",
    ),
    "not fitted": (save(ensemble.RandomForestClassifier()), "not fitted"),
    "a scaler that is not fitted": (
        save(make_pipeline(StandardScaler(), tree.DecisionTreeClassifier().fit(*CELLS))),
        "fit the whole pipeline",
    ),
    "a random beginning": (
        save(
            ensemble.GradientBoostingClassifier(n_estimators=1, init=DummyClassifier(strategy="stratified")).fit(*CELLS)
        ),
        "without init",
    ),
    "a dict": (save({"model": tree.DecisionTreeClassifier()}), "save the estimator alone"),
    "one class": (save(tree.DecisionTreeClassifier().fit(CELLS[0], np.zeros(569, int))), "only one class"),
    "no trees": (save(StandardScaler()), "this is a StandardScaler"),
    "another version": (older, "saved it, but"),
    "a torn pickle": (
        lambda: Path("t.joblib").write_bytes(Path("forest.joblib").read_bytes()[:5000]) and "t.joblib",
        "cannot be loaded",
    ),
    "torn XGBoost": (torn("xgboost_binary.json"), "not a complete JSON file"),
    "torn LightGBM": (torn("lightgbm_binary.txt", 0.3), "ends before"),
    "a lost digit": (
        text("a.txt", (SAMPLES / "lightgbm_three.txt").read_text().replace("leaf_value=0.", "leaf_value=0", 1)),
        "not as long as tree_sizes says",
    ),
    "features without end": (
        text("a.json", (SAMPLES / "xgboost_binary.json").read_text().replace('feature":"5', 'feature":"5000000000')),
        "5,000,000,000 features",
    ),
    "other JSON": (text("a.json", "[1, 2]"), "neither an XGBoost nor"),
    "other text": (text("a.txt", "hello"), "a LightGBM model"),
    "torn binary XGBoost": (torn("xgboost_dart.ubj"), "binary format (it ends too soon)"),
    "lists without end": (text("a.json", '{"a":' + "[" * 100_000), "not a complete JSON file"),
    "the format of old XGBoost": (text("a.model", "binf"), "before 2.1 as 'model.json'"),
    "a dump of LightGBM": (text("a.json", '{"name": "tree", "tree_info": []}'), "LightGBM's dump_model"),
    "a pickle that passes for data": (lambda: str(Path("forest.joblib").rename("a.bin")), "end in .joblib"),
    "no such file": (lambda: "none.joblib", "no such file"),
}


@pytest.mark.long(after=1)
@pytest.mark.parametrize("name", REFUSED)
def test_refusals(name: str, forest: Path, capsys: pytest.CaptureFixture[str]) -> None:
    write, words = REFUSED[name]
    assert main(["codegen", write(), "-o", "out"]) == 2
    said = capsys.readouterr().err
    assert words in said and said.count("\n") == 1
    assert not Path("out").exists()


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("options", "words"),
    [
        (["--weights", "4"], "--weights: does not apply"),
        (["--flash-limit", "1k"], "the limit is 1,024"),
        (["--input", "int8", "--check", "large.npz"], "int8 cannot hold"),
        (["--check", "few.npz"], "takes 64 numbers"),
        (["--check", "bare.npy"], "is not an .npz"),
        (["digits.npz"], "add --check"),
        (["--check", "infinite.npz"], "infinite.npz: the library refuses these samples"),
        (["--name", "printf("], "is not a valid prefix for C functions"),
    ],
)
def test_refused_options(options: list[str], words: str, forest: Path, capsys: pytest.CaptureFixture[str]) -> None:
    np.savez("large.npz", x=DIGITS[0] * 100)
    np.save("bare.npy", DIGITS[0])
    np.savez("few.npz", x=DIGITS[0][:, :5])
    np.savez("infinite.npz", x=np.full((2, 64), np.inf))
    assert main(["codegen", str(forest), "-o", "out", *options]) == 2
    assert words in capsys.readouterr().err
    assert not Path("out").exists()


def test_what_the_chip_cannot_check_is_not_written(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    joblib.dump(ensemble.HistGradientBoostingRegressor(loss="poisson", max_iter=2).fit(*PATIENTS), tmp_path / "a.pkl")
    assert (
        main(["codegen", str(tmp_path / "a.pkl"), "-o", str(tmp_path / "out"), "--target", "esp32s3", "--check"]) == 2
    )
    assert "needs expf" in capsys.readouterr().err and not (tmp_path / "out").exists()


def test_damaged_files_are_refused_in_a_line(tmp_path: Path) -> None:
    draw = np.random.default_rng(8)
    refused = 0
    for path in sorted(path for path in SAMPLES.iterdir() if path.suffix != ".npz"):
        for _ in range(12):
            data = bytearray(path.read_bytes())
            for place in draw.integers(0, len(data), 3):
                data[place : place + int(draw.integers(0, 9))] = draw.choice([b"-1", b"1e999", b"0", b"9", b"]", b""])
            (tmp_path / path.name).write_bytes(data)
            try:
                compiled(tmp_path / path.name, layout=Layout.TABLE)
            except GossamerError as error:
                assert "\n" not in str(error)
                refused += 1
    assert refused > 20


@pytest.mark.long
def test_reading_other_files_needs_no_library() -> None:
    script = (
        "import sys\nsys.modules.update(xgboost=None, lightgbm=None)\nfrom gossamer.codegen.forests.read import *\n"
        f"print(len(read_forest(open_source({str(SAMPLES / 'xgboost_three.json')!r})).trees))"
    )
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert done.stdout == "36\n"


@pytest.mark.long
def test_small_shares_of_many_trees_do_not_overflow() -> None:
    """All votes together are several times the greatest sum of one class."""
    draw = np.random.default_rng(1)
    x, y = draw.integers(0, 99, (900, 4)), draw.integers(0, 8, 900)
    model = ensemble.ExtraTreesClassifier(33, max_depth=2, min_samples_leaf=150, random_state=0)
    equal, lines = outcome(model.fit(x, y, draw.random(900)), x)
    assert equal, lines
