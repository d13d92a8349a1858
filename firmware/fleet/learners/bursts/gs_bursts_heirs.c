/* What becomes of the lessons of a board that is replaced or forgotten (SPEC.md 16.9). */
#include "../../regions/gs_regions.h"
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

/* Return a version that beats all which the other boards can have made from this one. */
static uint32_t heirs_version_ahead_of(const gs_tally_t *tally)
{
    return tally->version + (tally->version < HEIRS_VERSIONS_SLOW ? HEIRS_VERSIONS_AHEAD : 1);
}

/* Empty the tallies with a board's number. Returns how many samples they had. */
static uint32_t heirs_forget_tallies(gs_tallies_t *tallies, uint16_t board)
{
    uint32_t samples = 0;
    for (uint32_t label = 0; label < tallies->fleet->config->model.classes; ++label) {
        const gs_tally_t *before = gs_tallies_draft_next(tallies, label, board);
        if (before->count > 0) {
            samples += before->count;
            tallies->draft->mark = GS_TALLY_FORGOTTEN;
            tallies->draft->version = heirs_version_ahead_of(before);
            ++tallies->draft->withdrawals;
            gs_tallies_publish(tallies);
        }
    }
    return samples;
}

/* Lessons without a tally have left their traces in the weights too, but only a withdrawal makes the fleet train again. So
   one is added to a tally that has crowded them out. All boards choose the same one. */
static void heirs_withdraw_uncounted(gs_tallies_t *tallies, uint16_t board)
{
    const gs_config_t *config = tallies->fleet->config;
    for (uint32_t label = 0; label < config->model.classes; ++label) {
        const uint32_t slots = gs_tallies_slot_for(tallies, label, board) ? 0 : config->bursts.teachers;
        const gs_tally_t *highest = NULL;
        for (uint32_t slot = 0; slot < slots; ++slot) {
            const gs_tally_t *tally = gs_tallies_at(tallies, label, slot);
            if (tally->count > 0 && tally->mark != GS_TALLY_INHERITED && (!highest || tally->board > highest->board)) {
                highest = tally;
            }
        }
        if (highest) {
            gs_tally_t *draft = memcpy(tallies->draft, highest, tallies->tally_bytes);
            draft->mark = GS_TALLY_REISSUED;
            ++draft->version;
            ++draft->withdrawals;
            gs_tallies_publish(tallies);
            return;
        }
    }
}

/* Remove a class's exposed samples, and its unlabelled windows. Returns how many there were. */
static uint32_t heirs_remove_exposed(gs_fleet_t *fleet, uint32_t label)
{
    const gs_keep_t *keep = &fleet->keep;
    const uint32_t before = keep->count;
    for (uint32_t place = before; place-- > 0;) {
        if (keep->labels[place] == label &&
            (keep->numbers[place] <= gs_exposure_newest(fleet) || keep->quiet[place] == GS_BY_NOBODY)) {
            gs_network_remove_sample(fleet, place);
        }
    }
    return before - keep->count;
}

/* The request stays open until the end, so that the board finishes this after a power cut. Its new tallies beat the
   forgotten ones that are still on their way, which would otherwise remove later lessons. */
static void heirs_obey_forgetting(gs_fleet_t *fleet)
{
    gs_tallies_t *tallies = &gs_bursts_of(fleet)->tallies;
    (void)gs_requests_open(fleet, fleet->id);
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        const uint32_t removed = heirs_remove_exposed(fleet, label);
        const gs_tally_t *before = gs_tallies_count(tallies, label);
        if (removed > 0 && before->count > 0) { /* Lessons that the tally lacked can hide that its count has fallen. */
            tallies->draft->withdrawals = (uint8_t)(before->withdrawals + 1);
        }
        if (before->version > 0) {
            tallies->draft->version = heirs_version_ahead_of(before) + 1;
            gs_tallies_publish(tallies);
        }
    }
    (void)gs_keep_remove_aside(&fleet->keep, gs_exposure_newest(fleet));
    if (fleet->regions) { /* The next lesson would hide that the store has shrunk. */
        gs_regions_review(fleet);
    }
    gs_requests_close(fleet, fleet->id);
}

void gs_heirs_forget(gs_fleet_t *fleet, uint16_t board)
{
    gs_tallies_t *tallies = &gs_bursts_of(fleet)->tallies;
    const bool is_own = board == fleet->id;
    if (is_own) { /* This comes before the request, which a start after a power cut would obey. */
        gs_exposure_expose_all(fleet);
    }
    const bool is_repeat = gs_requests_is_open(fleet, board);
    const bool is_told = gs_requests_open(fleet, board);
    const bool has_room = gs_tallies_have_room_for(tallies, board);
    uint32_t words[] = {board, heirs_forget_tallies(tallies, board)};
    if (words[1] == 0 && is_told && !is_repeat && (!is_own || fleet->keep.count > 0)) {
        heirs_withdraw_uncounted(tallies, board);
    }
    if (is_own) { /* at once, so that the next lessons stay */
        words[1] = words[1] > fleet->keep.count ? words[1] : fleet->keep.count;
        heirs_obey_forgetting(fleet);
    }
    words[1] += heirs_forget_tallies(tallies, gs_heirs_predecessors_of(board));
    if (!has_room && !is_told) {
        gs_owner_log(fleet,
                     "board # may keep its lessons, because # other boards have yet to forget theirs; call `forget` on "
                     "that board",
                     board, GS_REQUESTS_MAX);
        return;
    }
    gs_owner_log(
        fleet,
        has_room || is_own
            ? "board # is forgotten; samples withdrawn: #"
            : "board # is told to forget; # samples are withdrawn now, and any others once that board has heard of it",
        words[0], words[1]);
    if (gs_requests_is_open(fleet, board)) {
        gs_owner_log(fleet,
                     "the request stays open until board # hears it; that board keeps the lessons that it has not "
                     "shared by then",
                     board, 0);
    }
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

/* A forgotten tally counts as a request, since it may arrive first, or come from a flash that holds no requests. */
bool gs_heirs_is_forgotten(const gs_fleet_t *fleet)
{
    bool is_forgotten = gs_requests_is_open(fleet, fleet->id);
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        is_forgotten |= gs_tallies_of(&gs_bursts_of(fleet)->tallies, label, fleet->id)->mark == GS_TALLY_FORGOTTEN;
    }
    return is_forgotten;
}

void gs_heirs_finish_forgetting(gs_fleet_t *fleet)
{
    if (!gs_heirs_is_forgotten(fleet)) {
        return;
    }
    const uint32_t before = fleet->keep.count;
    heirs_obey_forgetting(fleet);
    if (fleet->keep.count < before) {
        gs_owner_log(fleet, "this board's lessons were withdrawn by `forget` on another board; removing its # samples",
                     before - fleet->keep.count, 0);
    }
    gs_owner_log_spared(fleet, fleet->keep.count);
}

bool gs_heirs_settle(gs_fleet_t *fleet, uint32_t label)
{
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
