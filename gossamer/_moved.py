"""Find the modules that left the top of the package, and the private ones that have moved, by their former names.

`import gossamer` loads this file, so it imports nothing until one of these names is used. older_names.py does the rest.
"""

from __future__ import annotations

TYPE_CHECKING = False

if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import ModuleType

_UTILITIES = "broker cache files formats keys outcome processors selftest statistics streams table"
# Private modules are no API, but pickles of public objects name them. A row has the former package, the present one,
# and the modules that moved between them; `a:b` is one that was also renamed. The modules within a package follow it
# unless they have a row.
_PRIVATE = (
    ("", "_extras", "_speech:speech _typed:typed"),
    ("", "fleet", "_new"),
    ("", "runs", "_measuring:_metrics"),
    ("_exporting", "_extras", "backbones esphome"),
    ("_exporting", "_extras.backbones", "picture_scaling"),
    ("_exporting", "fleet._firmware", "arduino"),
    ("_new", "", "starts:_starters"),
    ("_new", "_extras.browser", "site:starters"),
    ("_new", "fleet._new", "from_run signals tables"),
    ("_new", "runs", "ci:_workflow"),
    ("_study", "fleet._as_data", "_best:best_settings"),
    ("_study", "fleet._trial", "_fleet_report:study_report _fleets:study_file"),
    ("experiment", "fleet", "_fleets:_config"),
    ("experiment._fleets", "fleet._as_data", "as_data:tables earlier_runs planning start:from_weights"),
    ("fleet", "_extras", "_browser:browser"),
    ("fleet", "fleet", "_building:_image _flashing:_hardware _quantity:_scoring _trying:_trial"),
    ("fleet", "fleet._firmware", "_stacks:application"),
    ("fleet", "fleet._folder", "_releases:releases"),
    ("fleet", "fleet._hardware", "_chip:emulated _hil:usb"),
    ("fleet", "fleet._protocol", "_board_events:board_events _messages:messages _numbers:numbers"),
    ("fleet", "fleet._traces", "_importing:importing"),
    ("fleet", "fleet._twin", "_board_process:board_process _devices:devices"),
    ("fleet._broker", "fleet._protocol", "lessons sealing"),
    ("fleet._building", "fleet._esp_idf", "app_options board_files board_notes project:cmake sdkconfig"),
    ("fleet._building", "fleet._firmware", "cautions chip_memory receivers"),
    ("fleet._building", "fleet._folder", "changes default_folder fingerprints register sample_privacy"),
    ("fleet._building", "fleet._image", "fit:memory"),
    ("fleet._building", "fleet._protocol", "journal_sizes"),
    ("fleet._building", "fleet._traces.synthetic", "formants voices"),
    ("fleet._building", "fleet._weights", "adapting given:starting given_classes:classes kept_layers protection"),
    ("fleet._building", "fleet._weights", "recorded_lessons"),
    ("fleet._building", "hil._idf", "tables:partition_tables"),
    ("fleet._devices", "fleet._twin", "audit:driver_audit"),
    ("fleet._firmware", "fleet._firmware", "stacks:application"),
    ("fleet._firmware.stacks", "fleet._firmware.application", "fit:stacks"),
    ("fleet._flashing", "hil._idf", "contents idf idf_windows network node_program nodes sectors"),
    ("fleet._quantity", "fleet._image", "weights:regression"),
    ("fleet._quantity", "fleet._scoring", "scores:errors trial:error_table"),
    ("fleet._quantity", "fleet._traces", "rows:targets"),
    ("fleet._releases", "fleet._broker", "courier rollout"),
    ("fleet._releases", "fleet._folder.releases", "building:numbering"),
    ("fleet._stacks", "fleet._firmware.application", "fit:stacks"),
    ("fleet._trying", "fleet._scoring", "events guess_file guesses lesson_book lesson_effect lesson_summary limits"),
    ("fleet._trying", "fleet._scoring", "results_wait score_table scoring"),
    ("fleet._trying", "fleet._scoring.machines", "appliance_runs clipping faults:anomalies notices"),
    ("fleet._trying", "fleet._traces", "playing"),
    ("fleet._trying", "fleet._twin", "crashes energy log_lines missing_names outputs"),
    ("fleet._trying", "fleet._twin.radio", "espnow medium strain:load traffic"),
    ("models", "fleet._as_data", "_fleet_data:source"),
    ("rules", "rules._c", "_c_built_in:built_in _c_class:classes _c_comments:comments _c_function:function"),
    ("rules", "rules._c", "_c_names:names _c_policy:policy"),
    ("rules", "rules._checking", "_checks:checks _option_readers:option_readers _sends:sends _warnings:warnings"),
    ("rules", "rules._checking", "_writes:writes"),
    ("rules", "rules._python", "_array_loops:array_loops _python_form:form"),
    ("rules", "rules._reading", "_evaluate:evaluate _file:file _imported:imported _lookup:lookup"),
    ("rules", "rules._reading", "_read_class:classes _read_method:method _without_running:without_running"),
    ("runs", "fleet._trial", "_asking:asking _fleet_study:study _teacher:teacher"),
    ("runs", "hil._idf", "_wireless:wireless"),
    ("runs._judging", "fleet._trial", "fleets:judging"),
    ("twin_emu._checks", "fleet._trial", "fleet:on_emulator"),
    ("twin_emu._machines", "fleet._trial", "sensor:emulated_sensor"),
)


def _full_name(package: str, module: str) -> str:
    return f"gossamer.{package}.{module}" if package else f"gossamer.{module}"


MOVED = {
    "gossamer.air": "gossamer._network",
    "gossamer.comparison": "gossamer._results.comparison",
    "gossamer.door": "gossamer._api",
    "gossamer.logs": "gossamer._results.logs",
    "gossamer.starts": "gossamer._starters",
    "gossamer.trials": "gossamer._study",
    "gossamer.words": "gossamer._util.text",
    **{f"gossamer.{name}": f"gossamer._util.{name}" for name in _UTILITIES.split()},
    **{
        _full_name(former, module.partition(":")[0]): _full_name(present, module.rpartition(":")[2])
        for former, present, modules in _PRIVATE
        for module in modules.split()
    },
}


class MovedFinder:
    """An entry of sys.meta_path. It must come first, as an updated clone may still have a folder door/__pycache__."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return the spec of a moved module's alias, or None for any other name."""
        if fullname not in MOVED:
            return None
        from gossamer.older_names import add_moved

        return add_moved(MOVED).find_spec(fullname, path, target)
