"""Fleets with frozen layers. Their convolution is computed here by scipy, and the other layers by numpy."""

import json
from contextlib import closing

import numpy as np
import pytest
from scipy.signal import correlate
from scipy.special import softmax
from sklearn.linear_model import LogisticRegression

from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.exporting.common import Listener
from gossamer.exporting.runs import _of_board
from gossamer.fitting.from_fleet import _Loader as SearchLoader
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.firmware.chip_memory import ChipMemory
from gossamer.fleet.folder.folder import FleetFolder, read_fleet_key
from gossamer.fleet.image.burst_plan import _products_of_step, burst_length
from gossamer.fleet.image.bursts import air_ms
from gossamer.fleet.image.frozen import freezing_hint
from gossamer.fleet.image.image import data_key
from gossamer.fleet.image.memory import board_sizes, check_fit
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.replay.fetch import Fetcher, write_fetched
from gossamer.fleet.replay.recall import recall
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.trial.what_if import History
from gossamer.fleet.twin.radio.load import Strain
from gossamer.fleet.weights.starting import image_of
from gossamer.record import read_run
from tests.fleet.learners.test_rehearsal import REHEARSES, TRUSTS_GIVEN, library
from tests.fleet.releasing import Site, build, needs_mbedtls
from tests.fleet.school import FLEET, GIVEN, GivenSchool
from tests.fleet.sensors import write_fleet
from tests.fleet.sharing import House
from tests.messages import mentions

CONVOLUTION = 'input = [8, 4, 1]\nlayers = [{kind = "conv", name = "c", filters = 5, kernel = 3, activation = "relu"}, '
KERNELS = np.random.default_rng(1).normal(0, 0.4, (5, 3, 3)).astype(np.float32)
OFFSETS = np.linspace(0, 1, 5, dtype=np.float32)
BODY = np.concatenate([KERNELS.ravel(), OFFSETS])
WIDTH = 6 * 2 * 5  # The outputs of the convolution.
UNCHANGED = np.repeat(np.float32([[128], [1]]), 32, axis=1)


def convolved(rows):
    pictures = (rows.reshape(-1, 8, 4) - 128.0) / 32
    maps = np.stack([correlate(pictures, kernel[None], "valid") for kernel in KERNELS], axis=-1)
    return np.maximum(maps + OFFSETS, 0).reshape(len(rows), WIDTH)


def dense(inputs, weights):
    outputs = len(weights) // (inputs.shape[1] + 1)
    return inputs @ weights[:-outputs].reshape(outputs, -1).T + weights[-outputs:]


def write_given(folder, layers, weights, outlines=None):
    """Write rows.toml, for three classes of 32 features, and the weights that it names."""
    file, classes = folder / "rows.toml", json.dumps(list("abc"))
    file.write_text(FLEET.format(model=layers, classes=classes))
    given = Given.of_fleet(load_fleet(file), UNCHANGED, np.float32(weights))
    given.outlines.update(outlines or {})
    (folder / "weights.npz").write_bytes(given.dumps())
    file.write_text(FLEET.format(model='weights = "weights.npz"', classes=classes))
    return file


def write_four_layers(folder):
    """Return the fleet file of a convolution and three dense layers, and the weights of those."""
    random = np.random.default_rng(2)
    weights = [random.normal(0, 0.3, size) for size in (7 * (WIDTH + 1), 4 * (7 + 1), 3 * (4 + 1))]
    tables = (f'{{kind = "dense", name = "{name}", width = {width}}}' for name, width in zip("def", "743", strict=True))
    outlines = {name: np.uint8([[90 + 30 * at], [140], [128], [20]]).repeat(32, 1) for at, name in enumerate("abc")}
    file = write_given(folder, f"{CONVOLUTION}{', '.join(tables)}]", np.concatenate([BODY, *weights]), outlines)
    return file, weights


@pytest.mark.parametrize("trainable", ["1", '["d", "f"]', '["c", "e"]'])
def test_the_targets_of_given_outlines_come_from_all_starting_layers(trainable, tmp_path):
    file, (first, second, third) = write_four_layers(tmp_path)
    image = image_of(load_fleet(file, [f"train.trainable={trainable}", "train.batch=8"]), {})
    rows, targets = np.empty((20, 8, 32), np.uint8), np.empty((20, 8, 3), np.float32)
    ffi, lib = library()
    buffers = ffi.from_buffer(rows), ffi.from_buffer("float[]", targets)
    assert lib.draw_batches(image, len(image), bytes(32), REHEARSES | TRUSTS_GIVEN, 9, 0, 0, len(rows), *buffers) == 8
    stand_ins = rows[:, :6].reshape(-1, 32)
    assert stand_ins.min() > 0, "the lesson has only zeros"
    expected = softmax(dense(dense(dense(convolved(stand_ins), first), second), third), axis=1)
    np.testing.assert_allclose(targets[:, :6].reshape(-1, 3), expected, atol=1e-4)


def test_frozen_layers_need_weights_and_an_added_class_needs_the_last_layer(tmp_path):
    file, _ = write_four_layers(tmp_path)
    added = 'fleet.classes=["a", "b", "c", "new"]'
    with pytest.raises(GossamerError, match="'new'.*last layer is frozen.*train.trainable"):
        image_of(load_fleet(file, [added, 'train.trainable=["e"]']), {})
    file.write_text(FLEET.format(model="layers = [32, 8, 3]", classes=json.dumps(list("abc"))))
    with pytest.raises(GossamerError, match="train.trainable.*random without model.weights"):
        load_fleet(file, ["train.trainable=1"])
    assert load_fleet(file, ["train.trainable=2"]).adapts_training
    assert not load_fleet(file, ["train.trainable=all"]).adapts_training, "as in the releases up to 0.20.0"


def test_a_search_for_other_layers_ignores_the_names_of_the_trained_ones(tmp_path):
    file, _ = write_four_layers(tmp_path)
    assert SearchLoader(file).load(['train.trainable=["f"]']).rules.network.parameters == 33 * 3


def wide_fleet(folder, hidden, *overrides):
    count = 33 * hidden + (hidden + 1) * 20 + 21 * 3
    return load_fleet(write_given(folder, f"layers = [32, {hidden}, 20, 3]", np.zeros(count)), overrides)


def test_frozen_layers_take_no_airtime_and_leave_room_for_outlines(tmp_path):
    fleet = wide_fleet(tmp_path, 2000, "train.trainable=1")
    assert not mentions("\n".join(cautions(fleet, image_of(fleet, {}), 3)), "no room for outlines")
    (file := tmp_path / "head.toml").write_text(FLEET.format(model="", classes='["a", "b", "c"]').replace("32", "20"))
    assert air_ms(fleet) == air_ms(load_fleet(file, ["model.layers=[20, 3]"]))


@pytest.mark.long
def test_frozen_layers_take_no_ram_and_are_advised_where_they_help(tmp_path):
    fleets = (wide_fleet(tmp_path, hidden, "train.trainable=1") for hidden in (1000, 2000))
    (less, checkpoint_bytes), (more, same) = (board_sizes(image_of(fleet, {})) for fleet in fleets)
    assert checkpoint_bytes == same and more - less <= 3 * 4 * 1000, "53,000 more weights, but only 1,000 more outputs"

    hint = "train.trainable = 1, boards train and send 63 parameters instead of"
    thawed = wide_fleet(tmp_path, 1000)
    with pytest.raises(GossamerError, match=f"RAM.*{hint} 53,083"):
        check_fit(thawed, image_of(thawed, {}))
    assert mentions("\n".join(cautions(thawed, image_of(thawed, {}), 5)), "airtime", hint)
    with pytest.raises(GossamerError, match=f"radio.*{hint}"):
        image_of(wide_fleet(tmp_path, 2000, "policy.name=dpsgd", "policy.bits=32"), {})
    assert hint in "".join(ChipMemory.of(wide_fleet(tmp_path, 200)).notes())
    assert hint in "".join(Strain(True, 0.99, (), freezing_hint(thawed)).warnings())

    full = wide_fleet(tmp_path, 10, "fleet.keep=2500", "train.batch=9000", "train.trainable=1")
    with pytest.raises(GossamerError, match="RAM") as caught:
        check_fit(full, image_of(full, {}))
    assert "trainable" not in str(caught.value)


@pytest.mark.parametrize(("trainable", "split"), [(1, 5), (2, 4)])
def test_a_burst_is_planned_without_the_backward_pass_of_frozen_layers(trainable, split, tmp_path):
    """A round has 240 samples of 10,460 or 14,460 products. At 7,500 per ms, 1,850 ms fit five or four."""
    fleet = wide_fleet(tmp_path, 400, f"train.trainable={trainable}", "train.batch=12")
    assert burst_length(fleet, air_ms(fleet), 100, 1).all_rounds == 20 * split


@pytest.mark.long
@pytest.mark.parametrize(("trainable", "split"), [(1, 5), (2, 4)])
def test_a_board_with_frozen_layers_runs_the_rounds_of_that_plan(trainable, split, tmp_path):
    fleet = wide_fleet(tmp_path, 400, f"train.trainable={trainable}", "train.batch=12")
    with closing(House(tmp_path, "bursts", sanitize=False)) as house:
        house.say("checkpoints", 32)
        house.install(image_of(fleet, {}))
        house.on(0)
        for number in range(100):
            while house.say("add", 0, number % 3, bytes([number] * 32).hex()) != ["0"]:
                house.run(20)
        house.run(60_000)
        assert house.costs(0).rounds == 20 * split


@pytest.mark.parametrize(("trainable", "products"), [("1", (540 + 420 + 28) // 2 + 12), ('["c", "e"]', 1000)])
def test_only_frozen_layers_below_all_trained_ones_count_half(trainable, products, tmp_path):
    file, _ = write_four_layers(tmp_path)
    assert _products_of_step(load_fleet(file, [f"train.trainable={trainable}", "train.batch=1"])) == products


def test_frozen_layers_must_fit_the_flash(tmp_path):
    fleet = wide_fleet(tmp_path, 5000, "train.trainable=1")  # Its 265,083 parameters take more than 1 MiB.
    with pytest.raises(GossamerError, match="flash has room for 1,048,576"):
        check_fit(fleet, image_of(fleet, {}))
    assert not freezing_hint(wide_fleet(tmp_path, 5000))


class FrozenSchool(GivenSchool):
    """Its boards train only a dense layer, which scikit-learn has fitted to the outputs of the convolution."""

    def give(self, table, seed):
        rows, labels = table.rows[self.trained], table.labels[self.trained]
        head = LogisticRegression(max_iter=500).fit(convolved(rows), labels)
        self.head = np.concatenate([head.coef_.ravel(), head.intercept_], dtype=np.float32)
        fleet = super().load(GIVEN, f'{CONVOLUTION}{{kind = "dense", width = 6}}]')
        given = Given.of_fleet(fleet, UNCHANGED, np.concatenate([BODY, self.head]))
        given = given.with_outlines(rows, np.array(given.classes)[labels])
        self.file.with_name("weights.npz").write_bytes(given.dumps())

    def load(self, classes, model):
        return super().load(classes, f"{model}\n[train]\ntrainable = 1")

    def weights(self, board):
        return np.frombuffer(self.house.state(board).weights, np.float32)


@pytest.mark.long
def test_a_head_learns_added_classes_keeps_the_others_and_is_handed_over(tmp_path):
    with FrozenSchool(tmp_path, 3) as school:
        assert np.array_equal(school.weights(1), school.head)
        school.stop(2)
        school.upload([7, *GIVEN], [0, 1])
        school.teach(0, school.pick(20, [7]))
        school.settle()
        assert school.percent(1, GIVEN) >= 90 and school.percent(1, [7]) >= 75

        school.stop(0)
        school.start(2)
        school.settle()
        learned, rows = school.weights(2), school.table.test_rows
        assert len(learned) == 7 * (WIDTH + 1) and np.array_equal(learned, school.weights(1))
        expected = np.array(school.classes)[dense(convolved(rows), learned).argmax(axis=1)]
        assert np.array_equal(school.answers(2, rows), expected)

        school.upload([7, *GIVEN, 8], [1, 2])
        assert np.array_equal(school.answers(2, rows), expected)
        school.teach(1, school.pick(20, [8]))
        school.house.run(300_000)
        assert school.percent(2, GIVEN) >= 85 and school.percent(2, [7]) >= 75
        assert school.percent(2, [8]) >= 45, "a logistic regression on all these samples gets about 60"


@pytest.mark.long
def test_boards_store_outlines_although_the_head_is_smaller_than_they_are(tmp_path):
    file, _ = write_four_layers(tmp_path)
    sizes = [
        board_sizes(image_of(load_fleet(file, ["train.trainable=1", f"model.outlines={outlines}"]), {}))[0]
        for outlines in ("true", "false")
    ]
    assert sizes[0] - sizes[1] >= 3 * 4 * (16 + 4 * 32), "four places for each class"


@pytest.mark.long
@needs_mbedtls
def test_running_boards_take_frozen_layers_as_a_release_and_are_fetched_and_replayed(tmp_path):
    file, out = write_fleet(tmp_path / "fleet", 80, labelled=(1,)), tmp_path / "out"
    build(file, out, boards=2)
    with Site(file, out).switched_on(125_000) as site:
        assert main(["fleet", "fetch", str(out), "-o", str(first := tmp_path / "first")]) == 0
        start = Given.read(first / "weights.npz").weights
        body = start[: 8 * 18]
        options = f"model.weights={first}", "train.trainable=1", "fleet.held_out=0.4"
        assert mentions(build(file, out, *options), "train and send 18 of the 162", "train.trainable", "fleet update")
        assert site.update(anew=True)[-1] == "all boards run release 2"
        site.run(45_000)
        build(file, out, *options, "train.lr=0.04")
        assert "weights and samples kept" in site.update()[0]
        site.run(45_000)
        fetcher = Fetcher(data_key(FleetFolder.read(out).image, read_fleet_key(out)), [0, 1])
        site.converse(fetcher, lambda: len(fetcher.answers) == 2 or site.air.ms > 600_000)

    folder = FleetFolder.read(out)
    assert all(found.difference is None and found.rounds > 4 and not found.foreign for found in replay(folder))
    heads = [fetcher.answers[board].weights for board in range(2)]
    write_fetched(folder, fetcher.answers, fetched := tmp_path / "fetched")
    weights = Given.read(fetched / "weights.npz").weights
    assert np.array_equal(weights[:-18], body) and not np.array_equal(weights[-18:], start[-18:])
    np.testing.assert_allclose(weights[-18:], np.mean(heads, axis=0), rtol=1e-6)

    recalled = recall(folder)[1]
    hidden = dense((np.frombuffer(recalled.features, np.uint8).reshape(-1, 17) - 128.0) / 32, body)
    assert recalled.ranges[0, 1] == pytest.approx(hidden.max(), rel=1e-5)
    assert np.array_equal(_of_board(read_run(fetched), 1, "model", Listener(print, print, print)).network.frozen, body)
    (fetched / "weights.npz").unlink()
    with pytest.raises(GossamerError, match="weights.npz.*frozen"):
        _of_board(read_run(fetched), 1, "model", Listener(print, print, print))

    history = History(folder)
    logits = dense(np.maximum(dense(history.features, body), 0), heads[1])
    loss = -np.log(softmax(logits, axis=1)[np.arange(len(logits)), history.labels]).mean()
    assert history.as_it_was(heads[1:]).loss == pytest.approx(loss, rel=1e-3)
    assert [len(history.train(folder.changed([f"train.trainable={n}"]), 1)[0][0]) for n in (1, 2)] == [18, 162]
