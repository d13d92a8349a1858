#include "gs_regions.h"

#define REGIONS_SQUARE_MAX 256.0f /* One value of a wide row cannot take it beyond the limit. */
#define REGIONS_OUTLYING 0.75f    /* This and the next are shares of the limit. */
#define REGIONS_MARGIN 0.5f

static const uint8_t *regions_block(const gs_config_t *config)
{
    size_t bytes = 0;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_REACH, &bytes);
    return bytes == sizeof(float) ? block : NULL;
}

size_t gs_regions_bytes(const gs_config_t *config)
{
    return regions_block(config) ? sizeof(gs_regions_t) : 0;
}

void gs_regions_open(gs_fleet_t *fleet, void *memory)
{
    if (fleet->rows && regions_block(fleet->config)) {
        fleet->regions = memory;
        fleet->regions->limit = gs_load_f32(regions_block(fleet->config));
        gs_regions_restore(fleet);
        gs_regions_open_radio(fleet);
    }
}

/* --- answers ---------------------------------------------------------------------------------------------------- */

gs_location_t gs_regions_locate(const gs_fleet_t *fleet, const float *row)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    float squares = 0.0f;
    for (uint32_t i = 0; i < gs_fleet_row_values(form); ++i) {
        const float z = gs_box_deviations(form, i, row[i]);
        squares = squares + (z * z < REGIONS_SQUARE_MAX ? z * z : REGIONS_SQUARE_MAX);
    }
    const float squares_max = fleet->regions->limit * fleet->regions->limit * (float)gs_fleet_row_values(form);
    if (squares <= REGIONS_OUTLYING * REGIONS_OUTLYING * squares_max) {
        return (gs_location_t){0};
    }
    return (gs_location_t){.point = gs_box_locate(form, row), .is_outlying = true, .is_beyond = squares > squares_max};
}

uint32_t gs_regions_margin(const gs_fleet_t *fleet)
{
    const float units = REGIONS_MARGIN * fleet->regions->limit;
    const float square = units * units < REGIONS_SQUARE_MAX ? units * units : REGIONS_SQUARE_MAX;
    /* Rounding alone can put two close rows one unit apart. */
    return (uint32_t)((square > 1.0f ? square : 1.0f) * (float)gs_box_axes(&fleet->fleet));
}

static bool region_is_near(const gs_region_t *region, const gs_box_t *row, uint32_t margin)
{
    for (uint32_t i = 0; i < region->count; ++i) {
        if (gs_box_gap(&region->boxes[i], row) <= margin) {
            return true;
        }
    }
    return false;
}

bool gs_regions_cover(const gs_fleet_t *fleet, const gs_location_t *location)
{
    const gs_box_t row = {location->point, location->point};
    const uint32_t margin = gs_regions_margin(fleet);
    bool is_known = !location->is_beyond || region_is_near(&fleet->regions->local, &row, margin);
    for (uint32_t slot = 0; !is_known && slot < GS_REGIONS_MAX; ++slot) {
        is_known = region_is_near(&fleet->regions->table[slot], &row, margin);
    }
    return is_known;
}

/* --- the table -------------------------------------------------------------------------------------------------- */

/* The greatest rank gives way first: a free slot, then an empty region, then the highest board. All boards use this order,
   so even full tables become equal. */
static uint64_t region_rank(const gs_region_t *region)
{
    return region->version == 0 ? UINT64_MAX : (uint64_t)(region->count == 0) << 32 | gs_region_key(region);
}

static bool region_is_older(const gs_region_t *region, const gs_region_t *other)
{
    return region->version != other->version ? region->version < other->version
                                             : memcmp(region, other, sizeof *region) < 0;
}

static uint32_t regions_find_slot(gs_fleet_t *fleet, const gs_region_t *region)
{
    const gs_region_t *table = fleet->regions->table;
    uint32_t last = 0;
    for (uint32_t slot = 0; slot < GS_REGIONS_MAX; ++slot) {
        if (table[slot].version > 0 && gs_region_key(&table[slot]) == gs_region_key(region)) {
            return region_is_older(region, &table[slot]) ? GS_REGIONS_MAX : slot;
        }
        if (region_rank(&table[slot]) > region_rank(&table[last])) {
            last = slot;
        }
    }
    if (table[last].count > 0 && region->count > 0 && !fleet->regions->has_warned_of_table) {
        fleet->regions->has_warned_of_table = true;
        gs_owner_log(fleet,
                     "over # boards were taught rows far from the tables, so some such rows may stay unknown; raise "
                     "fleet.unknown_beyond, or remove it",
                     GS_REGIONS_MAX, 0);
    }
    return region_rank(region) < region_rank(&table[last]) ? last : GS_REGIONS_MAX;
}

uint32_t gs_regions_merge(gs_fleet_t *fleet, const gs_region_t *region)
{
    gs_regions_t *regions = fleet->regions;
    const uint32_t slot = regions_find_slot(fleet, region);
    if (slot < GS_REGIONS_MAX && memcmp(&regions->table[slot], region, sizeof *region) != 0) {
        gs_fleet_enter(fleet);
        regions->table[slot] = *region;
        gs_fleet_leave(fleet);
        regions->unsaved |= 1u << slot;
        gs_regions_report(fleet);
    }
    return slot;
}
