/* What becomes of the lessons of a board that is replaced or forgotten (SPEC.md 16.9). */
#include "gs_bursts.h"
#include "gs_node_internal.h"

/* A forgotten tally also beats the later ones that the forgetting board has not seen. */
#define HEIRS_VERSIONS_AHEAD 65536u
#define HEIRS_VERSIONS_SLOW 0x40000000u /* From here on it is only 1 ahead, so that the versions do not run out. */
#define HEIRS_PATIENCE_MS 60000u        /* for neighbours that never agree */

/* --- replacing a board ------------------------------------------------------------------------------------------ */

/* Add a predecessor's tally to those of earlier ones. Its checksum shows whether a start before this one has done so. */
static void heirs_keep_tally(gs_fleet_t *fleet, uint32_t label, const gs_tally_t *left)
{
    gs_tallies_t *tallies = &gs_bursts_of(fleet)->tallies;
    const gs_tally_t *earlier = gs_tallies_draft_next(tallies, label, gs_heirs_predecessors_of(fleet->id));
    gs_tally_t *draft = tallies->draft;
    if (earlier->lessons == left->crc) {
        return;
    }
    const uint32_t count = (uint32_t)earlier->count + left->count;
    memcpy(draft->mean, left->mean, tallies->tally_bytes - sizeof *draft);
    for (uint32_t i = 0; fleet->config->bursts.has_means && earlier->count > 0 && i < fleet->config->row_bytes; ++i) {
        const uint32_t sum = (uint32_t)earlier->count * earlier->mean[i] + (uint32_t)left->count * left->mean[i];
        draft->mean[i] = (uint8_t)((count / 2 + sum) / count);
    }
    draft->mark = GS_TALLY_INHERITED;
    draft->lessons = left->crc;
    draft->count = (uint16_t)gs_min_u32(count, fleet->config->shard_max);
    draft->signatures = left->signatures;
    gs_tallies_publish(tallies);
}

static void heirs_inherit(gs_fleet_t *fleet, uint32_t label)
{
    gs_tallies_t *tallies = &gs_bursts_of(fleet)->tallies;
    const gs_tally_t *left = gs_tallies_count(tallies, label);
    const uint8_t withdrawals = left->withdrawals;
    if (tallies->draft->count == 0 && !gs_tallies_slot_for(tallies, label, gs_heirs_predecessors_of(fleet->id))) {
        return; /* The class has no room for the predecessors, so the old tally stays until there is a new one. */
    }
    if (tallies->draft->count < left->count) {
        heirs_keep_tally(fleet, label, left);
        (void)gs_tallies_count(tallies, label);
    }
    tallies->draft->withdrawals = withdrawals; /* The smaller count takes nothing back. */
    gs_tallies_publish(tallies);
}

/* --- forgetting a board ----------------------------------------------------------------------------------------- */

/* Returns how many samples are withdrawn. */
static uint32_t heirs_forget_tally(gs_tallies_t *tallies, uint32_t label, uint16_t board)
{
    const gs_tally_t *before = gs_tallies_draft_next(tallies, label, board);
    const uint32_t count = before->count;
    if (count > 0) {
        tallies->draft->mark = GS_TALLY_FORGOTTEN;
        if (before->version < HEIRS_VERSIONS_SLOW) {
            tallies->draft->version = before->version + HEIRS_VERSIONS_AHEAD;
        }
        ++tallies->draft->withdrawals;
        gs_tallies_publish(tallies);
    }
    return count;
}

/* The tally goes last, so that a board finishes this after a power cut. */
static void heirs_obey_forgetting(gs_fleet_t *fleet, uint32_t label)
{
    gs_tallies_t *tallies = &gs_bursts_of(fleet)->tallies;
    gs_network_remove_class(fleet, label);
    if (gs_tallies_count(tallies, label)->version > 0) {
        gs_tallies_publish(tallies);
    }
}

void gs_heirs_forget(gs_fleet_t *fleet, uint16_t board)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint32_t words[] = {board, 0};
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        words[1] += heirs_forget_tally(&bursts->tallies, label, board);
        words[1] += heirs_forget_tally(&bursts->tallies, label, gs_heirs_predecessors_of(board));
        if (board == fleet->id) { /* at once, so that the next lessons stay */
            heirs_obey_forgetting(fleet, label);
        }
    }
    if (board == fleet->id && gs_keep_remove_aside(&fleet->keep) != GS_OK) {
        gs_fleet_set_trouble(fleet, GS_TROUBLE_SAMPLES, true);
    }
    gs_owner_log(fleet, "board # is forgotten; samples withdrawn: #", words[0], words[1]);
    gs_notes_tell(fleet, GS_NOTE_FORGOTTEN, words, sizeof words);
}

/* --- this board's tallies from elsewhere ------------------------------------------------------------------------ */

void gs_heirs_expect(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    bursts->expects_heritage = true;
    bursts->heritage_ms = gs_fleet_now(fleet);
}

void gs_heirs_watch(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (bursts->expects_heritage && (gs_topic_is_settled(&bursts->radio.topic) ||
                                     gs_fleet_since(fleet, bursts->heritage_ms) >= HEIRS_PATIENCE_MS)) {
        bursts->expects_heritage = false;
        bursts->must_count = true;
    }
}

bool gs_heirs_finish_forgetting(gs_fleet_t *fleet, uint32_t label)
{
    if (gs_tallies_of(&gs_bursts_of(fleet)->tallies, label, fleet->id)->mark != GS_TALLY_FORGOTTEN) {
        return false;
    }
    gs_owner_log(
        fleet, "this board's lessons were withdrawn by `forget` on another board; removing its samples of the @ class",
        label + 1, 0);
    heirs_obey_forgetting(fleet, label);
    return true;
}

bool gs_heirs_settle(gs_fleet_t *fleet, uint32_t label)
{
    if (gs_heirs_finish_forgetting(fleet, label)) {
        return true;
    }
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_tally_t *own = gs_tallies_of(&bursts->tallies, label, fleet->id);
    if (!own->is_local && own->count > 0 && fleet->keep.count > 0) {
        if (bursts->expects_heritage) {
            return false;
        }
        heirs_inherit(fleet, label);
    }
    return true;
}
