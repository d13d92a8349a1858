/* All transports of ESPHome give every frame to all boards, so gs_esphome.c picks those that are meant. */
#include "../../../firmware/port/esphome/components/gossamer/board/gs_esphome.c"
#include "../../check.h"

static bool was_taken;

bool gs_fleet_on_frame(gs_fleet_t *to, const uint8_t *bytes, size_t len)
{
    was_taken = to && bytes && len;
    return true;
}

static bool takes(uint8_t type, uint16_t to)
{
    uint8_t frame[GS_HEADER_BYTES] = {GS_WIRE_VERSION, type};
    gs_store_u16(frame + 6, to);
    was_taken = false;
    gs_esphome_hear(frame, sizeof frame);
    return was_taken;
}

int main(void)
{
    given.id = 7;
    CHECK(takes(GS_MESSAGE_SEGMENT, 7) && takes(GS_MESSAGE_SEGMENT, 65534) && takes(GS_MESSAGE_HELLO, 65535));
    CHECK(!takes(GS_MESSAGE_SEGMENT, 8) && !takes(GS_MESSAGE_SEGMENT, 65535));
    return 0;
}
