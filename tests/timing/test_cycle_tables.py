"""The clock's tables of cycles: the newest prices every layer, and the older ones can still be chosen."""

from dataclasses import replace
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.experiment import load_experiment
from gossamer.preparing import prepare
from gossamer.spec.constants import FeatureType, LayerKind
from gossamer.spec.nn import Model
from gossamer.timing import Table, tuned_layers
from gossamer.timing.tuned import CYCLE_TABLES, board_table
from gossamer.timing.workload import Workload

FILE = Path(__file__).with_name("later_layers.toml")
BATTERY = {"energy.battery_mah": 0.0012, "time.checkpoint_every": 0}
EVERY_KIND = """model.layers=[
    {kind="conv", filters=8, kernel=3, padding="same", name="first"}, {kind="group_norm"}, {kind="batch_norm"},
    {kind="relu"}, {kind="relu6"}, {kind="hard_swish"}, {kind="sigmoid"}, {kind="tanh"}, {kind="hard_sigmoid"},
    {kind="multiply", from="first", name="product"}, {kind="branch", from="first"}, {kind="depthwise", kernel=1},
    {kind="add", from="product", activation="relu"}, {kind="max_pool", size=3, stride=1},
    {kind="average_pool", size=2}, {kind="channel_dropout", rate=0.1}, {kind="average_pool", size=2, stride=1},
    {kind="max_pool", size=2}, {kind="flatten"}, {kind="dropout", rate=0.1}, {kind="dense", width=10}]""".replace(
    "\n", ""
)


def step_cycles(*options):
    job = prepare(load_experiment(FILE, options))
    return Workload.of(job).step[0]


@pytest.mark.parametrize("density", [0.1, 0.5, 1.0])
@pytest.mark.parametrize("table", [2, 3])
def test_every_kind_of_layer_has_fitted_terms(density, table):
    model = load_experiment(FILE, [EVERY_KIND]).network
    assert {layer.kind for layer in model.layers} == set(LayerKind) - {LayerKind.TENSOR}  # which computes nothing
    fitted = Table.load(CYCLE_TABLES[table]).instructions
    frozen = replace(model, layers=(model.layers[0], *(replace(layer, frozen=True) for layer in model.layers[1:])))
    for features in FeatureType:
        for work in (
            tuned_layers.evaluation(model, 4, features, density),
            *(tuned_layers.gradient(own, 4, features, 0, density) for own in (model, frozen)),
        ):
            assert {term for term, count in work.items() if count} <= fitted.keys()


def test_zeros_among_the_features_make_a_perceptron_faster():
    model = Model.dense((64, 32, 10))
    sparse, dense = (board_table().of(tuned_layers.gradient(model, 16, FeatureType.U8, 0, own)) for own in (0.2, 1))
    assert sparse < 0.6 * dense


def test_a_full_battery_does_not_change_the_price_of_training(tmp_path):
    plain, full = (
        gs.run(FILE, set=options, engine="numpy", out=tmp_path / name, show=False).cost
        for name, options in {"plain": {}, "full": {"energy.battery_mah": 5000}}.items()
    )
    assert (full.seconds, full.joules) == (plain.seconds, plain.joules)


def test_the_first_table_gives_the_results_of_its_firmware(tmp_path):
    """Version 0.10.2 gave these results."""
    run = gs.run(FILE, set=BATTERY | {"time.cycle_table": 1}, engine="numpy", out=tmp_path / "first", show=False)
    assert run.columns["weights_crc"][-1].tolist() == [2995971180, 1904867613]
    assert run.cost.seconds == pytest.approx(0.09938048157062501)
    newest = gs.run(FILE, set=BATTERY, engine="numpy", out=tmp_path / "newest", show=False)
    assert newest.columns["present"].sum() > run.columns["present"].sum() == 6


def test_the_newest_table_is_the_default():
    released = 1527842.2  # Version 0.11.0 gave these cycles.
    assert step_cycles("time.cycle_table=2") == pytest.approx(released)
    assert step_cycles() == step_cycles(f"time.cycle_table={max(CYCLE_TABLES)}") != pytest.approx(released)


def test_a_study_does_not_take_a_trial_of_another_table_from_its_cache():
    identities = [load_experiment(FILE, options).identity() for options in ([], ["time.cycle_table=1"])]
    assert identities[0] != identities[1]
