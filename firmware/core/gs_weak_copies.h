/* Keeps builds linking that still list the source files of the first release (commit 24c00dd). Only gs_gist.c
   includes this file, and only when it is compiled by itself.

   That list names gs_gist.c, but not the nine files at the end, which were added later. So gs_gist.c compiles them
   on their behalf. A build that takes the whole folder compiles them a second time, and would get duplicate symbols.
   Each of their external symbols is therefore weak here: the linker prefers the other definition, and --gc-sections
   drops the copy. Gossamer's builds for the PC and for bare metal do not compile these copies at all.

   A new external symbol in one of the nine files needs a line here, or tests/test_released.py fails. A new file needs
   none, because it becomes a part of a released one (docs/contributing/extending.md#a-c-file). */
#ifndef GS_WEAK_COPIES_H
#define GS_WEAK_COPIES_H

#pragma weak gs_node_tell_error
#pragma weak gs_fifo_accepts
#pragma weak gs_fifo_get
#pragma weak gs_fifo_get_slice
#pragma weak gs_fifo_keep
#pragma weak gs_fifo_move
#pragma weak gs_fifo_read
#pragma weak gs_fifo_take
#pragma weak gs_fifo_take_slice
#pragma weak gs_lend_is_small
#pragma weak gs_liar_is
#pragma weak gs_liar_value
#pragma weak gs_pull_bytes
#pragma weak gs_pull_forget
#pragma weak gs_pull_is_any
#pragma weak gs_pull_is_asked
#pragma weak gs_pull_send
#pragma weak gs_pull_take
#pragma weak gs_pull_want
#pragma weak gs_rank
#pragma weak gs_rank_encode
#pragma weak gs_rules_answer
#pragma weak gs_rules_arrived
#pragma weak gs_rules_ask
#pragma weak gs_rules_asked
#pragma weak gs_rules_begin_round
#pragma weak gs_rules_bias_start
#pragma weak gs_rules_compute
#pragma weak gs_rules_evict_strangers
#pragma weak gs_rules_fail
#pragma weak gs_rules_failed
#pragma weak gs_rules_failed_at
#pragma weak gs_rules_fit
#pragma weak gs_rules_forget_peers
#pragma weak gs_rules_gradient
#pragma weak gs_rules_hear
#pragma weak gs_rules_is_batch_norm
#pragma weak gs_rules_kept_bytes
#pragma weak gs_rules_layer_end
#pragma weak gs_rules_layer_start
#pragma weak gs_rules_merge
#pragma weak gs_rules_message_weight
#pragma weak gs_rules_move_sender
#pragma weak gs_rules_names
#pragma weak gs_rules_own_weight
#pragma weak gs_rules_pack
#pragma weak gs_rules_pack_from
#pragma weak gs_rules_pack_units
#pragma weak gs_rules_pack_units_from
#pragma weak gs_rules_peer
#pragma weak gs_rules_rank
#pragma weak gs_rules_read
#pragma weak gs_rules_report
#pragma weak gs_rules_scratch_bytes
#pragma weak gs_rules_see_loss
#pragma weak gs_rules_send
#pragma weak gs_rules_sender
#pragma weak gs_rules_share
#pragma weak gs_rules_start_anew
#pragma weak gs_rules_validate
#pragma weak gs_segment_encode
#pragma weak gs_segment_encode_part
#pragma weak gs_segment_parse
#pragma weak gs_segment_send
#pragma weak gs_segment_walk
#pragma weak gs_slice_encode
#pragma weak gs_slice_find
#pragma weak gs_slice_message_bytes
#pragma weak gs_slice_parse
#pragma weak gs_slice_walk
#pragma weak gs_node_begin_ticks
#pragma weak gs_node_end_ticks
#pragma weak gs_node_key
#pragma weak gs_node_send
#pragma weak gs_node_tell
#pragma weak gs_node_validate
#pragma weak gs_node_validate_some

#include "gs_error.c"
#include "gs_fifo.c"
#include "gs_liar.c"
#include "gs_pull.c"
#include "gs_rank.c"
#include "gs_rules.c"
#include "gs_segment.c"
#include "gs_send.c"
#include "gs_validate.c"

#endif
