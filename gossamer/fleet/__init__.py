"""Run, build and judge fleets: boards that learn from their own sensors (docs/fleets/fleets.md)."""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.fleet._as_data.dataset import fleet_dataset
    from gossamer.fleet._as_data.options import burst_options
    from gossamer.fleet._as_data.samples import app_of
    from gossamer.fleet._as_data.start import cached_start
    from gossamer.fleet._broker.answering import AnsweringBroker
    from gossamer.fleet._broker.forget import Forgetter
    from gossamer.fleet._broker.person import Interview
    from gossamer.fleet._broker.questions import Answerer, Counts, Question, Teacher
    from gossamer.fleet._broker.status import requests_of
    from gossamer.fleet._browser.module import need_zig
    from gossamer.fleet._browser.server import serve_fleet
    from gossamer.fleet._browser.site import write_site
    from gossamer.fleet._building.backbone import export_backbone, runnable
    from gossamer.fleet._building.board_notes import describe_boards
    from gossamer.fleet._building.cautions import cautions, settle_bits
    from gossamer.fleet._building.chip_memory import ChipMemory
    from gossamer.fleet._building.default_folder import check_build_folder, check_flash_folder
    from gossamer.fleet._building.fingerprints import doubt_about_key, fingerprint_of, fingerprints_by_folder
    from gossamer.fleet._building.fit import board_sizes, check_backbone, check_fit
    from gossamer.fleet._building.front import front_sources, runnable_front
    from gossamer.fleet._building.frozen import describe_frozen, freezing_hint, network_with
    from gossamer.fleet._building.given import (
        check_output,
        describe_start,
        given_for,
        image_of,
        image_with_given,
        read_given,
    )
    from gossamer.fleet._building.learned_rows import row_checksum, write_learned_rows
    from gossamer.fleet._building.project import OUT, link_project, linked_folder
    from gossamer.fleet._building.receivers import check_receivers, receiver_notes, receiver_warnings
    from gossamer.fleet._building.recorded_lessons import IDLE_APP, lesson_warnings
    from gossamer.fleet._building.recordings import (
        Recordings,
        TraceReader,
        measure_scaling,
        read_recordings,
        scaling_for_spread,
    )
    from gossamer.fleet._building.row_tables import range_of, row_scaling
    from gossamer.fleet._building.rules import rules_sources, rules_text
    from gossamer.fleet._building.sample_privacy import ignore_samples, samples_block_of, tracking_warning
    from gossamer.fleet._building.samples_file import SAMPLES_FILE, dump_samples
    from gossamer.fleet._building.sdkconfig import (
        INBOX,
        OPEN_FRAMES,
        RADIO,
        RadioOptions,
        read_radio_options,
        sketch_radio_options,
    )
    from gossamer.fleet._building.trained_on import TrainedOn, by_class, choose_samples, fair_shares, samples_that_fit
    from gossamer.fleet._building.voters import check_meaning, describe_asking, leave_radio
    from gossamer.fleet._building.weights_file import BYTES_PER_UNIT, WEIGHTS_FILE, Given
    from gossamer.fleet._building.windows import BACKGROUND_TIMES, Labels, Windows
    from gossamer.fleet._chip.air import ChipAir
    from gossamer.fleet._chip.board import Margins
    from gossamer.fleet._chip.project import ChipProgram, build_for_chip, find_chip_tools
    from gossamer.fleet._devices.audit import DriverAudit, describe_driver, must_show_source
    from gossamer.fleet._devices.setup import pack_device
    from gossamer.fleet._flashing.broker_name import flashed_name
    from gossamer.fleet._flashing.cable import send_by_cable
    from gossamer.fleet._flashing.command import Dialog, FlashRequest, FlashResult, flash_fleet
    from gossamer.fleet._flashing.monitor import Keyboard
    from gossamer.fleet._flashing.network import (
        EACH_BOARD,
        broker_for_boards,
        changed_network,
        is_own_address,
        parse_broker,
        password_of,
    )
    from gossamer.fleet._flashing.nodes import fleet_concerns, plan_nodes, write_nodes
    from gossamer.fleet._flashing.plan import Placement
    from gossamer.fleet._flashing.report import report_board
    from gossamer.fleet._hil.air import BenchAir
    from gossamer.fleet._hil.installing import BenchOptions, install_for_test
    from gossamer.fleet._importing.command import ImportRequest, import_recordings
    from gossamer.fleet._importing.target import Sense
    from gossamer.fleet._messages import PIN_CAUSES, Line, Way
    from gossamer.fleet._numbers import by_position, derived_ids, needs_numbers
    from gossamer.fleet._quantity.rows import (
        TARGET,
        check_lessons,
        covering,
        full_rows,
        range_names,
        ranges_of,
        stored_inputs,
        stored_rows,
    )
    from gossamer.fleet._quantity.scores import Estimates, error_lines, error_text, error_warnings, reference_errors
    from gossamer.fleet._quantity.trial import add_references, all_estimates
    from gossamer.fleet._quantity.weights import answers_to, exported, fitted_to, target_of, with_rows
    from gossamer.fleet._releases.review import history
    from gossamer.fleet._releases.rollout import Plan, Rollout
    from gossamer.fleet._releases.signing import HEAD_BYTES
    from gossamer.fleet._releases.store import Store
    from gossamer.fleet._stacks.fit import stack_obstacles
    from gossamer.fleet._traces.audio import AUDIO, is_silent, read_audio
    from gossamer.fleet._traces.by_row import takes_rows
    from gossamer.fleet._traces.entries import Entry
    from gossamer.fleet._traces.folders import is_held_out, stated_labels
    from gossamer.fleet._traces.notes import say_once
    from gossamer.fleet._traces.pictures import INDEX, PICTURES, Shape, read_picture
    from gossamer.fleet._traces.rows import NOBODY, PINS
    from gossamer.fleet._trying.before_lessons import weigh_lessons
    from gossamer.fleet._trying.energy import Draw, Meter
    from gossamer.fleet._trying.espnow import REASSEMBLY, RadioModel, RadioReport, fits_radio
    from gossamer.fleet._trying.events import LIMITS, rate_bound
    from gossamer.fleet._trying.following import Follower
    from gossamer.fleet._trying.guess_file import write_guesses
    from gossamer.fleet._trying.lesson_summary import LessonSummary
    from gossamer.fleet._trying.limits import weigh_limits
    from gossamer.fleet._trying.narration import Narrator
    from gossamer.fleet._trying.notices import notice_rows, teach_run
    from gossamer.fleet._trying.playing import idle_trace, read_played, true_spans
    from gossamer.fleet._trying.results_wait import Results, after_lessons, postponed
    from gossamer.fleet._trying.review_file import write_review
    from gossamer.fleet._trying.score_table import (
        class_scores,
        count_text,
        score_notes,
        score_rows,
        scored_time,
        share_text,
        unit_of,
    )
    from gossamer.fleet._trying.scoring import Answers, explain_troubles, follows_reports, has_events, judge_boards
    from gossamer.fleet._trying.strain import Strain
    from gossamer.fleet._trying.try_folder import emptied, mark

share_lazily(globals())
