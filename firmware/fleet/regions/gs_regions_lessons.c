/* How a board's region follows its lessons, and their withdrawal (SPEC.md 15.25). */
#include "gs_crc.h"
#include "gs_regions.h"

#define REGIONS_JOINING_MARGINS 4u     /* Gaps are squares, so this is twice the margin's distance. */
#define REGIONS_FORGETTING_LEAD 65536u /* A forgotten region also beats versions that are still on their way. */

static uint32_t regions_raise_version(uint32_t version, uint32_t steps)
{
    return version < UINT32_MAX - steps ? version + steps : UINT32_MAX;
}

/* Make a draft the next version of this board's region. It is in flash before another board can hear of it. */
static void regions_publish(gs_fleet_t *fleet, gs_region_t *draft)
{
    gs_regions_t *regions = fleet->regions;
    if (draft->version == 0) {
        draft->board = fleet->id;
        draft->life = (uint16_t)gs_crc32(0, fleet->port.nonce, GS_NONCE_BYTES);
    }
    draft->version = regions_raise_version(draft->version, 1);
    gs_fleet_enter(fleet);
    regions->local = *draft;
    gs_fleet_leave(fleet);
    gs_regions_save_local(fleet);
    (void)gs_regions_merge(fleet, draft);
}

static void regions_remove_box(gs_region_t *draft, uint32_t *founders, uint32_t index)
{
    --draft->count;
    for (uint32_t i = index; i < draft->count; ++i) {
        draft->boxes[i] = draft->boxes[i + 1];
        founders[i] = founders[i + 1];
    }
    memset(&draft->boxes[draft->count], 0, sizeof(gs_box_t));
    founders[draft->count] = 0;
}

/* --- lessons ---------------------------------------------------------------------------------------------------- */

typedef struct {
    uint32_t index;
    uint32_t gap; /* UINT32_MAX if there is no box */
} regions_nearest_t;

static regions_nearest_t regions_find_nearest(const gs_box_t *boxes, uint32_t count, const gs_box_t *box)
{
    regions_nearest_t nearest = {0, UINT32_MAX};
    for (uint32_t i = 0; i < count; ++i) {
        const uint32_t gap = gs_box_gap(&boxes[i], box);
        if (gap < nearest.gap) {
            nearest = (regions_nearest_t){i, gap};
        }
    }
    return nearest;
}

/* Join the two closest boxes if their gap is below `gap`, and return whether it was. */
static bool regions_join_closest(gs_region_t *draft, uint32_t *founders, uint32_t gap)
{
    regions_nearest_t older = {0, gap};
    uint32_t newer = 0;
    for (uint32_t i = 1; i < draft->count; ++i) {
        const regions_nearest_t nearest = regions_find_nearest(draft->boxes, i, &draft->boxes[i]);
        if (nearest.gap < older.gap) {
            older = nearest;
            newer = i;
        }
    }
    if (newer > 0) {
        gs_box_enclose(&draft->boxes[older.index], &draft->boxes[newer]);
        regions_remove_box(draft, founders, newer);
    }
    return newer > 0;
}

static void regions_learn(gs_fleet_t *fleet, const gs_point_t *point, const gs_sample_t *sample)
{
    uint32_t *founders = fleet->regions->founders;
    gs_region_t draft = fleet->regions->local;
    const gs_box_t row = {*point, *point};
    const regions_nearest_t nearest = regions_find_nearest(draft.boxes, draft.count, &row);
    if (nearest.gap == 0) {
        return;
    }
    const bool is_apart = nearest.gap > REGIONS_JOINING_MARGINS * gs_regions_margin(fleet);
    if (is_apart && (draft.count < GS_REGION_BOXES || regions_join_closest(&draft, founders, nearest.gap))) {
        founders[draft.count] = gs_crc32(0, sample->features, fleet->config->row_bytes);
        draft.boxes[draft.count++] = row;
    } else {
        gs_box_enclose(&draft.boxes[nearest.index], &row);
    }
    regions_publish(fleet, &draft);
}

/* A far row gets a class from now on, but the learner cannot tell its clipped values apart. */
static void regions_warn_of_clipping(gs_fleet_t *fleet, const gs_sample_t *sample)
{
    for (uint32_t i = 0; i < gs_fleet_row_values(&fleet->fleet) && !fleet->regions->has_warned_of_clipping; ++i) {
        if (sample->features[i] == 0 || sample->features[i] == UINT8_MAX) {
            fleet->regions->has_warned_of_clipping = true;
            gs_owner_log(
                fleet,
                fleet->fleet.has_quantity
                    ? "a lesson is so far from the tables that its @ value is clipped; start again from tables that "
                      "include such rows"
                    : "a lesson is so far from the tables that its @ value is clipped; if classes differ in that "
                      "value, start again from tables that include such rows",
                i + 1, 0);
        }
    }
}

/* --- withdrawals ------------------------------------------------------------------------------------------------ */

typedef struct {
    uint32_t samples;
    bool has_founder[GS_REGION_BOXES];
} regions_census_t;

static regions_census_t regions_count_samples(const gs_fleet_t *fleet)
{
    regions_census_t census = {0};
    gs_sample_t sample;
    for (uint32_t cursor = 0; gs_fleet_next_sample(fleet, &cursor, &sample); ++census.samples) {
        const uint32_t crc = gs_crc32(0, sample.features, fleet->config->row_bytes);
        for (uint32_t i = 0; i < GS_REGION_BOXES; ++i) {
            census.has_founder[i] |= crc == fleet->regions->founders[i];
        }
    }
    return census;
}

/* Undo takes the newest lesson first, so a box is empty once its first lesson is undone. A sample that gives way in a full
   store still counts, since the model has learned it. The store does not shrink then, which tells the two apart. */
static void regions_drop_withdrawn(gs_fleet_t *fleet, bool has_shrunk)
{
    gs_regions_t *regions = fleet->regions;
    const regions_census_t census = regions_count_samples(fleet);
    gs_region_t draft = regions->local;
    for (uint32_t i = draft.count; i-- > 0;) {
        if (census.has_founder[i]) {
            continue;
        }
        if (has_shrunk && (regions->founders[i] != 0 || census.samples == 0)) {
            regions_remove_box(&draft, regions->founders, i);
        } else {
            regions->founders[i] = 0;
        }
    }
    if (draft.count < regions->local.count) {
        regions_publish(fleet, &draft);
    }
}

/* Every change of the samples is written to their log, so there is nothing to review while that stands still. */
void gs_regions_review(gs_fleet_t *fleet)
{
    gs_regions_t *regions = fleet->regions;
    const gs_log_t *log = gs_fleet_samples_log(fleet);
    const uint32_t position = log->sequence * GS_FLASH_SECTOR_BYTES + log->at;
    const uint32_t samples = gs_fleet_count_stored(fleet);
    const bool has_shrunk = samples < regions->reviewed_samples;
    if (regions->local.count > 0 && (has_shrunk || position != regions->reviewed_position)) {
        regions_drop_withdrawn(fleet, has_shrunk);
    }
    regions->reviewed_position = position;
    regions->reviewed_samples = samples;
}

/* A running board has the last word on its region. If it was forgotten, the region goes when its samples do, or
   at once if it has none, as after a power cut between their removal and the region's record. */
void gs_regions_take(gs_fleet_t *fleet, const gs_region_t *region)
{
    gs_region_t draft = fleet->regions->local;
    if (draft.version == 0 || gs_region_key(region) != gs_region_key(&draft) || region->version == UINT32_MAX) {
        (void)gs_regions_merge(fleet, region);
    } else if (region->version >= draft.version && memcmp(region, &draft, sizeof draft) != 0) {
        const bool is_forgotten = region->count == 0 && regions_count_samples(fleet).samples == 0;
        while (is_forgotten && draft.count > 0) {
            regions_remove_box(&draft, fleet->regions->founders, 0);
        }
        draft.version = region->version;
        regions_publish(fleet, &draft);
    }
}

static void regions_forget(gs_fleet_t *fleet, uint16_t board)
{
    for (uint32_t slot = 0; slot < GS_REGIONS_MAX; ++slot) {
        const gs_region_t *region = &fleet->regions->table[slot];
        if (region->board == board && region->count > 0) {
            const uint32_t version = regions_raise_version(region->version, REGIONS_FORGETTING_LEAD);
            gs_regions_take(fleet, &(gs_region_t){.board = board, .life = region->life, .version = version});
        }
    }
}

void gs_regions_end_wish(gs_fleet_t *fleet, const gs_sample_t *sample)
{
    gs_location_t *location = &fleet->regions->of_wishes[fleet->wishes_first];
    gs_regions_review(fleet);
    if (sample->label == GS_WISH_REMOVAL && sample->number != GS_WISH_UNDO) {
        regions_forget(fleet, (uint16_t)sample->number);
    } else if (location->is_outlying) {
        regions_learn(fleet, &location->point, sample);
    }
    if (location->is_beyond) {
        regions_warn_of_clipping(fleet, sample);
    }
    *location = (gs_location_t){0}; /* The next wish in this slot may come without a row. */
    gs_regions_save(fleet);
}
