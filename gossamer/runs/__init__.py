"""Open a place by its name, and drive an experiment there: what the command line and programs share."""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily
from gossamer.older_names import keep_moved

keep_moved(__name__)

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.runs import _calibrating as calibrating
    from gossamer.runs._calibrating import Means
    from gossamer.runs._dialog import TerminalDialog
    from gossamer.runs._engines import check_engine
    from gossamer.runs._judging.boards import UnfitError, require_fit, watch_rounds
    from gossamer.runs._judging.junit import Case, write_junit
    from gossamer.runs._judging.newer import naming_newer_run
    from gossamer.runs._judging.runs import check_against_simulator, judge_run, lost_nodes
    from gossamer.runs._judging.studies import check_study, judge_study
    from gossamer.runs._judging.summary import append_summary
    from gossamer.runs._judging.thresholds import Thresholds, of_boards
    from gossamer.runs._judging.verdict import Check, Verdict, describe_verdict, junit_cases
    from gossamer.runs._needs import unmet_needs
    from gossamer.runs._profiles import check_cluster, check_profiles, room_notes, write_module_files
    from gossamer.runs._ray import RayWorkers
    from gossamer.runs._recovering import recover_weights

share_lazily(globals())
