/* The weights that teachers broadcast: which frames are new, and which this board repeats (SPEC.md 16.15).

   A frame names its burst, and each teacher has a window of frame numbers in that burst. So neither a second copy nor a
   recorded frame is merged or repeated, also in a fleet that is too large for the table of the boards around. */
#include "gs_bursts.h"

static gs_speaker_t *broadcasts_find(gs_speakers_t *speakers, uint16_t teacher)
{
    for (uint32_t i = 0; i < speakers->count; ++i) {
        if (speakers->each[i].id == teacher) {
            return &speakers->each[i];
        }
    }
    return NULL;
}

bool gs_broadcasts_has_heard(const gs_fleet_t *fleet, uint16_t teacher)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts->speakers.burst == bursts->call.number && broadcasts_find(&bursts->speakers, teacher);
}

/* Note a frame's number, and return whether it is new. A teacher for which there is no room is not heard. */
static bool broadcasts_is_new(gs_burst_state_t *bursts, const gs_frame_t *frame)
{
    gs_speakers_t *speakers = &bursts->speakers;
    if (speakers->burst != bursts->call.number) {
        speakers->burst = bursts->call.number;
        speakers->count = 0;
    }
    gs_speaker_t *speaker = broadcasts_find(speakers, frame->src);
    if (!speaker) {
        if (speakers->count == GS_BURST_TEACHERS_MAX) {
            return false;
        }
        speaker = &speakers->each[speakers->count++];
        *speaker = (gs_speaker_t){.id = frame->src};
    }
    gs_window_t window = {.greatest = speaker->greatest};
    memcpy(&window.seen, speaker->seen, sizeof speaker->seen);
    if (!gs_window_is_new(&window, frame->seq)) {
        return false;
    }
    gs_window_note(&window, frame->seq);
    speaker->greatest = window.greatest;
    memcpy(speaker->seen, &window.seen, sizeof speaker->seen);
    return true;
}

/* A frame for a single board is addressed to it, because the radio then retries. */
static void broadcasts_repeat(gs_fleet_t *fleet, gs_frame_t frame)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    if (gs_routes_find_asker(fleet, frame.src, &frame.dst)) {
        frame.round |= GS_BURST_REPEATED;
        const size_t len = gs_wire_pack(&frame, &fleet->key, radio->message);
        fleet->port.send(fleet->port.ctx, radio->message, len);
        radio->sent_bytes += (uint32_t)len;
    }
}

bool gs_broadcasts_admit(gs_fleet_t *fleet, gs_frame_t *frame)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    frame->round &= ~GS_BURST_REPEATED;
    frame->dst = GS_EVERYBODY;
    if (frame->src == fleet->id || frame->round != bursts->call.number || !bursts->call.is_on ||
        frame->len > gs_bursts_room(fleet->config) + GS_SEAL_BYTES || !gs_turns_suit_policy(fleet) ||
        !broadcasts_is_new(bursts, frame)) {
        return false;
    }
    broadcasts_repeat(fleet, *frame);
    return true;
}
