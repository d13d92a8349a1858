"""The files that releases had in firmware/core and firmware/fleet. Never add to these lists.

The *hosts* together include all sources, and the other C files are empty. Only a host that every release lists may
include more than its namesake.
"""

from typing import Final

CORE_HOSTS: Final = """
    gs_alone.c gs_cobs.c gs_config.c gs_conv.c gs_conv_lanes.c gs_conv_product.c gs_crc.c gs_dense.c gs_depthwise.c
    gs_err.c gs_index.c gs_loss.c gs_lr.c gs_math.c gs_memory.c gs_merge.c gs_model.c gs_nn.c gs_node.c gs_norm.c
    gs_optimizer.c gs_perceptron.c gs_perceptron_lanes.c gs_policy.c gs_pool.c gs_product.c gs_quant.c gs_rng.c
    gs_robust.c gs_round.c gs_sha256.c gs_units.c gs_wire.c
"""
CORE_EMPTY: Final = """
    gs_blocks.c gs_channels.c gs_conv_blocks.c gs_conv_lists.c gs_error.c gs_fifo.c gs_frugal.c gs_gist.c gs_lean.c
    gs_liar.c gs_panel.c gs_profile.c gs_pull.c gs_rank.c gs_rates.c gs_reader.c gs_roles.c gs_rules.c
    gs_rules_packing.c gs_rules_step.c gs_rules_waiting.c gs_segment.c gs_send.c gs_slice.c gs_sparse.c
    gs_sparse_perceptron.c gs_task.c gs_task_autoencoder.c gs_task_classification.c gs_task_detection.c
    gs_task_multi_label.c gs_task_regression.c gs_terms.c gs_validate.c gs_weak_copies.h
"""
CORE_HEADERS: Final = """
    gs_adaloss.h gs_adastair.h gs_batch_norm.h gs_below.h gs_blocks.h gs_blocks_xtensa.h gs_bytes.h gs_channels.h
    gs_channels_xtensa.h gs_cobs.h gs_config.h gs_conv.h gs_conv_blocks.h gs_conv_lists.h gs_conv_product.h
    gs_cosine_rate.h gs_crc.h gs_dense.h gs_depthwise.h gs_err.h gs_fifo.h gs_frugal.h gs_index.h gs_inline.h
    gs_lanes.h gs_lean.h gs_lend.h gs_liar.h gs_loops.h gs_loops_xtensa.h gs_loss.h gs_lr.h gs_math.h
    gs_memory_internal.h gs_model.h gs_nn.h gs_node.h gs_node_internal.h gs_norm.h gs_optimizer.h gs_outgoing.h
    gs_own_rules.h gs_panel.h gs_panel_xtensa.h gs_pass.h gs_perceptron.h gs_plan.h gs_pointwise.h gs_policies.h
    gs_policy.h gs_pool.h gs_product.h gs_profile.h gs_pull.h gs_quant.h gs_rank.h gs_reader.h gs_rng.h gs_robust.h
    gs_rules.h gs_rules_internal.h gs_rules_math.h gs_samples.h gs_segment.h gs_sha256.h gs_short_math.h gs_slice.h
    gs_sparse.h gs_spec.h gs_squash.h gs_statistics.h gs_sweep.h gs_task.h gs_terms.h gs_tuned.h gs_turn.h gs_units.h
    gs_wire.h gs_words.h samplewise/gs_chacha.h samplewise/gs_hessian.h samplewise/gs_private.h
    samplewise/gs_samplewise.h samplewise/gs_scoring.h
"""
CORE_KERNELS: Final = """
    gs_q8.h gs_q8_channels.h gs_q8_conv.c gs_q8_conv.h gs_q8_convert.c gs_q8_convert.h gs_q8_dense.c gs_q8_dense.h
    gs_q8_depthwise.c gs_q8_depthwise.h gs_q8_elementwise.c gs_q8_elementwise.h gs_q8_lstm.c gs_q8_lstm.h gs_q8_map.c
    gs_q8_map.h gs_q8_matrix.c gs_q8_matrix.h gs_q8_move.c gs_q8_move.h gs_q8_pool.c gs_q8_pool.h gs_q8_reduce.c
    gs_q8_reduce.h gs_q8_resize.c gs_q8_resize.h gs_q8_softmax.c gs_q8_softmax.h gs_q8_svdf.c gs_q8_svdf.h
    gs_q8_transpose_conv.c gs_q8_transpose_conv.h gs_q8_vector.c gs_q8_vector.h gs_q8_window.c gs_q8_window.h
"""

FLEET_HOSTS: Final = """
    gossamer.c gs_answers.c gs_around.c gs_fleet.c gs_fleet_config.c gs_front.c gs_here.c gs_keep.c gs_log.c
    gs_notes.c gs_owner.c gs_pilot.c gs_recent.c
"""
FLEET_EMPTY: Final = """
    gossip/gs_gossip.c gs_actions.c gs_asking.c gs_bridges.c gs_bursts.c gs_bursts_attendance.c gs_bursts_gossip.c
    gs_bursts_handover.c gs_bursts_heirs.c gs_bursts_lists.c gs_bursts_news.c gs_bursts_radio.c gs_bursts_routes.c
    gs_coach.c gs_discriminant.c gs_feedback.c gs_front_impact.c gs_front_levels.c gs_front_mel.c gs_front_model.c
    gs_front_motion.c gs_front_raw.c gs_front_rows.c gs_front_sound.c gs_front_vibration.c gs_front_words.c
    gs_learner_anomaly.c gs_learner_examples.c gs_learner_network.c gs_ledger.c gs_ledger_copies.c gs_ledger_open.c
    gs_ledger_own.c gs_ledger_rescue.c gs_ledger_undo.c gs_lesson.c gs_light.c gs_outputs.c gs_outputs_flash.c
    gs_outputs_radio.c gs_periodic.c gs_periodic_radio.c gs_release_halves.c gs_release_transfer.c gs_release_trial.c
    gs_row.c gs_seal.c gs_sense.c gs_show.c gs_signals.c gs_signature.c gs_spacing.c gs_sync.c gs_tallies.c gs_typed.c
    gs_undo.c gs_update.c gs_voters.c
"""
FLEET_HEADERS: Final = """
    gossip/gs_airtime.h gossip/gs_gossip.h gossip/gs_trickle.h gs_actions.h gs_around.h gs_asking.h gs_audio_rate.h
    gs_bridges.h gs_bursts.h gs_coach.h gs_commands.h gs_cosine.h gs_discriminant.h gs_drift.h gs_feedback.h
    gs_fleet.h gs_fleet_config.h gs_fleet_internal.h gs_front.h gs_front_sound.h gs_given.h gs_hold.h gs_interest.h
    gs_keep.h gs_learner.h gs_learner_network.h gs_ledger.h gs_ledger_internal.h gs_lesson.h gs_light.h gs_log.h
    gs_machine.h gs_nearest.h gs_os.h gs_outputs.h gs_periodic.h gs_readings.h gs_recent.h gs_release.h
    gs_release_halves.h gs_rest.h gs_row.h gs_seal.h gs_sense.h gs_show.h gs_signals.h gs_signature.h gs_spacing.h
    gs_spot.h gs_sync.h gs_tallies.h gs_typed.h gs_vibration.h gs_voters.h gs_watch.h
"""
