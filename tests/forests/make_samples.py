"""Train small models with XGBoost and LightGBM and keep their files with what they predict.

Run: python -m tests.forests.make_samples   (pip install -e '.[forests]')
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np

SAMPLES = Path(__file__).parent / "samples"


def features(draw: np.random.Generator) -> np.ndarray:
    """Draw samples of five features, of which some are missing and some are 0."""
    x = draw.normal(size=(400, 5)).astype(np.float32)
    x[draw.random(x.shape) < 0.1] = np.nan
    x[draw.random(x.shape) < 0.1] = 0
    return x


def main() -> None:
    """Write a file and its predictions for each model."""
    import lightgbm
    import xgboost

    draw = np.random.default_rng(5)
    x = features(draw)
    known = np.nan_to_num(x)
    binary = (known[:, 0] * known[:, 1] + known[:, 2] > 0).astype(int)
    three = np.digitize(known[:, 0] + known[:, 3] ** 2, (0, 1))
    small: dict[str, Any] = {"n_estimators": 6, "n_jobs": 1, "random_state": 0}
    quiet = {**small, "verbose": -1, "num_leaves": 6}
    models = {
        "xgboost_binary.json": (xgboost.XGBClassifier(max_depth=3, **small), binary),
        "xgboost_three.json": (xgboost.XGBClassifier(max_depth=2, num_parallel_tree=2, **small), three),
        "xgboost_counts.json": (xgboost.XGBRegressor(max_depth=3, objective="count:poisson", **small), three),
        "xgboost_dart.ubj": (xgboost.XGBClassifier(max_depth=2, booster="dart", rate_drop=0.3, **small), binary),
        "lightgbm_binary.txt": (lightgbm.LGBMClassifier(zero_as_missing=True, **quiet), binary),
        "lightgbm_three.txt": (lightgbm.LGBMClassifier(use_missing=False, **quiet), three),
        "lightgbm_numbers.txt": (lightgbm.LGBMRegressor(**quiet), known[:, 0] * known[:, 1]),
    }
    for name, (model, y) in models.items():
        model.fit(x, y)
        if name.startswith("xgboost"):
            model.save_model(SAMPLES / name)
        else:
            model.booster_.save_model(SAMPLES / name)
        shares = model.predict_proba(x) if hasattr(model, "predict_proba") else np.zeros(0)
        np.savez_compressed(SAMPLES / f"{name}.npz", x=x, predicted=model.predict(x), shares=shares)


if __name__ == "__main__":
    main()
