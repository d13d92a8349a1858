/* The numbers of a board's data frames, and the message RESUME.

   Neighbours drop a frame whose number they have seen, so a board must never use one twice, even after a restart. It
   therefore reserves numbers in the flash before it sends them, and starts again behind the reserved ones. */
#include "gs_learner_network.h"
#include "gs_node_internal.h"

#define NUMBERS_AHEAD 4096u /* of data frames, reserved at once: flash lasts */
#define NUMBERS_END 0xFFF00000u

/* --- reserving numbers -------------------------------------------------------------------------------------------- */

void gs_network_write_numbers(gs_fleet_t *fleet)
{
    uint8_t bytes[4 + GS_AROUND_NOTE_BYTES];
    gs_store_u32(bytes, fleet->reserved);
    const size_t len = 4 + gs_around_pack(&fleet->around, bytes + 4);
    (void)gs_keep_write_note(&fleet->keep, bytes, len);
}

void gs_network_read_numbers(gs_fleet_t *fleet)
{
    if (fleet->keep.note_bytes >= 4) {
        fleet->reserved = gs_load_u32(fleet->keep.note);
        gs_around_unpack(&fleet->around, fleet->keep.note + 4, fleet->keep.note_bytes - 4);
    }
}

void gs_network_reserve_number(gs_fleet_t *fleet, uint32_t seq)
{
    if (seq > fleet->reserved) {
        fleet->reserved = seq + NUMBERS_AHEAD;
        gs_network_write_numbers(fleet); /* ahead of the frame: a number must never come again */
    }
}

/* --- a flash that was erased, restored or replaced -------------------------------------------------------------- */

/* Such a board uses numbers again, and its frames look like replays. It cannot know that, so its neighbours tell it where to
   go on. Their windows never move back, and an old RESUME changes nothing. */
void gs_network_tell_resume(gs_fleet_t *fleet, uint16_t board)
{
    uint32_t greatest = gs_around_greatest(&fleet->around, board);
    for (uint32_t i = 0; i < fleet->node.state->peers; ++i) {
        const gs_peer_t *peer = &fleet->node.peers[i];
        greatest = peer->id == board && peer->window.greatest > greatest ? peer->window.greatest : greatest;
    }
    if (greatest > 0) {
        uint8_t payload[4];
        uint8_t packed[GS_HEADER_BYTES + sizeof payload + GS_TAG_BYTES];
        gs_frame_t frame = gs_fleet_next_frame(fleet, GS_MESSAGE_RESUME, board, payload, sizeof payload);
        frame.round = UINT32_MAX;
        gs_store_u32(payload, greatest);
        gs_pacer_of(fleet->config)->send(fleet, packed, gs_wire_pack(&frame, &fleet->key, packed));
    }
}

/* Give a data frame to the node; returns whether it was taken. */
static bool numbers_pass_to_node(gs_fleet_t *fleet, const uint8_t *frame, size_t len)
{
    const uint16_t from = gs_load_u16(frame + 4);
    const uint32_t seq = gs_load_u32(frame + 12);
    const uint32_t *counters = fleet->node.counters;
    const uint32_t refused = counters[GS_METRIC_DROPPED_REASSEMBLY] + counters[GS_METRIC_DROPPED_MALFORMED];
    const bool is_taken =
        gs_around_is_new(&fleet->around, from, seq) && gs_node_on_frame(&fleet->node, frame, len) == GS_OK;
    if (is_taken) {
        (void)gs_around_hear(&fleet->around, from, gs_fleet_now(fleet));
        gs_around_note(&fleet->around, from, seq);
        gs_signals_arrival(fleet, false);
    }
    /* A fragment that is refused may have closed a message. */
    if (is_taken || counters[GS_METRIC_DROPPED_REASSEMBLY] + counters[GS_METRIC_DROPPED_MALFORMED] != refused) {
        if (fleet->is_stepping && gs_notes_need_progress(fleet)) {
            const uint32_t progress[] = {fleet->node.phase, fleet->node.cursor};
            gs_notes_add(fleet, GS_NOTE_PROGRESS, progress, sizeof progress);
        }
        gs_notes_add(fleet, GS_NOTE_FRAME, frame, len);
    }
    return is_taken;
}

bool gs_network_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    const uint32_t *replays = &fleet->node.counters[GS_METRIC_DROPPED_REPLAY];
    const uint32_t before = *replays;
    if (bytes[1] != GS_MESSAGE_RESUME && numbers_pass_to_node(fleet, bytes, len)) {
        return true;
    }
    if (gs_wire_parse(&frame, bytes, len, &fleet->key) || frame.fragment > 0 ||
        (frame.dst != fleet->id && (frame.dst != GS_EVERYBODY || frame.type == GS_MESSAGE_RESUME))) {
        return false;
    }
    if (frame.type == GS_MESSAGE_RESUME) {
        const uint32_t greatest = frame.len >= 4 ? gs_load_u32(frame.payload) : 0;
        fleet->used_until = greatest > fleet->used_until && greatest < NUMBERS_END ? greatest : fleet->used_until;
    } else if (*replays != before || !gs_around_is_new(&fleet->around, frame.src, frame.seq)) {
        gs_network_tell_resume(fleet, frame.src);
    }
    return false;
}

void gs_network_skip_used_numbers(gs_fleet_t *fleet)
{
    if (fleet->used_until > fleet->node.state->data_seq) {
        gs_node_skip_numbers(&fleet->node, fleet->used_until);
        fleet->asked_for |= GS_ASK_CHAPTER; /* a replay takes the number from the state */
    }
}
