"""Models of XGBoost and LightGBM, saved as people save them, become C that predicts as the library does."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import joblib
import numpy as np
import pytest
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

from gossamer.cli import main
from gossamer.codegen.forests.check import run_forest
from gossamer.errors import GossamerError
from tests.forests.make_samples import features
from tests.forests.test_forests import SAMPLES, compiled

X = np.nan_to_num(features(np.random.default_rng(0)))
Y = (X[:, 0] * X[:, 1] + X[:, 2] > 0).astype(int)


def estimator(name: str, **options: Any) -> Any:
    library = pytest.importorskip("xgboost" if name.startswith("XGB") else "lightgbm")
    quiet = {} if name.startswith("XGB") else {"verbose": -1}
    return getattr(library, name)(**{"n_estimators": 5, "max_depth": 3, "n_jobs": 1} | quiet | options)


def test_lightgbm_takes_the_least_numbers_for_zero() -> None:
    x = np.float32([-1, 0, 1]).repeat(30)[:, None]
    model = estimator("LGBMRegressor").fit(x, x[:, 0])
    x = np.float32([[-1.1e-35], [-1e-35], [0], [1e-35], [1.1e-35]])
    assert np.allclose(run_forest(compiled(model), x).numbers, model.predict(x), atol=1e-6)


def checked(path: Path) -> int:
    return main(["codegen", str(path), "-o", str(path.parent / "out"), "--check"])


@pytest.mark.long(after=1)
@pytest.mark.filterwarnings("ignore:.*UBJSON")
@pytest.mark.parametrize("name", ["a.ubj", "a.model", "a.json", "a.joblib"])
def test_a_booster_of_xgboost_with_names_of_features(name: str, tmp_path: Path) -> None:
    booster = estimator("XGBClassifier").fit(X, Y).get_booster()
    booster.feature_names = ["a b", "°C", "c", "d", "e"]
    joblib.dump(booster, tmp_path / name) if name == "a.joblib" else booster.save_model(tmp_path / name)
    assert checked(tmp_path / name) == 0


def test_a_binary_file_stops_at_the_best_round(tmp_path: Path) -> None:
    model = estimator("XGBClassifier", n_estimators=60, early_stopping_rounds=3, learning_rate=1)
    model.fit(X[::2], Y[::2], eval_set=[(X[1::2], Y[1::2])], verbose=False).save_model(tmp_path / "a.ubj")
    assert model.best_iteration + 1 < model.get_booster().num_boosted_rounds()
    assert np.allclose(run_forest(compiled(tmp_path / "a.ubj"), X).numbers, model.predict_proba(X), atol=1e-6)


def own_loss(y: np.ndarray, predicted: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    return predicted - (y if predicted.ndim == 1 else y[:, None]), np.ones_like(predicted)


@pytest.mark.long
def test_boosters_of_lightgbm(tmp_path: Path) -> None:
    joblib.dump(estimator("LGBMClassifier").fit(X, Y).booster_, tmp_path / "a.joblib")
    estimator("LGBMRegressor", objective=own_loss).fit(X, Y).booster_.save_model(tmp_path / "own.txt")
    (tmp_path / "windows.txt").write_bytes((SAMPLES / "lightgbm_three.txt").read_bytes().replace(b"\n", b"\r\n"))
    (tmp_path / "short.txt").write_text((SAMPLES / "lightgbm_three.txt").read_text().partition("learning_rate")[0])
    assert [checked(tmp_path / name) for name in ("a.joblib", "own.txt", "windows.txt", "short.txt")] == [0] * 4


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("XGBClassifier", {"objective": "reg:logistic"}),
        ("XGBClassifier", {"objective": "multi:softprob", "num_class": 2}),
        ("XGBRegressor", {"objective": "binary:logistic"}),
        ("XGBRegressor", {"objective": "reg:quantileerror", "quantile_alpha": 0.4}),
        ("LGBMClassifier", {"objective": "cross_entropy"}),
        ("LGBMRegressor", {"objective": "binary", "sigmoid": 0.5}),
    ],
)
def test_classifiers_give_classes_and_regressors_numbers(name: str, options: dict, tmp_path: Path) -> None:
    model = estimator(name, **options).fit(X, Y)
    theirs = model.predict_proba(X) if name.endswith("Classifier") else model.predict(X)
    assert np.allclose(run_forest(compiled(model), X).numbers, theirs, atol=1e-6)
    joblib.dump(model, tmp_path / "a.joblib")
    assert checked(tmp_path / "a.joblib") == 0


def test_lightgbm_behind_a_scaler() -> None:
    """Having met no NaN, it compares one as 0: as the mean, before the scaler."""
    model = make_pipeline(StandardScaler(), estimator("LGBMClassifier")).fit(X + 7, Y)
    x = features(np.random.default_rng(1)) + 7
    assert np.allclose(run_forest(compiled(model), x).numbers, model.predict_proba(x), atol=1e-6)


@pytest.mark.parametrize(
    ("make", "words"),
    [
        (lambda: estimator("XGBClassifier"), "not fitted"),
        (lambda: estimator("LGBMClassifier"), "not fitted"),
        (lambda: pytest.importorskip("lightgbm").Dataset(X), "save one booster"),
        (lambda: estimator("XGBClassifier", objective="reg:squarederror").fit(X, Y), "not for classes"),
        (lambda: estimator("LGBMClassifier", objective=own_loss).fit(X, np.arange(400) % 3).booster_, "its 3 sums"),
        (lambda: make_pipeline(StandardScaler(), estimator("LGBMRegressor", zero_as_missing=True)).fit(X, Y), "scaler"),
    ],
)
def test_refused_estimators(make: Callable[[], Any], words: str) -> None:
    with pytest.raises(GossamerError, match=words):
        compiled(make())


@pytest.mark.parametrize("name", ["xgboost_dart.ubj", "lightgbm_three.txt"])
def test_a_torn_file_does_not_reach_its_library(name: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    pytest.importorskip(name.partition("_")[0])
    (tmp_path / name).write_bytes((SAMPLES / name).read_bytes()[:3000])
    assert checked(tmp_path / name) == 2
    said = capfd.readouterr().err
    assert " ends " in said and said.count("\n") == 1
