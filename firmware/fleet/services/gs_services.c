/* The guard, the troubles, the log, and the numbers of frames. */
#include "gs_services.h"

void gs_fleet_enter(const gs_fleet_t *fleet)
{
    if (fleet->port.guard) {
        fleet->port.guard(fleet->port.ctx, true);
    }
}

void gs_fleet_leave(const gs_fleet_t *fleet)
{
    if (fleet->port.guard) {
        fleet->port.guard(fleet->port.ctx, false);
    }
}

void gs_fleet_set_trouble(gs_fleet_t *fleet, uint32_t trouble, bool is_so)
{
    gs_fleet_enter(fleet);
    fleet->trouble = is_so ? fleet->trouble | trouble : fleet->trouble & ~trouble;
    gs_fleet_leave(fleet);
}

void gs_owner_log(const gs_fleet_t *fleet, const char *form, uint32_t first, uint32_t second)
{
    char text[176];
    size_t len = 0;
    for (; *form && len + 13 < sizeof text; ++form) {
        if (*form != '#' && *form != '@') {
            text[len++] = *form;
            continue;
        }
        uint32_t unit = 1;
        while (first / unit >= 10) {
            unit *= 10;
        }
        for (; unit > 0; unit /= 10) {
            text[len++] = (char)('0' + first / unit % 10);
        }
        if (*form == '@') {
            memcpy(text + len, &"thstndrd"[first % 10 > 3 || first / 10 % 10 == 1 ? 0 : 2 * (first % 10)], 2);
            len += 2;
        }
        first = second;
    }
    text[len] = '\0';
    gs_fleet_log(fleet, text);
}

gs_frame_t gs_fleet_next_frame(gs_fleet_t *fleet, uint8_t type, uint16_t to, const uint8_t *payload, size_t len)
{
    return (gs_frame_t){.type = type,
                        .src = fleet->id,
                        .dst = to,
                        .round = to == GS_COORDINATOR ? fleet->round : 0,
                        .seq = ++fleet->published,
                        .fragments = 1,
                        .len = (uint32_t)len,
                        .payload = payload};
}

void gs_owner_log_spared(const gs_fleet_t *fleet, uint32_t samples)
{
    if (samples > 0) {
        gs_owner_log(fleet,
                     "this board keeps # samples that it had not shared when it heard of `forget`; repeat `forget` to "
                     "remove them too",
                     samples, 0);
    }
}

void gs_fleet_greet(gs_fleet_t *fleet)
{
    fleet->here_ms = gs_fleet_now(fleet) - GS_HERE_MS;
}
