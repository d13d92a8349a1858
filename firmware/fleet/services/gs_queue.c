/* Adding samples to the queue of the learning task. board/gs_wishes.c takes them out. */
#include "../sensing/gs_quantity.h"
#include "gs_services.h"

uint32_t gs_fleet_wish(gs_fleet_t *fleet, gs_wish_t wish, const uint8_t *features)
{
    if (fleet->wishes_count == GS_FLEET_WISHES) {
        return 0;
    }
    const uint32_t place = (fleet->wishes_first + fleet->wishes_count++) % GS_FLEET_WISHES;
    if (wish.number == 0) {
        wish.number = fleet->last_number + 1;
        fleet->last_number += 1u + wish.copies;
    }
    if (fleet->fleet.has_quantity) {
        wish.label = gs_quantity_range(features + gs_fleet_row_values(&fleet->fleet));
    }
    wish.lesson = fleet->lesson;
    wish.came_ms = (uint16_t)fleet->port.now_ms(fleet->port.ctx);
    fleet->wishes[place] = wish;
    memcpy(fleet->wished + place * gs_fleet_window_bytes(&fleet->fleet), features,
           (1u + wish.copies) * fleet->config->row_bytes);
    return wish.number;
}

bool gs_fleet_wish_lesson(gs_fleet_t *fleet, const uint8_t *features, uint8_t label)
{
    if (fleet->wishes_count == GS_FLEET_WISHES) {
        return false;
    }
    ++fleet->lesson;
    return gs_fleet_wish(fleet, (gs_wish_t){.label = label}, features) != 0;
}
