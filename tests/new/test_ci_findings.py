"""A new project's workflow is red for what boards cannot do, before it needs an emulator, and for nothing else."""

import re
import shutil
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.place import STATES
from gossamer.record import read_run
from gossamer.runs.judging import boards
from tests.messages import mentions
from tests.new.workflows import change, commands, edit_experiment

pytestmark = pytest.mark.long

SLOW_RULE = """
from gossamer.rules import Rules, f32, scratch


class Smoothing(Rules):
    sums = scratch(f32, "parameters")

    def see_gradient(self):
        for i in range(self.parameters):
            for j in range(500):
                self.sums[i] += self.gradient[j]

    def share(self):
        self.pack(1.0)
        self.send(0)
"""
WIDE = {"layers": [64, 100, 10]}
ESP_NOW = {"kind": "esp_now"}
NO_RADIO = {"kind": "none"}
DPSGD = {"name": "dpsgd"}
SLOWED = {"event": [{"at": "round 3", "do": "slow", "factor": 100.0, "nodes": [1]}]}
FREE = {"pace": "free"}
AWAY = {"absent": [{"node": 2, "leaves_s": 0.5, "returns_s": 20.0}]}
LOSSY = {"loss": 0.1, "burst_frames": 3}


@pytest.fixture(scope="module")
def projects(tmp_path_factory):
    return tmp_path_factory.mktemp("new")


@pytest.fixture
def new(projects, tmp_path, monkeypatch):
    def begin(kind="digits", experiment=None, **tables):
        if not (projects / kind).exists():
            assert main(["new", str(projects / kind), "--from", kind]) == 0
        monkeypatch.chdir(shutil.copytree(projects / kind, tmp_path / "mine"))
        monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary.md")
        if kind == "digits":  # The limits in these tests are chosen around Gist's memory and times.
            Path("gist.toml").replace("experiment.toml")
        if Path("experiment.toml").exists():
            Path("slow.py").write_text(SLOW_RULE)
            edit_experiment(experiment={"rounds": 6, **(experiment or {})}, **tables)

    return begin


def first_step(job="cluster", *more):
    return main([*commands(job)[0][1:], *more])


def told(capsys, junit="runs/boards.xml"):
    """Return the failures in the terminal, in the JUnit file and in the job's summary."""
    failures = [found.text for found in ElementTree.parse(junit).iter("failure")]
    rows = [row for row in Path("summary.md").read_text().splitlines() if "**failed**" in row]
    return capsys.readouterr().err, "\n".join(failures), "\n".join(rows).replace("\\", "").replace("&gt;", ">")


MISTAKES = {
    "wifi": ({"model": WIDE}, "ram", ("Wi-Fi", "173,000", 'boards.module = "n4r2"')),
    "no emulator holds it": ({"model": {"layers": [64, 256, 10]}}, "ram", ("173,000", "n4r2")),
    "esp-now": ({"model": WIDE, "radio": ESP_NOW}, "ram", ("ESP-NOW", "180,000")),
    "tls": ({"model": {"layers": [64, 75, 10]}, "hil": {"broker": "mqtts://example.org"}}, "ram", ("TLS", "145,000")),
    "cable": ({"model": {"layers": [64, 140, 10]}, "radio": NO_RADIO}, "ram", ("serial line", "260,000")),
    "group": ({"model": WIDE, "boards": {"module": "n8"}}, "ram", ("173,000", "boards[0].module")),
    "beside a group": (
        {"model": WIDE, "boards": {"module": "n8r2", "nodes": "0-3"}},
        "ram",
        ("in no group", "173,000", "[[boards]]"),
    ),
    "no module": ({"model": {"layers": [64, 2000, 2000, 10]}}, "ram", ("no module holds it",)),
    "rules": ({"kind": "rules", "model": {"layers": [64, 200, 10]}}, "ram", ("173,000",)),
    "csv": ({"kind": "csv", "model": {"layers": [4, 128, 128, 3]}}, "ram", ("173,000",)),
    "flash": (
        {"experiment": {"nodes": 170}, "data": {"partition": "iid", "alpha": None}, "model": {"node_init": "he"}},
        "flash",
        ("4,194,304", '"n8"'),
    ),
    "burst": ({"burst": {"speakers": 4}, "time": {"round_every_s": 0.01}}, "period", ("0.01",)),
    "clock": ({"time": {"clock_mhz": 480.0}}, "clock", ("480", "240", "clock_mhz")),
    "cycles": ({"experiment": FREE, "time": {"cycles_per_instruction": 0.8}}, "clock", ("300", "cycles_per")),
    "frames": ({"radio": ESP_NOW, "link": {"mtu_bytes": 11024}}, "ram", ("60,000", "lower link.mtu_bytes")),
    "slow radio": (
        {"radio": ESP_NOW, "policy": DPSGD, "time": {"round_every_s": 1.0}},
        "period",
        ("is 1,", "6 of 6 rounds", "sending", "send less"),
    ),
    "slow radio, free": (
        {"experiment": FREE, "radio": ESP_NOW, "time": {"round_every_s": 1.0}},
        "period",
        ("is 1,", "send less"),
    ),
    "slow rule": (
        {"experiment": {"nodes": 5}, "policy": {"name": "slow.py:Smoothing"}, "time": {"round_every_s": 0.05}},
        "period",
        ("0.05", "computing", "rules cheaper"),
    ),
    "slow training": (
        {"train": {"local_steps": 100}, "time": {"round_every_s": 0.2}},
        "period",
        ("0.2", "computing", "or lower train.local_steps"),
    ),
    "checkpoints": ({"time": {"round_every_s": 0.2, "checkpoint_every": 1}}, "period", ("0.2", "checkpoint_every")),
    "waiting": (
        {"experiment": FREE, "time": {"round_every_s": 1.0, "wait_messages": 100, "wait_s": 2.0}},
        "period",
        ("is 1,", "time.wait_s"),
    ),
    "a slowdown hides nothing": (
        {
            "time": {"round_every_s": 0.01},
            "faults": {"event": [{"at": "round 0", "do": "slow", "factor": 1.1, "nodes": [1]}]},
        },
        "period",
        ("0.01", "6 of 6 rounds"),
    ),
    "sleep": ({"energy": {"wait": "sleep"}}, "firmware", ("energy.wait", "no firmware", '"listen"')),
    "rate": (
        {"radio": ESP_NOW | {"rate_kbps": 300000, "throughput_kbps": 5000}},
        "radio",
        ("300,000", "1,000", "remove it"),
    ),
    "many radios": (
        {"radio": NO_RADIO, "time": {"round_every_s": 0.02}, "train": {"local_steps": 1}},
        "radio",
        ("0.02", "one radio", "radio.kind"),
    ),
    "collisions": ({"radio": {"kind": "none", "range_m": 500.0}}, "radio", ("collisions", "radio.retries")),
    "batteries": ({"energy": {"battery_mah": 0.008}}, "battery", ("6 rounds", "all batteries", "after 3")),
}


@pytest.mark.parametrize(("edits", "name", "words"), MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_is_red_with_its_reason(new, capsys, edits, name, words):
    new(**edits)
    assert first_step() == 4
    for text in told(capsys):
        assert mentions(text, f"{name}: ", *words, f"--accept {name}"), text


VALID = {
    "psram": {"model": WIDE, "boards": {"module": "n4r2"}},
    "samples in flash": {"model": {"layers": [64, 80, 10]}},
    "a cable leaves more": {"model": WIDE, "radio": NO_RADIO},
    "flash wear": {"time": {"checkpoint_every": 1}},
    "one late checkpoint": {"time": {"round_every_s": 0.3, "checkpoint_every": 6}},
    "a scheduled slowdown": {"time": {"round_every_s": 0.2}, "faults": SLOWED},
    "an absence": {
        "experiment": FREE,
        "time": {"round_every_s": 0.3},
        "churn": {"absent": [{"node": 1, "leaves_s": 0.5, "returns_s": 3.0}]},
    },
    "an absence in the last round": {
        "experiment": FREE,
        "time": {"round_every_s": 5.0},
        "churn": {"absent": [{"node": 1, "leaves_s": 24.0, "returns_s": 60.0}]},
    },
    "one empty battery": {"energy": {"battery_mah": [0.008] + [100.0] * 15}},
    "a warning": {"link": {"loss": 1.0}},
}


@pytest.mark.parametrize("edits", VALID.values(), ids=VALID)
def test_what_boards_can_do_is_green(new, capsys, edits):
    new(**edits)
    assert first_step() == 0
    assert "| --check-boards | passed |" in Path("summary.md").read_text()
    assert mentions(capsys.readouterr().out, "checked: RAM, flash", "period", "radio", "batteries", "firmware lacks")


@pytest.mark.parametrize(
    ("options", "late"),
    [
        ({"churn": AWAY}, True),
        ({"churn": {"up_s": 20.0, "down_s": 5.0}}, True),
        ({"time": {"round_every_s": 2.0, "wait_messages": 1, "wait_s": 0.1}}, True),
        ({"churn": AWAY, "time": {"round_every_s": 6.0}}, False),
    ],
)
def test_a_minority_of_late_rounds_is_red_beside_absences_and_waiting(new, options, late):
    time = {"round_every_s": 2.0, "checkpoint_every": 0} | options.get("time", {})
    experiment = FREE | {"nodes": 5, "rounds": 20, "eval_every": 20}
    new(experiment=experiment, radio=ESP_NOW, link=LOSSY, **(options | {"time": time}))
    assert first_step() == (4 if late else 0)
    run = read_run(Path("runs/sim"))
    busy_s = np.diff(run.at_s, axis=0, prepend=0) - run.states_s[:, :, STATES.index("paused")]
    assert (np.median(busy_s, axis=0) < 2).all() and busy_s.max() > time["round_every_s"]
    assert [found.name for found in run.cost.obstacles] == ["period"] * late


@pytest.mark.parametrize(
    ("tables", "code"),
    [
        ({"churn": {"absent": [{"node": 1, "leaves_s": 0.5, "returns_s": 5.0}]}}, 0),
        ({"faults": {"event": [{"at": "round 2", "do": "partition", "nodes": [1]}]}}, 0),
        ({"link": {"loss": 0.03}}, 4),
    ],
)
def test_waiting_is_excused_only_for_a_peer_that_is_scheduled_to_be_silent(new, tables, code):
    time = {"round_every_s": 1.0, "wait_messages": 2, "wait_s": 1.5, "checkpoint_every": 0}
    new(experiment=FREE | {"nodes": 5}, policy=DPSGD | {"frames": "joined"}, time=time, **tables)
    edit_experiment(topology=None)
    edit_experiment(topology={"kind": "ring"}, link={"bandwidth_kbps": [5000, 5000]})
    assert first_step() == code
    assert np.diff(read_run(Path("runs/sim")).at_s[:, 0]).max() > 1.5, "a neighbour of node 1 has waited in vain"


def test_the_figures_are_those_of_the_other_commands_and_the_advice_helps(new, capsys):
    new(model=WIDE, time={"round_every_s": 0.1})
    assert main(["experiment", "size", "experiment.toml"]) == 0
    (needed,) = re.findall(r"([\d,]+)  in all", capsys.readouterr().out)
    assert first_step() == 4 and f"needs {needed} bytes" in told(capsys)[0]
    assert not Path("runs/sim").exists(), "a model that does not fit is not even simulated"
    edit_experiment(boards={"module": "n4r2"})
    assert first_step() == 4
    (enough_s,) = re.findall(r"raise it to ([\d.]+),", told(capsys)[0])
    longest_s = max(read_run(Path("runs/sim")).cost.elapsed_s[1:] - read_run(Path("runs/sim")).cost.elapsed_s[:-1])
    assert 0.99 * longest_s < float(enough_s) < 1.2 * longest_s
    edit_experiment(time={"round_every_s": float(enough_s)})
    assert first_step("cluster", "--out", "runs/again") == 0


def test_findings_are_accepted_by_name_and_fail_nothing_unasked(new, capsys):
    new(model=WIDE, time={"round_every_s": 0.01})
    assert first_step("cluster", "--accept", "period") == 4
    assert first_step("cluster", "--accept", "RAM") == 2 and mentions(capsys.readouterr().err, "'RAM'", "ram, flash")
    assert "**error**" in Path("summary.md").read_text()
    assert main(["run", "experiment.toml", "--accept", "ram"]) == 2
    assert first_step("cluster", "--accept", "ram", "--accept", "period") == 0
    skipped = [found.text for found in ElementTree.parse("runs/boards.xml").iter("skipped")]
    assert mentions(skipped, "ram (accepted)", "173,000") and mentions(skipped, "period (accepted)")
    assert main(["run", "runs/sim"]) == 0 and main(["run", "runs/sim", "--check-boards", "--accept", "ram"]) == 4
    run = read_run(Path("runs/sim"))
    assert gs.judge(run) and gs.judge(run, check_boards=True, accept=["ram", "period"])
    (failed,) = (check for check in gs.judge(run, check_boards=True, accept=["period"]).checks if not check.passed)
    assert failed.limit == 173_000 < failed.measured
    with pytest.raises(GossamerError, match="no finding 'stack'"):
        gs.judge(run, check_boards=True, accept=["stack"])


def test_a_long_experiment_ends_as_soon_as_it_is_certain_to_fail(new, monkeypatch):
    monkeypatch.setattr(boards, "_LOOK_EVERY_S", 0.0)
    new(time={"round_every_s": 0.01})
    assert first_step() == 4 and read_run(Path("runs/sim")).rounds == 1
    assert first_step("cluster", "--accept", "period", "--out", "runs/accepted") == 0
    edit_experiment(time={"round_every_s": 0.2, "checkpoint_every": 1})  # Only the whole run tells this mean.
    assert first_step("cluster", "--out", "runs/mean") == 4 and read_run(Path("runs/mean")).rounds == 6


def test_a_private_run_has_the_bits_of_a_simulation_with_its_own_secret(new):
    new("csv", experiment={"rounds": 2}, train={"dp_noise": 1.0, "dp_clip": 1.0})
    assert first_step() == 2, "a new project declares no row public"
    edit_experiment(data={"test_fraction": 0.2})
    assert first_step() == 0
    again = ["run", "experiment.toml", "--equal-to", "runs/sim"]
    assert main([*again, "--on", "host"]) == 0
    assert main([*again, "--on", "sim"]) == 4, "nothing has confirmed these weights"
    assert main([*again, "--on", "host", "--set", "train.lr=0.2"]) == 4


def test_without_a_compiler_the_memory_is_not_evidence(new, monkeypatch, capsys):
    new(model=WIDE, experiment={"rounds": 1, "nodes": 5})
    monkeypatch.setenv("CC", "none")
    assert first_step() == 0 and mentions(capsys.readouterr().out, "not evidence", "memory", "C compiler")


def test_a_callback_that_overflows_its_stack_is_red_and_warns_in_older_workflows(new, capsys):
    new("sensor")
    head = "static void on_window(void *ctx, const gossamer_guess_t *guess)\n{\n"
    change(
        "main/main.c",
        head,
        head
        + 'char json[32768]; snprintf(json, sizeof json, "%d", guess->label); ESP_LOGD("", "%s", json); puts(json);\n',
    )
    change("main/main.c", "#include", "#include <stdio.h>\n#include")
    assert first_step("scores") == 4
    for text in told(capsys, "runs/scores.xml"):
        assert mentions(text, "stack: main.c:", "on_window", "34,", "4,096", "static", "--accept stack"), text
    result = gs.try_fleet("door.toml", seconds=1)
    assert mentions(capsys.readouterr().err, "warning: main.c:", "on_window", "4,096")
    assert not gs.judge(result, check_boards=True) and gs.judge(result, check_boards=True, accept=["stack"])


def test_a_sketch_that_overflows_its_stack_and_a_fleet_beyond_the_ram_are_red(new, capsys):
    new("arduino")
    Path("mine.ino").write_text("void setup() {}\nvoid loop() {\n  float readings[3000];\n}\n")
    assert first_step("scores") == 4
    assert mentions(told(capsys, "runs/scores.xml")[1], "mine.ino:2", "loop", "12,512", "8,192")
    assert first_step("scores", "--accept", "stack", "--set", "fleet.keep=8000") == 4
    assert mentions(told(capsys, "runs/scores.xml")[1], "ram: ", "180,000", "fleet.keep")


def test_a_pin_that_only_the_run_reveals_is_red_and_warns_in_older_workflows(new, capsys):
    new("sensor")
    calls = "gpio_get_level(pin); gpio_pullup_en(pin + 1); gpio_intr_disable(pin + 2); gpio_set_level(pin - 22, 0);"
    config = "gpio_config(&(gpio_config_t){.pin_bit_mask = 1ull << (pin + 6), .mode = GPIO_MODE_INPUT});"
    start = "gossamer_start(&app);"
    change("main/main.c", start, f"volatile int pin = 26; {calls} {config} gpio_reset_pin(pin + 9); {start}")
    assert main(["fleet", "try", "door.toml", "--seconds", "1", "--check-boards", "--junit", "runs/scores.xml"]) == 4
    for text in told(capsys, "runs/scores.xml"):
        assert mentions(text, "pin: the application of board 0", "flash", "choose a free pin", "--accept pin"), text
        assert set(re.findall(r"GPIO (\d+)", text)) == {"26", "27", "28", "32"}
    result = gs.try_fleet(
        "door.toml", seconds=1, set={"fleet.board": "xiao-esp32s3-sense", "fleet.device.check": False}
    )
    assert mentions(capsys.readouterr().err, "warning: the application", "GPIO 35", "PSRAM of xiao-esp32s3-sense")
    assert not gs.judge(result, check_boards=True)
    assert gs.judge(result, check_boards=True, accept=["pin"]).checks[1].passed


def test_a_sketch_with_too_much_data_is_red_and_a_smaller_one_hears_what_was_checked(new, capsys):
    new("arduino")
    Path("mine.ino").write_text("float rows[12000][GOSSAMER_FEATURES];\nvoid loop() { rows[0][0] = 1; }\n")
    assert first_step("scores") == 4
    assert mentions(told(capsys, "runs/scores.xml")[1], "ram: mine.ino:1", "rows takes 192,000", "make it smaller")
    change("mine.ino", "12000", "8000")
    assert first_step("scores") == 0
    checked = capsys.readouterr().out.partition("checked: ")[2].partition("\n")[0]
    assert mentions(checked, "RAM and flash", "sketch's static data", "allocations of constant size", "stacks", "ADC")


def test_an_allocation_beyond_the_free_memory_is_red_unless_there_is_psram(new, capsys):
    new("sensor")
    start = "gossamer_start(&app);"
    change("main/main.c", start, f"{start} static char *volatile kept; kept = calloc(100000, 4); kept[7] = 1;")
    words = ["fleet", "try", "door.toml", "--seconds", "1", "--junit", "runs/scores.xml"]
    assert main([*words, "--check-boards"]) == 4
    for text in told(capsys, "runs/scores.xml"):
        assert mentions(text, "ram: ", "'main'", "400,000", "NULL", "CONFIG_SPIRAM=y", "--accept ram"), text
    assert main([*words, "--check-boards", "--accept", "ram"]) == 0
    assert mentions(capsys.readouterr().out, "ram (accepted)", "400,000")
    result = gs.try_fleet("door.toml", seconds=1)
    assert mentions(capsys.readouterr().err, "warning: on board", "400,000") and not gs.judge(result, check_boards=True)
    change("sdkconfig.defaults", "CONFIG_GOSSAMER_RADIO=y", "CONFIG_GOSSAMER_RADIO=y\nCONFIG_SPIRAM=y")
    assert main([*words, "--check-boards"]) == 0
    checked = capsys.readouterr().out.partition("checked: ")[2].partition("\n")[0]
    assert (
        mentions(checked, "static data", "allocations in this run", "stacks", "sensor's bus") and "ADC" not in checked
    )


def test_findings_of_one_kind_have_different_names_in_the_junit_file(new):
    power = dict.fromkeys(("send", "listen", "compute", "idle", "sleep", "flash"), "1 mA")
    new(energy={"wait": "sleep", "power": power})
    assert first_step() == 4
    names = [case.get("name") for case in ElementTree.parse("runs/boards.xml").iter("testcase")]
    assert names == ["--check-boards firmware", "--check-boards firmware (2)"]
