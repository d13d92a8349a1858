"""An override that describes another network replaces Wi-Fi, whether that is written or the default."""

import tomllib
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.trials import load_study

STARTER = Path(gs.__file__).parent / "examples/start/digits/experiment.toml"
WITH_WIFI = STARTER.read_text("utf-8") + '[radio]\nkind = "wifi"\n[link]\n'
SLOW = "link.bandwidth_kbps=[100,400]"
RANGE = "radio.range_m=200.0"


def changed(folder: Path, old: str, new: str) -> Path:
    assert old in WITH_WIFI
    (folder / "changed.toml").write_text(WITH_WIFI.replace(old, new), "utf-8")
    return folder / "changed.toml"


@pytest.fixture
def with_wifi(tmp_path: Path) -> Path:
    (tmp_path / "wifi.toml").write_text(WITH_WIFI, "utf-8")
    return tmp_path / "wifi.toml"


@pytest.mark.parametrize(
    "overrides",
    [
        [SLOW],
        ["link.between=[{nodes=[0,2],loss=0.5},{nodes=[0,1],bandwidth_kbps=5}]", "topology.kind=full"],
        ["radio.rate_kbps=250", RANGE],
        ["radio.rate_kbps=1000", "radio.retries=3", RANGE, "experiment.pace=free"],
        ["link.bandwidth_kbps=[1000,1000]"],
        ["radio.retries=0", RANGE],
    ],
)
def test_an_override_selects_its_network(overrides: list[str], with_wifi: Path) -> None:
    experiment = load_experiment(with_wifi, overrides)
    assert experiment == load_experiment(STARTER, overrides)
    assert experiment.radio.kind is None and not experiment.warnings()


@pytest.mark.parametrize(
    "overrides",
    [
        ["link.delay_ms=5.0"],
        ["link.between=[{nodes=[0,1],delay_ms=5.0}]", "topology.kind=full"],
        [RANGE],
        [RANGE, "radio.rate_kbps=6000", "radio.throughput_kbps=900.0"],
    ],
)
def test_other_overrides_keep_wifi(overrides: list[str], with_wifi: Path) -> None:
    experiment = load_experiment(with_wifi, overrides)
    assert experiment.radio.kind == "wifi"


@pytest.mark.parametrize("other", ["radio.kind=wifi", "radio.throughput_kbps=900.0", RANGE, "link.between=3"])
def test_overrides_that_contradict_each_other_are_refused(other: str, with_wifi: Path) -> None:
    with pytest.raises(ExperimentError, match=r"link\.b"):
        load_experiment(with_wifi, [SLOW, other])


def test_a_file_that_contradicts_itself_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ExperimentError, match="bandwidth_kbps: has no effect"):
        load_experiment(changed(tmp_path, "[link]", "[link]\nbandwidth_kbps = [5, 9]"), ["link.loss=0.1"])


@pytest.mark.parametrize("written", ['kind = "wifi"', ""])
def test_the_cases_of_a_study_share_a_network_unless_they_name_one(written: str, tmp_path: Path) -> None:
    changed(tmp_path, 'kind = "wifi"', written).rename(tmp_path / "base.toml")
    changed(tmp_path, "rounds = 100", "rounds = 50")
    (tmp_path / "study.toml").write_text("""
        study = { name = "links", experiment = "base.toml", seeds = 1 }
        case = [
            { name = "plain" },
            { name = "tuned", grid = { "link.bandwidth_kbps" = [[100, 400], [1000, 1000]] } },
            { name = "named", set = { "radio.kind" = "esp_now" } },
            { name = "measured", set = { "radio.throughput_kbps" = 900.0 } },
            { name = "other file", experiment = "changed.toml" },
        ]
    """)
    study = load_study(tmp_path / "study.toml")
    assert [trial.experiment.radio.kind for trial in study.trials] == [None, None, None, "esp_now", "wifi", "wifi"]
    assert [trial.experiment.radio.kind for trial in study.validation] == [None, None]


def test_sections_from_python_take_a_bandwidth(tmp_path: Path) -> None:
    options = {"link.bandwidth_kbps": (100, 400), "experiment.rounds": 1, "experiment.nodes": 6}
    run = gs.run(tomllib.loads(WITH_WIFI), set=options, out=tmp_path / "run", engine="numpy")
    assert run.cost.network == "separate links"
    assert load_experiment(tmp_path / "run/given/experiment.toml").radio.kind is None
