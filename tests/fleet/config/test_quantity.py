"""The file, the scaling and the scores of a fleet that answers with a number."""

import math

import numpy as np
import pytest

from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image, fleet_words
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.image.regression import answers_to, fitted_to
from gossamer.fleet.image.row_tables import row_scaling
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.scoring.error_table import is_clearly_worse
from gossamer.fleet.scoring.errors import Estimates, error_warnings, reference_errors
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.traces.targets import check_lessons, covering, for_outlines, full_rows, target_moments
from gossamer.fleet.trial.judging import fleet_figures, judge_fleet
from gossamer.runs.judging.thresholds import Thresholds
from tests.messages import mentions

HEAD = 'name = "n"\n[fleet]\n'
PLAIN = 'target = "lux"\nfeatures = ["a", "b"]\nranges = [[0, 6]]\ntarget_range = [-90, 102]\n'
DENSE = '{ kind = "dense", width = 8, activation = "relu" }'
SOFTENING = """\
from gossamer.rules import Rules

class Soft(Rules):
    def see_gradient(self):
        self.targets[0] += 0.0
        self.compute()

    def share(self):
        self.pack(1.0)
        self.send(0)
"""


def load(folder, text=PLAIN, *overrides):
    (folder / "fleet.toml").write_text(HEAD + text)
    return load_fleet(folder / "fleet.toml", overrides)


def test_stated_ranges_need_no_tables(tmp_path):
    fleet = load(tmp_path)
    assert np.array(row_scaling(fleet, print)).tolist() == [[3, 3, 6, 6], [32, 32, 1, 1]]
    assert (fleet.rules.train.lr, fleet.rules.policy.bits, fleet.adapts_training) == (0.05, 16, True)
    assert load(tmp_path, PLAIN.replace('["a", "b"]', "33")).rules.policy.bits == 8
    with pytest.raises(RunError, match=r"state fleet\.ranges and fleet\.target_range"):
        row_scaling(load(tmp_path, PLAIN.replace("target_range", "#")), print)


def test_a_classifier_with_the_same_shape_is_another_model(tmp_path):
    names = '["lowest values", "low values", "high values", "highest values"]'
    texts = PLAIN, f"classes = {names}\nfeatures = 4\nranges = [[0, 6], [0, 6], [-90, 102], [-90, 102]]"
    assert len({fleet_words(build_fleet_image(load(tmp_path, text)))["model"] for text in texts}) == 2


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (PLAIN.replace('"lux"', '["lux", "uv"]'), ("fleet.target", "one number")),
        ('target = "lux"\nfront = { kind = "levels" }', ("fleet.target", "only rows")),
        (PLAIN + 'classes = ["a", "b"]', ("fleet.classes", "fleet.target")),
        (PLAIN.replace('"lux"', '"b"'), ("fleet.target", "one of fleet.features")),
        (PLAIN.replace('target = "lux"', 'classes = ["a", "b"]'), ("fleet.target_range", "needs fleet.target")),
        (PLAIN.replace("-90, 102", "5, 5"), ("fleet.target_range", "greater")),
        (PLAIN.replace('["a", "b"]', "1023"), ("fleet.features", "1 .. 1022")),
        (PLAIN.replace("[[0, 6]]", "[[0, 6], [0, 6], [0, 6]]"), ("fleet.ranges", "a row has 2 features")),
        (PLAIN + "held_out = 0.2", ("fleet.held_out", "fleet.target")),
        (PLAIN + "unknown_below = 0.5", ("fleet.unknown_below", "fleet.target")),
        (PLAIN + 'home = "show"', ("fleet.home", "fleet.target")),
        (PLAIN + "traces = { labels_per_class = 5 }", ("labels_per_class", "fleet.target")),
        (PLAIN + 'traces = { label = ["x", "y"] }', ("fleet.traces.label", "one number")),
        (PLAIN + '[model]\nkind = "examples"', ("model.kind", "fleet.target")),
        (PLAIN + "[model]\nmeans = true", ("model.means", "fleet.target")),
        (PLAIN + "[model]\nbursts = false", ("model.bursts", "fleet.target")),
        (PLAIN + "[model]\nlayers = [2, 8, 4]", ("has 4 outputs", "[2, 32, 1]")),
        (PLAIN + "[model]\nlayers = [4, 8, 1]", ("reads 4 values", "a row has 2")),
        (PLAIN + '[model]\ninput = [2, 2, 2]\nlayers = [{ kind = "dense", width = 1 }]', ("reads 8 values",)),
        (PLAIN + f"[model]\ninput = [1, 1, 2]\nlayers = [{DENSE}]", ("model.layers", "without an activation")),
        (PLAIN + '[model]\nlayers = [{ kind = "conv" }]', ("'conv'", "dense layers")),
    ],
)
def test_what_numbers_leave_out_is_refused(tmp_path, text, words):
    with pytest.raises(ExperimentError) as raised:
        load(tmp_path, text)
    assert mentions(str(raised.value), *words) and "values'" not in str(raised.value)


def test_rules_that_change_a_softmax_are_refused(tmp_path):
    (tmp_path / "soft.py").write_text(SOFTENING)
    with pytest.raises(ExperimentError, match="Soft uses the targets of a softmax"):
        load(tmp_path, PLAIN + '[policy]\nname = "soft.py:Soft"')


def test_listed_layers_get_room_for_the_target(tmp_path):
    text = PLAIN + f'[model]\ninput = [1, 2, 1]\nlayers = [{DENSE}, {{ kind = "dense", width = 1 }}]'
    assert load(tmp_path, text).rules.network.parameters == (4 + 1) * 8 + (8 + 1) * 4


def test_a_table_with_a_target_that_cannot_be_stored_is_refused(tmp_path):
    def check(target):
        rows = "".join(f"{n % 5},{n % 3},{target if n == 1 else n}\n" for n in range(30))
        (tmp_path / "traces/b.csv").write_text("a,b,lux\n" + rows)
        fleet = load(tmp_path)
        check_lessons(fleet, read_recordings(fleet, None, print).values(), np.array(row_scaling(fleet, print)))

    (tmp_path / "traces").mkdir()
    check(1029)
    for target in 1031, -1019:
        with pytest.raises(RunError, match=f"lux = {target}, but boards store only -1018 to 1030.*target_range"):
            check(target)


def test_the_scaling_holds_the_wildest_target_and_can_cover_every_feature():
    assert target_moments(np.array([1.0, 3.0])) == (2, 1)
    assert target_moments(np.array([0.0] * 999 + [1000.0])) == pytest.approx((1, 999 / 16))
    rows = full_rows(np.array([[10 - 254 / 32, 3]]), np.array([900.0]))
    wide = covering(np.array([[10, 0, 0, 0], [32] * 4], np.float32), rows)
    assert wide.tolist() == [[10, 0, 0, 0], [16, 32, 32, 32]]


def test_an_outline_has_the_target_as_a_feature():
    codes = np.array([32768, 32768 + 1024, 32768 - 17, 0, 65535], "<u2")[:, None].view(np.uint8)
    assert for_outlines(codes).tolist() == [[128, 128], [160, 128], [127, 128], [0, 128], [255, 128]]


def estimates(answers, truths=None, **references):
    truths = np.zeros(len(answers)) if truths is None else np.array(truths)
    return Estimates(full_rows(np.zeros((len(answers), 3)), truths), np.array(answers, float), 10, references)


def test_an_unknown_row_counts_as_the_mean():
    found = estimates([4, math.nan], [1, 14])
    assert (found.rmse, found.mae, found.unknown) == (math.sqrt((9 + 16) / 2), 3.5, 1)
    assert mentions(error_warnings(found), "note: 1 of 2")
    assert mentions(error_warnings(estimates([0] * 8 + [math.nan] * 2)), "warning: 2 of 10", "unknown_beyond")


@pytest.mark.parametrize(("error", "words"), [(4.9, None), (5.1, "layers = [3, 1]"), (9.6, "than the mean")])
def test_poor_errors_get_a_warning(error, words):
    warnings = list(error_warnings(estimates([error], linear=4, forest=3, mean=10)))
    assert mentions(warnings, words) if words else not warnings


@pytest.mark.parametrize(("error", "count"), [(0.0006, 0), (0.3, 0), (0.4, 1)])
@pytest.mark.parametrize(("linear", "forest"), [(1e-5, 1), (1, 1e-5)])
def test_a_better_model_is_not_named_if_the_error_is_negligible(error, count, linear, forest):
    assert len(list(error_warnings(estimates([error], linear=linear, forest=forest, mean=33)))) == count


@pytest.mark.parametrize("unit", [1, 1e-12])
def test_the_references_do_not_depend_on_the_units_or_the_order(unit):
    x = np.linspace(-1, 1, 201)[:, None]
    rows = full_rows(x * unit, abs(x[:, 0]) * unit)
    errors = reference_errors(rows[::2], rows[1::2])
    assert errors == reference_errors(rows[::-2], rows[1::2]) and errors["forest"] < 0.02 * unit
    assert [errors["linear"] / unit, errors["mean"] / unit] == pytest.approx([12**-0.5] * 2, rel=0.01)


def test_weights_give_the_same_answers_in_another_scaling():
    scaling = np.array([[1, -2, 50, 50], [16, 8, 4, 4]], np.float32)  # The spreads are 2, 4 and 8.
    weights = np.zeros(20, np.float32)
    weights[[0, 1, 16]] = 0.5, -1, 0.25
    given = Given(weights, scaling, {"layers": [4, 4]}, (), None, target="lux")
    x = np.random.RandomState(0).normal((2, 0), (0.5, 3), (50, 2)).clip(-6, 6)
    rows = full_rows(x, 3 * x[:, 1] - 20)
    expected = 50 + 8 * (0.5 * (x[:, 0] - 1) / 2 - (x[:, 1] + 2) / 4 + 0.25)
    fitted = fitted_to(given, rows, rows)
    assert not np.isclose(fitted.scaling, scaling).any()
    assert answers_to(given, rows) == pytest.approx(expected, abs=1e-3) == answers_to(fitted, rows)


def test_lessons_made_it_worse_only_beyond_chance():
    before = estimates([1] * 50)
    assert is_clearly_worse(before, estimates([1.06] * 50))
    assert not is_clearly_worse(before, estimates([1.04] * 50))
    assert not is_clearly_worse(before, estimates([1] * 49 + [9]))


def test_the_threshold_judges_the_worst_board(tmp_path):
    fleet = load(tmp_path)
    scores = [Score(estimates=estimates([error])) for error in (1, 7)]
    assert fleet_figures(fleet, scores) == {"accuracy": None, "found": None, "false_alarms_per_hour": None, "rmse": 5}
    assert judge_fleet(fleet, scores, Thresholds(target=7))
    assert not judge_fleet(fleet, scores, Thresholds(target=6.9))
    assert not judge_fleet(fleet, [Score()], Thresholds(target=100))
    with pytest.raises(GossamerError, match=r"answers with a number.*--target"):
        judge_fleet(fleet, scores, Thresholds(min_accuracy=0.5))
    with pytest.raises(GossamerError, match="--target"):
        judge_fleet(load(tmp_path, 'classes = ["a", "b"]\nfeatures = 1'), [Score()], Thresholds(target=1))
